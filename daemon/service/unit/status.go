package unit

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/host/systemctl"
)

// status is what systemd says of a unit. org.freedesktop.systemd1(5) explains the properties.
type status struct{ p systemctl.Properties }

const properties = "LoadState,ActiveState,SubState,Job,Result,ExecMainStatus,UnitFileState,DropInPaths," +
	"Type,RemainAfterExit,KillMode,RefuseManualStart,RefuseManualStop,ControlGroup,Slice," +
	"Names,Before,After,Triggers,TriggeredBy,ConsistsOf,RequiredBy,BoundBy,Accept,TimeoutStartUSec,TimeoutStopUSec,TimeoutUSec"

func (s status) id() string    { return s.p["Id"] }
func (s status) loaded() bool  { return s.p["LoadState"] == "loaded" }
func (s status) missing() bool { return s.p["LoadState"] == "not-found" }
func (s status) enabled() bool { return s.p["UnitFileState"] == "enabled" }
func (s status) gated() bool   { return strings.Contains(s.p["DropInPaths"], "/"+dropInName) }
func (s status) hasJob() bool  { return s.p["Job"] != "" && s.p["Job"] != "0" }
func (s status) failed() bool  { return s.p["ActiveState"] == "failed" }
func (s status) down() bool    { return s.p["ActiveState"] == "inactive" || s.failed() }
func (s status) idle() bool    { return s.down() && !s.hasJob() }

func (s status) active() bool {
	state := s.p["ActiveState"]
	return state == "active" || state == "reloading" || state == "refreshing"
}

func (s status) phase() string {
	if s.down() && s.hasJob() {
		return "waiting for other units"
	}
	return fmt.Sprintf("%s (%s)", s.p["ActiveState"], s.p["SubState"])
}

func (s status) seeJournal() string { return "; see journalctl -u " + s.id() }

func isService(name string) bool { return strings.HasSuffix(name, ".service") }

// show asks several times, because systemd drops its connections when it executes itself again.
func show(ctx context.Context, names ...string) ([]status, error) {
	all, err := systemctl.Show(ctx, properties, names...)
	for retries := 5; err != nil && retries > 0 && sleep.For(ctx, 200*time.Millisecond); retries-- {
		all, err = systemctl.Show(ctx, properties, names...)
	}
	var out []status
	for _, p := range all {
		out = append(out, status{p})
	}
	return out, err
}

func showOne(ctx context.Context, name string) (status, error) {
	all, err := show(ctx, name)
	if err != nil {
		return status{}, err
	}
	return all[0], nil
}

// resolve shows the unit that a name in the file stands for. systemctl disable removes an alias even
// while its unit runs, so the drop-in remembers it.
func resolve(ctx context.Context, name string) (status, error) {
	s, err := showOne(ctx, name)
	if s.missing() {
		for _, d := range readDropIns() {
			if d.unit != name && d.has(listedAs+name) {
				return showOne(ctx, d.unit)
			}
		}
	}
	return s, err
}

// triggered names the units that this one starts. A daemon-reload takes the services of a socket's
// connections out of Triggers, so those are found by their names, which begin with a counter.
func (s status) triggered(ctx context.Context) (names []string, err error) {
	if s.p["Accept"] != "yes" || strings.Contains(s.id(), "@") { // a template's sockets share the names
		return s.p.List("Triggers"), nil
	}
	out, err := systemctl.Run(ctx, "show", "--property=Id", "--value", "--", strings.TrimSuffix(s.id(), ".socket")+"@[0-9]*.service")
	return strings.Fields(out), err
}

// startCommands describes the commands of a start, with how each has ended, or is "".
func (s status) startCommands(ctx context.Context) string {
	out, _ := systemctl.Run(ctx, "show", "--property=ExecStartPre,ExecStart,ExecStartPost", "--", s.id())
	return out
}

var failedCommand = regexp.MustCompile(`ignore_errors=no ;.* status=([1-9]\d*)`)

// failure says why a unit has failed, or is "".
func (s status) failure(ctx context.Context) string {
	if !s.failed() {
		return ""
	}
	number := s.p["ExecMainStatus"]
	if m := failedCommand.FindStringSubmatch(s.startCommands(ctx)); m != nil {
		number = m[1]
	}
	known := number != "" && number != "0"
	why := "failed with the result " + s.p["Result"]
	switch result := s.p["Result"]; {
	case result == "exit-code" && known:
		why = "exit status " + number
	case (result == "signal" || result == "core-dump") && known:
		why = "killed by signal " + number
	case result == "oom-kill":
		why = "killed for lack of memory"
	case result == "timeout":
		why = "the unit's own time limit ran out"
	}
	return why + s.seeJournal()
}
