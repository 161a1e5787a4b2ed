// Package systemctl runs systemd's command, and reads the properties of units. It knows nothing of
// what a unit is for.
package systemctl

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/solevip/solevip/internal/host/proc"
)

// Booted reports whether systemd manages this machine's services, as sd_booted(3) does.
func Booted() bool {
	info, err := os.Stat("/run/systemd/system")
	return err == nil && info.IsDir()
}

// Run runs systemctl, and returns its standard output. The first argument is the verb.
func Run(ctx context.Context, args ...string) (string, error) {
	return run(ctx, "systemctl", args)
}

// Transient makes a unit that lasts until the next boot. It takes the arguments of systemd-run.
func Transient(ctx context.Context, args ...string) error {
	_, err := run(ctx, "systemd-run", args)
	return err
}

func run(ctx context.Context, program string, args []string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	r, err := proc.Run(ctx, proc.Command{Path: path, Args: args, Env: proc.Env(), Stdout: &out})
	if err != nil {
		return "", err
	}
	if r.Code != 0 {
		err = fmt.Errorf("%s %s: status %d: %s", program, args[0], r.Code, r.LastLine())
	}
	return out.String(), err
}

// Properties are those of one unit, by name.
type Properties map[string]string

// List splits a list of units or paths. systemctl quotes an entry that has a backslash.
func (p Properties) List(name string) []string {
	list := strings.Fields(p[name])
	for i, entry := range list {
		if strings.HasPrefix(entry, `"`) {
			list[i] = strings.ReplaceAll(strings.Trim(entry, `"`), `\\`, `\`)
		}
	}
	return list
}

// Show returns Id and the named properties of each unit, also of one that is not installed. Commas
// separate the names. Don't ask for commands such as ExecStart, which may span several lines.
func Show(ctx context.Context, names string, units ...string) ([]Properties, error) {
	if len(units) == 0 {
		return nil, nil
	}
	out, err := Run(ctx, append([]string{"show", "--property=Id," + names, "--"}, units...)...)
	if err != nil {
		return nil, err
	}
	return parse(out, len(units))
}

func parse(out string, units int) ([]Properties, error) {
	var all []Properties
	for block := range strings.SplitSeq(out, "\n\n") {
		p := Properties{}
		for line := range strings.SplitSeq(block, "\n") {
			if name, value, found := strings.Cut(line, "="); found {
				p[name] = value
			}
		}
		if p["Id"] != "" {
			all = append(all, p)
		}
	}
	if len(all) != units {
		return nil, fmt.Errorf("systemctl show: an answer for %d of %d units", len(all), units)
	}
	return all, nil
}
