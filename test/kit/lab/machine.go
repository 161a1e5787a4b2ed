package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"uuid"

	"github.com/vishvananda/netlink"
)

// Up powers all machines on.
func (l *Lab) Up() error {
	for _, n := range l.Machines() {
		if err := l.PowerOn(n.Name); err != nil {
			return err
		}
	}
	return nil
}

// Powered reports whether a machine has power.
func (l *Lab) Powered(node string) bool {
	text, _ := os.ReadFile(l.path(node, "power"))
	return string(text) == "on"
}

// PowerOff takes a machine's power: it is off the network at once, no process of it runs any
// more, and what its kernel knew is gone. Its disk (the state directory) stays. When it returns, all that is true;
// a machine that is off stays off.
func (l *Lab) PowerOff(node string) error { return l.powerOff(node, "power off "+node) }

func (l *Lab) powerOff(node, told string) error {
	if err := l.known(node); err != nil {
		return err
	}
	return l.locked(func() error {
		if !l.Powered(node) {
			return nil
		}
		l.tell(node, told)
		err := l.platform().powerOff(node)
		if err == nil {
			err = os.RemoveAll(l.RunDir(node))
		}
		if err == nil {
			err = os.WriteFile(l.path(node, "power"), []byte("off"), 0o600)
		}
		if err != nil {
			return fmt.Errorf("power off %s: %w", node, err)
		}
		return nil
	})
}

// PowerOn boots a machine: a new boot id, its network, the daemon.
func (l *Lab) PowerOn(node string) error { return l.powerOn(node, l.plugIn) }

// PowerOnWithLeftover boots a machine whose distribution still configures the VIP itself, and
// whose switch port comes up only when the daemon has swept that away: a leftover that is
// reachable for a moment would be two holders whatever the daemon does.
func (l *Lab) PowerOnWithLeftover(ctx context.Context, node string) error {
	if l.isGuest(node) {
		return errors.New("a virtual machine can't boot with a leftover address")
	}
	return l.powerOn(node, func(n Node) error {
		if err := inside(l.Namespace(node), plantVIP); err != nil {
			return err
		}
		l.tell(node, "plant leftover "+VIP.String())
		if err := l.startDaemon(n); err != nil {
			return err
		}
		if err := l.awaitSwept(ctx, node); err != nil {
			return err
		}
		return inside(l.Namespace("sw"), func() error { return linkUp(node) })
	})
}

// SetPorts takes the switch ports of machines up or down. Unlike with a cut, they lose the carrier.
func (l *Lab) SetPorts(up bool, nodes ...string) error {
	set, event := linkDown, "switch port down"
	if up {
		set, event = linkUp, "switch port up"
	}
	return inside(l.Namespace("sw"), func() (err error) {
		for _, node := range nodes {
			l.tell(node, event)
			err = errors.Join(err, set(node))
		}
		return err
	})
}

// plugIn is how a machine normally comes up: the network, then the daemon.
func (l *Lab) plugIn(n Node) error {
	if err := inside(l.Namespace("sw"), func() error { return linkUp(n.Name) }); err != nil {
		return err
	}
	if err := l.plugSegments(n); err != nil {
		return err
	}
	if err := l.runInit(n); err != nil {
		return err
	}
	return l.startDaemon(n)
}

func (l *Lab) powerOn(node string, start func(Node) error) error {
	if err := l.known(node); err != nil {
		return err
	}
	n, _ := NodeNamed(node)
	return l.locked(func() error {
		if l.Powered(node) {
			return nil
		}
		l.tell(node, "power on "+node)
		if err := l.bootMachine(n, start); err != nil {
			return fmt.Errorf("power on %s: %w", node, err)
		}
		return os.WriteFile(l.path(node, "power"), []byte("on"), 0o600)
	})
}

// bootMachine gives a namespace what a boot would, and calls start. A guest boots by itself.
func (l *Lab) bootMachine(n Node, start func(Node) error) error {
	if l.isGuest(n.Name) {
		return l.startGuest(n)
	}
	if err := os.WriteFile(l.path(n.Name, "boot"), []byte(uuid.NewV4().String()), 0o600); err != nil {
		return err
	}
	if l.Simulated() {
		return l.startDaemon(n)
	}
	p := port{addr: n.Addr, far: bmcNet}
	if err := inside(l.Namespace(n.Name), func() error { return configure(p) }); err != nil {
		return err
	}
	if err := l.attachDisk(n.Name); err != nil {
		return err
	}
	return start(n)
}

func plantVIP() error {
	link, err := netlink.LinkByName(nodeLink)
	if err != nil {
		return err
	}
	addr, err := netlink.ParseAddr(VIP.String() + "/32")
	if err != nil {
		return err
	}
	return netlink.AddrReplace(link, addr)
}

// awaitSwept waits until no interface of a machine has the VIP.
func (l *Lab) awaitSwept(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, fmt.Errorf("the daemon on %s never removed the leftover VIP", node))
	defer cancel()
	return poll(ctx, func() bool {
		has, err := l.HasVIP(node)
		return err == nil && !has
	})
}

// HasVIP reports whether an interface of a machine has the VIP, as its kernel says.
func (l *Lab) HasVIP(node string) (bool, error) {
	held, err := l.Holds(node)
	return slices.Contains(held, VIP), err
}

