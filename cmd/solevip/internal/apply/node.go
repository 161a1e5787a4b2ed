package apply

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/cmd/solevip/internal/remote"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

//go:embed survey.sh
var surveyScript string

const (
	// longestScript includes the wait for another program's lock on the package manager.
	longestScript = 15 * time.Minute
	// reloadGap is how long a daemon may be absent because it is reloading.
	reloadGap = 10 * time.Second
	pollEvery = 500 * time.Millisecond
)

// shell runs scripts as [remote.Shell] does.
type shell interface {
	Run(ctx context.Context, script string, input []byte) ([]byte, error)
	Close()
}

// node is one machine.
type node struct {
	name    string
	arbiter bool
	wanted  map[string]clusterdir.File

	shell       shell
	unreachable error // why there is no shell

	machine
	status  *api.Status                // nil if no daemon responds
	present map[string]clusterdir.File // those of wanted that exist, and the record
	// unloaded says that a wanted file was written after the daemon had read it.
	unloaded bool
	offer    offer
}

// machine has the results of survey.sh.
type machine struct {
	hostname, architecture string
	format                 string // of its packages: ".deb", ".rpm" or ""
	installed              string // the version of the program; "" without one
	hasState               bool   // a daemon has run there
	units                  []string
	runsKeepalived         bool
	addresses              []netip.Addr // none if they are unknown
}

func (n *node) isConnected() bool { return n.unreachable == nil }
func (n *node) isRunning() bool   { return n.status != nil }

func (n *node) run(ctx context.Context, script string, input ...byte) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, longestScript,
		fmt.Errorf("a command on %s has not ended in %v", n.name, longestScript))
	defer cancel()
	return n.shell.Run(ctx, script, input)
}

// command runs one command, whose output matters only if it fails.
func (n *node) command(ctx context.Context, line string) error {
	out, err := n.run(ctx, line)
	if failure, failed := errors.AsType[remote.Failure](err); failed {
		failure.Stderr = line + " failed:\n" + string(out) + failure.Stderr
		return failure
	}
	return err
}

func (n *node) survey(ctx context.Context) error {
	out, err := n.run(ctx, surveyScript)
	if err != nil {
		return err
	}
	n.machine = parseSurvey(string(out))
	for end := time.Now().Add(reloadGap); ; {
		if err := n.readStatus(ctx); err != nil {
			return err
		}
		if n.isRunning() || !slices.Contains(n.units, "active") && !slices.Contains(n.units, "reloading") ||
			time.Now().After(end) || !sleep.For(ctx, pollEvery) {
			return n.readFiles(ctx)
		}
	}
}

func parseSurvey(text string) machine {
	facts := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		facts[name] = value
	}
	m := machine{
		hostname: facts["hostname"], architecture: facts["architecture"], format: facts["format"],
		installed: parseVersion([]byte(facts["version"])), hasState: facts["state"] != "",
		units: strings.Fields(facts["units"]), runsKeepalived: facts["keepalived"] == "active",
	}
	for word := range strings.FieldsSeq(facts["addresses"]) {
		if address, err := netip.ParseAddr(word); err == nil {
			m.addresses = append(m.addresses, address)
		}
	}
	return m
}

// parseVersion reads the output of "solevip version -o json". It returns "" for anything else.
func parseVersion(text []byte) string {
	var output struct {
		Version string `json:"version"`
	}
	_ = json.Unmarshal(text, &output)
	return output.Version
}

func (n *node) readStatus(ctx context.Context) error {
	out, err := n.run(ctx, "timeout 20 solevip status -o json || true") // the exit code is about the groups
	if n.status = new(api.Status); json.Unmarshal(out, n.status) != nil || n.status.Node == "" {
		n.status = nil
	}
	return err
}

func (n *node) readFiles(ctx context.Context) error {
	n.present = map[string]clusterdir.File{}
	names := slices.Sorted(maps.Keys(n.wanted))
	for _, name := range append(names, recordName) {
		// The first byte of the output says what the file is.
		out, err := n.run(ctx, "file="+problem.Command(perm.ConfigDir+"/"+name)+`
			if [ ! -e "$file" ]; then printf n; exit; elif [ -x "$file" ]; then printf x; else printf r; fi
			cat "$file"`)
		if err != nil {
			return err
		}
		if len(out) > 0 && out[0] != 'n' {
			n.present[name] = clusterdir.File{Content: out[1:], Executable: out[0] == 'x'}
		}
	}
	if !n.isRunning() {
		return nil
	}
	find := []string{"find", "-L"}
	for _, name := range names {
		find = append(find, perm.ConfigDir+"/"+name)
	}
	newer, err := n.run(ctx, problem.Command(append(find, "-newerct", n.status.Configuration.Since)...)+" || true")
	n.unloaded = len(newer) > 0
	return err
}

// start enables and starts the daemon. An arbiter that was set up with the members' unit keeps it.
func (n *node) start(ctx context.Context) error {
	script := "unit=solevip\n"
	if n.arbiter {
		script += `[ "$(systemctl is-enabled solevip)" = enabled ] || unit=solevip-arbiter` + "\n"
	}
	_, err := n.run(ctx, script+"systemctl enable --now $unit || { journalctl -q -n 10 -o cat -u $unit >&2; exit 1; }")
	return err
}
