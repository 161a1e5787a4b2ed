package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Own is where this machine finds a directory that one of the simulated machines has for itself.
// Its processes see it under its usual path, so that one configuration fits all of them. It
// outlives a power cut.
func (l *Lab) Own(node, dir string) string { return l.path(node, "own", dir) }

// furnish has a shell mount a machine's own directories, pairs of source and target up to "--",
// before it becomes the program.
const furnish = `while [ "$1" != -- ]; do mount --bind "$1" "$2" || exit 1; shift 2; done; shift; exec "$@"`

// furnished is a command that sees a machine's own directories.
func (l *Lab) furnished(node string, argv []string) []string {
	if pid, _, ok := l.attached(node); ok {
		return entered(pid, argv)
	}
	if len(l.OwnDirs) == 0 {
		return argv
	}
	return l.unshared(node, argv)
}

// unshared is a command in a new mount namespace, with a machine's own directories.
func (l *Lab) unshared(node string, argv []string) []string {
	out := []string{"nsenter", "--ipc=" + l.ipcFile(), "unshare", "--mount", "sh", "-c", furnish, "sh"}
	for _, dir := range l.OwnDirs {
		out = append(out, l.Own(node, dir), dir)
	}
	return append(append(out, "--"), argv...)
}

// On is a command on a machine: in its network, with its own directories. The caller starts it;
// [Lab.RunOn] runs one to its end. It dies with the machine's power.
func (l *Lab) On(ctx context.Context, node string, argv ...string) *exec.Cmd {
	argv = append([]string{"ip", "netns", "exec", l.Namespace(node)}, l.furnished(node, argv)...)
	return exec.CommandContext(ctx, argv[0], argv[1:]...)
}

// RunOn runs a command on a machine and returns what it prints.
func (l *Lab) RunOn(ctx context.Context, node string, argv ...string) (string, error) {
	if l.isGuest(node) {
		return l.runInGuest(ctx, node, "", argv)
	}
	out, err := l.On(ctx, node, argv...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s on %s: %w: %s", strings.Join(argv, " "), node, err, strings.TrimSpace(string(out)))
	}
	return string(out), err
}

// RunInside is [Lab.RunOn] without the program ip. The command sees the host's /sys.
func (l *Lab) RunInside(ctx context.Context, node string, argv ...string) error {
	full := l.furnished(node, argv)
	return inside(l.Namespace(node), func() error {
		if out, err := exec.CommandContext(ctx, full[0], full[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s on %s: %w: %s", strings.Join(argv, " "), node, err, out)
		}
		return nil
	})
}

// runInit runs what a member's boot does before it starts the daemon. The program leaves in the
// background what is to go on.
func (l *Lab) runInit(n Node) error {
	if len(l.Init) == 0 || !n.Member {
		return nil
	}
	argv := l.furnished(n.Name, l.Init)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := inside(l.Namespace(n.Name), cmd.Start); err != nil {
		return fmt.Errorf("boot %s: %w", n.Name, err)
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("boot %s: %s: %w", n.Name, strings.Join(l.Init, " "), err)
	}
	return nil
}

// Dial connects from one of the lab's namespaces to a numeric address.
func (l *Lab) Dial(ctx context.Context, part, address string) (conn net.Conn, err error) {
	err = inside(l.Namespace(part), func() (err error) {
		conn, err = (&net.Dialer{}).DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// SignalDaemon sends a signal to the daemon of a machine alone. What else runs there isn't touched.
func (l *Lab) SignalDaemon(node string, sig syscall.Signal) error {
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	event := fmt.Sprintf("%v for the daemon on %s", sig, node)
	if l.isGuest(node) {
		return l.inGuest(node, event, fmt.Sprintf("kill -%d %s", sig, guestPID))
	}
	pid, err := l.daemonPID(node)
	if err != nil {
		return err
	}
	l.tell(node, event)
	return syscall.Kill(pid, sig)
}

// LimitOpenFiles lowers the limit of a machine's daemon, which the programs that it starts inherit.
func (l *Lab) LimitOpenFiles(node string, soft, hard uint64) error {
	pid, err := l.daemonPID(node)
	if err != nil {
		return err
	}
	return unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: soft, Max: hard}, nil)
}

// Respawn starts the daemon of a machine on which it was killed and other programs go on.
func (l *Lab) Respawn(node string) error {
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	if pid, err := l.daemonPID(node); err == nil {
		return fmt.Errorf("start the daemon on %s: process %d still runs", node, pid)
	}
	n, _ := NodeNamed(node)
	l.tell(node, "start the daemon on "+node)
	return l.startDaemon(n)
}

// Runs reports whether the daemon of a machine does.
func (l *Lab) Runs(node string) bool {
	_, err := l.daemonPID(node)
	return err == nil
}

// daemonPID finds the daemon's process; an error says that it is gone.
func (l *Lab) daemonPID(node string) (int, error) {
	text, err := os.ReadFile(l.path(node, "pid"))
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		return 0, fmt.Errorf("the daemon's process on %s: %w", node, err)
	}
	alive, err := l.platform().processes(node)
	if err == nil && !slices.Contains(alive, pid) {
		err = fmt.Errorf("the daemon on %s doesn't run", node)
	}
	return pid, err
}