// Holds lists which of the addresses that move the interfaces of a machine have, as its kernel says.
func (l *Lab) Holds(node string) (held []netip.Addr, err error) {
	if l.isGuest(node) {
		return l.guestHolds(node)
	}
	err = inside(l.Namespace(node), func() error {
		addrs, err := netlink.AddrList(nil, netlink.FAMILY_ALL)
		for _, vip := range []netip.Addr{VIP, VIPLocal, VIP6} {
			if slices.ContainsFunc(addrs, func(a netlink.Addr) bool { return a.IP.Equal(vip.AsSlice()) }) {
				held = append(held, vip)
			}
		}
		return err
	})
	return held, err
}

// Kill kills every process on a machine with SIGKILL. Its kernel lives on, with all it was told.
func (l *Lab) Kill(node string) error { return l.signal(node, "kill -9", syscall.SIGKILL) }

// Freeze stops every process on a machine (SIGSTOP). Its kernel lives on.
func (l *Lab) Freeze(node string) error { return l.signal(node, "freeze (SIGSTOP)", syscall.SIGSTOP) }

// Thaw lets a frozen machine go on.
func (l *Lab) Thaw(node string) error { return l.signal(node, "thaw", syscall.SIGCONT) }

// signal reaches every process on a machine; in a guest, the daemon's process group.
func (l *Lab) signal(node, verb string, sig syscall.Signal) error {
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	event := verb + " the daemon on " + node
	if l.isGuest(node) {
		return l.inGuest(node, event, fmt.Sprintf("kill -%d -%s", sig, guestPID))
	}
	l.tell(node, event)
	list := func() ([]int, error) { return l.platform().processes(node) }
	if sig == syscall.SIGKILL {
		return killListed(node, list)
	}
	return signalListed(node, list, sig)
}

// Start starts the daemon of a machine whose daemon was killed or stopped, on the same boot.
func (l *Lab) Start(node string) error {
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	n, _ := NodeNamed(node)
	if l.isGuest(node) {
		return l.inGuest(node, "start the daemon on "+node, guestMustIdle+l.guestStart(n))
	}
	if pids, err := l.platform().processes(node); err != nil || len(pids) > 0 {
		return errors.Join(err, fmt.Errorf("start the daemon on %s: processes %v still run there", node, pids))
	}
	l.tell(node, "start the daemon on "+node)
	return l.startDaemon(n)
}

// Stop stops the daemon of a machine as an operator does (SIGTERM), and waits for its end.
func (l *Lab) Stop(ctx context.Context, node string) error {
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	if l.isGuest(node) {
		return l.inGuest(node, "stop (SIGTERM) the daemon on "+node, guestStop)
	}
	text, err := os.ReadFile(l.path(node, "pid"))
	if err != nil {
		return err
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		return err
	}
	l.tell(node, "stop (SIGTERM) the daemon on "+node)
	if err := syscall.Kill(pid, syscall.SIGTERM); err != nil {
		return fmt.Errorf("stop the daemon on %s: %w", node, err)
	}
	return poll(ctx, func() bool {
		if _, err := os.Stat(fmt.Sprintf("/proc/%d/ns/net", pid)); err == nil {
			return false // without a look at all processes, which would slow the daemon down
		}
		pids, err := l.platform().processes(node)
		return err == nil && len(pids) == 0
	})
}

// Log opens the daemon's log of a machine: all of its boots, oldest first.
func (l *Lab) Log(node string) string { return l.path(node, "log") }

// startDaemon starts the daemon in a session of its own, so that it outlives this process.
func (l *Lab) startDaemon(n Node) error {
	argv, env := l.daemon().command(l, n)
	if argv == nil {
		return nil
	}
	if err := l.awaitFormerDaemon(n.Name); err != nil {
		return err
	}
	if err := os.MkdirAll(l.RunDir(n.Name), 0o755); err != nil {
		return err
	}
	out, err := os.OpenFile(l.Log(n.Name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close()
	argv = l.furnished(n.Name, argv)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := l.platform().start(n.Name, cmd); err != nil {
		return fmt.Errorf("start %s: %w", strings.Join(argv, " "), err)
	}
	return os.WriteFile(l.path(n.Name, "pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600)
}

// startFirst starts a program that goes before what else runs on this machine: a server's daemon
// would not wait for somebody's compiler, and three servers share these processors. It runs on a locked thread, whose
// niceness the program inherits.
func startFirst(cmd *exec.Cmd) error {
	const first = -15
	thread := syscall.Gettid()
	before, err := syscall.Getpriority(syscall.PRIO_PROCESS, thread) // the system call returns 20 - niceness
	if err == nil && syscall.Setpriority(syscall.PRIO_PROCESS, thread, first) == nil {
		defer syscall.Setpriority(syscall.PRIO_PROCESS, thread, 20-before)
	}
	return cmd.Start()
}

func (l *Lab) mustBeOn(node string) error {
	if err := l.known(node); err != nil {
		return err
	}
	if !l.Powered(node) {
		return fmt.Errorf("machine %s is off: power it on first", node)
	}
	return nil
}

// poll asks until the answer is yes or ctx ends. What it asks about has no way to say so itself.
func poll(ctx context.Context, ask func() bool) error { return pollEvery(ctx, pollInterval, ask) }

const pollInterval = 5 * time.Millisecond

func pollEvery(ctx context.Context, interval time.Duration, ask func() bool) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !ask() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
