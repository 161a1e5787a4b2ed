package unit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/systemctl"
)

// Parts are what a kind of server adds to its drop-in.
type Parts struct {
	// Start are lines of the section Service that prepare a start.
	Start string
	// Asks says that Start fails while the daemon can't tell the server's role.
	Asks bool
	// KillUnlessDemoted says that an orderly stop is only safe after solevip has demoted the server.
	KillUnlessDemoted bool
}

// Text is the whole drop-in. What it relies on is in systemd.service(5):
//   - ExecStop also runs after the server has ended by itself. MAINPID is unset then.
//   - ExecStop also runs when systemd gives the server up, as after an OOM kill. SERVICE_RESULT says so.
//   - A stop that interrupts a start runs ExecStopPost only.
//   - A failed ExecCondition skips the start, and does not leave the unit failed.
//   - ExecCondition runs before the package's ExecStartPre, so even a start that fails removes the notes.
//   - Units stop in the reverse order of their start, so the daemon outlives the server.
//
// The empty ExecStop removes the package's commands, which would stop the server first.
func (u Unit) Text(p database.Plan, parts Parts) string {
	var b strings.Builder
	b.WriteString(`# Written by solevip db init. The server starts closed, and solevip opens the one that may take writes.
# Before a stop the group is handed over. A server that was stopped stays stopped until it is started.
[Unit]
After=solevip.service

[Service]
`)
	fmt.Fprintf(&b, "ExecCondition=+/bin/sh -c 'rm -f %s %s %s'\n", u.stopping(), u.stopped(), u.own())
	if parts.Asks {
		b.WriteString("# At boot the daemon may not know the role yet. It starts the server as soon as it does.\n")
		fmt.Fprintf(&b, `ExecCondition=+/bin/sh -c '[ "$$(systemctl is-system-running)" != starting ] || %s db role %s --condition --run-dir %s >/dev/null'`+"\n",
			p.Program, p.Group, p.RunDir)
	}
	b.WriteString(parts.Start)
	b.WriteString(u.watchLines()) // first, so that no stop falls between the two
	fmt.Fprintf(&b, "ExecStopPost=+/bin/sh -c 'mkdir -p %s; if [ -e %s ] || systemctl list-jobs --no-legend %s | grep -qw stop; then touch %s; fi'\n",
		u.Notes, u.stopping(), u.Name, u.stopped())
	unlessDemoted := "true"
	if parts.KillUnlessDemoted {
		unlessDemoted = "kill -9 $$MAINPID"
	}
	fmt.Fprintf(&b, `ExecStop=
ExecStop=+/bin/sh -c '[ -z "$$MAINPID" ] || { mkdir -p %s; [ "$$SERVICE_RESULT" != success ] || touch %s; %s db leave %s --stopping --run-dir %s --config %s --node %s || %s; }'
`, u.Notes, u.stopping(), p.Program, p.Group, p.RunDir, p.File, p.Node, unlessDemoted)
	return b.String()
}

// watchLines note a stop that comes while the server is down: after a crash, or after solevip has
// closed PostgreSQL. Systemd runs no command of the unit then, but it stops a unit that is part of it.
// It does so for a restart, too, also for its own after a crash.
func (u Unit) watchLines() string {
	name := strings.ReplaceAll(strings.TrimSuffix(u.Name, ".service"), "@", "-") + "-solevip-watch"
	return fmt.Sprintf(`# The unit that this starts notes a stop that comes while the server is down.
ExecStopPost=+/bin/sh -c '[ -e %[4]s ] || systemd-run --no-block --collect --remain-after-exit --unit %[2]s --description "Notes a stop of %[3]s" -p PartOf=%[3]s -p After=%[3]s -p "$$0" true 2>/dev/null || true' "ExecStop=/bin/sh -c 'systemctl --quiet is-active %[3]s || systemctl list-jobs --no-legend %[3]s | grep -qw -e start -e restart || touch %[1]s'"
`, u.stopped(), name, u.Name, u.stopping())
}

// Load has systemd read a drop-in that was written while the server runs. A note from the time
// without a drop-in is out of date: no start has removed it.
func (u Unit) Load(ctx context.Context) error {
	_, err := systemctl.Run(ctx, "daemon-reload")
	return errors.Join(err, u.ForgetStop())
}

// Literal refuses the user's texts in a drop-in that systemd or the shell would not take literally.
// The server's user chooses some of them, and for systemd a carriage return also ends a line.
func (u Unit) Literal(p database.Plan, more ...string) error {
	for _, word := range append(more, u.Name, p.Program, p.Group, p.RunDir, p.File, p.Node) {
		if strings.ContainsAny(word, "'\"\\%$`;&|<>()*?[#~ ") || strings.ContainsFunc(word, unicode.IsControl) {
			return fmt.Errorf("%q can't be written into a unit: use a name without spaces and special characters", word)
		}
	}
	return nil
}

// Detach is the step that removes the drop-in, unless it is gone and systemd knows that.
func (u Unit) Detach(ctx context.Context) []database.Step {
	path := u.DropIn()
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && !loaded(ctx, u.Name, path) {
		return nil
	}
	return []database.Step{{
		Text: "remove " + path + ", and run systemctl daemon-reload",
		Do: func(ctx context.Context) error {
			if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			_ = os.Remove(filepath.Dir(path)) // it stays if it has other drop-ins
			_, err := systemctl.Run(ctx, "daemon-reload")
			return err
		},
	}}
}

// loaded reports whether systemd still goes by the file: a run may have ended before the reload.
func loaded(ctx context.Context, unit, path string) bool {
	paths, _ := systemctl.Run(ctx, "show", "--property=DropInPaths", "--value", unit)
	return slices.Contains(strings.Fields(paths), path)
}
