package unit

import (
	"context"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/service"
)

// The names of units, as in systemd.unit(5). systemctl would take some other names as patterns.
var validName = regexp.MustCompile(`^[\w:.\\-]+(@[\w:.\\@-]*)?\.[a-z]+$`)

const maxName = 255

// CheckName refuses a name, with its suffix, that can't be an item on any node.
func CheckName(name string) error {
	switch suffix := path.Ext(name); {
	case len(name)+len(".d") > maxName || !validName.MatchString(name):
		return errors.New("not a valid unit name")
	case strings.HasSuffix(name, "@"+suffix):
		return errors.New("the unit is a template; name an instance after the @")
	case name == "solevip.service":
		return errors.New("solevip can't manage its own unit")
	case suffix == ".target":
		return errors.New("a target doesn't show whether its units run; list those units instead")
	case suffix == ".mount" || suffix == ".automount":
		return errors.New("systemd can't unmount a busy file system; use a mount item instead")
	case !slices.Contains([]string{".service", ".socket", ".timer", ".path"}, suffix):
		return errors.New("only service, socket, timer and path units are supported")
	}
	return nil
}

func checkUsable(name string) error {
	err := CheckName(name)
	if err == nil && !systemctl.Booted() {
		return errors.New("systemd doesn't run on this node")
	}
	return err
}

func refusal(what, remedy string) service.Finding {
	return service.Finding{Refuses: true, What: what, Remedy: remedy}
}

func absence(what, remedy string) service.Finding {
	return service.Finding{Refuses: true, Missing: true, What: what, Remedy: remedy}
}

// doesNothing matches the commands of a wrapper, such as Debian's postgresql.service.
var doesNothing = regexp.MustCompile(`^ExecStart=\{ path=(\S*/)?true ;.*\n$`)

// obstacle is why the unit can't be started and stopped as an item, or zero.
func (s status) obstacle(ctx context.Context) service.Finding {
	switch {
	case s.missing():
		return absence("the unit is not installed", "install it, or correct the name")
	case s.p["LoadState"] == "masked":
		return absence("the unit is masked", "run systemctl unmask "+s.id())
	case !s.loaded():
		return absence("systemd can't load the unit", "see systemctl status "+s.id())
	case s.p["Type"] == "oneshot" && s.p["RemainAfterExit"] != "yes":
		return refusal("the unit is a oneshot that never counts as running", "list its timer, or add RemainAfterExit=yes with systemctl edit "+s.id())
	}
	return s.offLimits(ctx)
}

// offLimits is why the unit must get no gate and is no stray, or zero. [Check] refuses such a unit,
// but a daemon may be started without a check.
func (s status) offLimits(ctx context.Context) service.Finding {
	switch {
	case s.p["RefuseManualStart"] == "yes" || s.p["RefuseManualStop"] == "yes":
		return refusal("the unit refuses to be started or stopped by systemctl", "list the unit that pulls it in")
	case strings.Contains(s.p["DropInPaths"], "/solevip.conf") && slices.Contains(s.p.List("After"), "solevip.service"):
		return refusal("the unit is the server of a group's database, and must run on every member", "remove it from services")
	case slices.Contains(slices.Concat(s.p.List("RequiredBy"), s.p.List("BoundBy"), s.p.List("ConsistsOf")), daemonUnit()):
		return refusal("stopping the unit would stop solevip, too", "remove that dependency with systemctl edit "+daemonUnit())
	case s.p["Type"] == "oneshot" && s.p["ConsistsOf"] != "" && doesNothing.MatchString(s.startCommands(ctx)):
		return refusal("the unit only wraps other units, which would start on every node", "list those instead: "+s.p["ConsistsOf"])
	}
	return service.Finding{}
}

// Check looks at a unit on this node, and changes nothing. listed are the group's other units.
func Check(ctx context.Context, name string, listed ...string) []service.Finding {
	if err := checkUsable(name); err != nil {
		return []service.Finding{{Refuses: true, Missing: CheckName(name) == nil, What: err.Error()}}
	}
	s, err := resolve(ctx, name)
	if err != nil {
		return []service.Finding{{What: "the unit was not checked: " + err.Error()}}
	}
	if f := s.obstacle(ctx); f.Refuses {
		return []service.Finding{f}
	}
	for _, other := range s.p.List("Names") {
		if other != name && slices.Contains(listed, other) {
			return []service.Finding{refusal("the unit is the same as "+other, "list it once")}
		}
	}
	return s.warnings(ctx, name, listed)
}

func (s status) warnings(ctx context.Context, name string, listed []string) (found []service.Finding) {
	warn := func(what, remedy string) { found = append(found, service.Finding{What: what, Remedy: remedy}) }
	if s.id() != name {
		warn("the unit is an alias, which systemctl disable may remove", "write "+s.id())
	}
	if s.enabled() {
		warn("the unit is enabled, so each boot starts the units that it depends on, mounts included, on a backup too", "run systemctl disable "+s.id())
	}
	if s.p["RemainAfterExit"] == "yes" && s.p["Type"] != "oneshot" {
		warn("the unit counts as running after its processes have died (RemainAfterExit=yes)", "give the group a check with holder_only")
	}
	triggers, _ := show(ctx, s.p.List("TriggeredBy")...)
	for _, t := range triggers {
		if (t.active() || t.enabled()) && !t.gated() && !slices.Contains(listed, t.id()) {
			warn(t.id()+" tries to start the unit on a backup, too", "list that unit instead, or run systemctl disable --now "+t.id())
		}
	}
	later, _ := afterDaemon(ctx)
	if other := s.follows(later); other != "" {
		warn("at shutdown the unit stops before the group is handed over, because it is ordered after "+other, "remove that from After= with systemctl edit --full "+s.id())
	}
	return found
}
