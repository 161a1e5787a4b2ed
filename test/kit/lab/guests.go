package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/solevip/solevip/test/kit/guest"
)

// Virtual reports whether the machines are guests with kernels of their own. A guest's emulator is
// the only process in the machine's namespace, so its power is cut like that of any other machine.
func (o Options) Virtual() bool { return o.Kernel != "" }

func (o Options) isGuest(part string) bool {
	return o.Virtual() && isMachine(part) && (len(o.OnlyGuests) == 0 || slices.Contains(o.OnlyGuests, part))
}

// guestPatience limits a step in a guest when the caller gives no context. It may include a boot.
const guestPatience = 3 * time.Minute

// checkGuests refuses options that don't fit the kind of machine.
func (o Options) checkGuests() error {
	switch {
	case !o.Virtual() && o.Watchdog:
		return errors.New("only virtual machines have a watchdog")
	case !o.Virtual():
		return nil
	case o.PDU:
		return errors.New("virtual machines have no power strip")
	case len(o.Etcd)+len(o.Init) > 0:
		return errors.New("virtual machines can't use the host's etcd or init program")
	}
	return o.Kernel.Available()
}

func (l *Lab) buildImage() (err error) {
	if !l.Virtual() {
		return nil
	}
	program := l.Binary
	if l.Program == Keepalived {
		program = Keepalived
	}
	l.Image, err = guest.BuildImage(l.Dir, l.Kernel, program, "ipvsadm", "nft", "tc")
	return err
}

// Guest is the virtual machine of a node. It sees the lab's directory under the same path.
func (l *Lab) Guest(node string) guest.Machine {
	n, _ := NodeNamed(node)
	boot := fmt.Sprintf(guestBoot, node, nodeLink, n.Addr.String()+nodeBits, bmcNet)
	for _, dir := range l.OwnDirs {
		boot += fmt.Sprintf(guestOwnDir, guest.Quote(l.Own(node, dir)), guest.Quote(dir))
	}
	m := guest.Machine{Image: l.Image, Shared: l.Dir, Dir: l.path(node), Boot: boot, System: l.System, MAC: macOf(n.Addr)}
	m.HostDirs, m.MemoryMB, m.AppArmor = l.HostDirs, l.MemoryMB, l.AppArmor
	if l.System == "" {
		m.Disk, m.Boot = true, boot+l.guestStart(n)
	}
	if n.Member {
		m.SAN = l.SAN
	}
	return m
}

// guestBoot is what a distribution does before it starts services. The kernel loads all other
// modules when the daemon needs them, as on a real server.
const guestBoot = `hostname %[1]s
modprobe -a virtio_net i6300esb
ip address add %[3]s dev %[2]s
ip link set %[2]s up
ip route add %[4]s dev %[2]s
`

// guestOwnDir copies one of a machine's own directories into its memory, so a power cut loses the changes.
const guestOwnDir = `mkdir -p %[2]s
mount -t tmpfs -o size=8G own %[2]s
cp -a %[1]s/. %[2]s
`

// guestStart is the script that starts the daemon, in a process group of its own.
func (l *Lab) guestStart(n Node) string {
	argv := []string{filepath.Base(l.Binary), "run", "-c", l.fileOf(n), "--state-dir", "/disk/solevip"}
	if l.Program == Keepalived {
		if !n.Member {
			return ""
		}
		argv = []string{Keepalived, "-n", "-l", "-G", "-D", "-f", l.KeepalivedFile(n.Name)}
	}
	return fmt.Sprintf("setsid %s >>%s 2>&1 &\necho $! >/run/daemon.pid\n", guest.Quote(argv...), guest.Quote(l.Log(n.Name)))
}

// plugGuest runs in the switch, and makes the port for a guest's network card.
func plugGuest(p port) error {
	tap, err := guest.OpenTap(p.name)
	if err != nil {
		return err
	}
	defer tap.Close()
	br, err := netlink.LinkByName(switchLink)
	if err != nil {
		return err
	}
	return netlink.LinkSetMaster(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: p.name}}, br)
}

// startGuest starts the emulator and, like a power switch, doesn't wait for the boot.
func (l *Lab) startGuest(n Node) error {
	ctx, cancel := context.WithTimeout(context.Background(), guestPatience)
	defer cancel()
	var tap *os.File
	err := inside(l.Namespace("sw"), func() (err error) {
		if err := linkUp(n.Name); err != nil {
			return err
		}
		// An emulator that was just killed keeps its port until its last thread has ended.
		late := poll(ctx, func() bool {
			tap, err = guest.OpenTap(n.Name)
			return !errors.Is(err, syscall.EBUSY)
		})
		return errors.Join(err, late)
	})
	if err != nil {
		return err
	}
	defer tap.Close()
	emulator, err := l.Guest(n.Name).Prepare(tap)
	if err != nil {
		return err
	}
	if err := inside(l.Namespace(n.Name), func() error { return guest.Start(emulator) }); err != nil {
		return err
	}
	l.children.Go(func() { emulator.Wait() })
	return nil
}

// Scripts for the daemon of a guest. A process that has ended has no working directory.
const (
	guestPID      = `$(cat /run/daemon.pid)`
	guestRuns     = `[ -e /proc/` + guestPID + `/cwd ]`
	guestStop     = `kill ` + guestPID + ` && while ` + guestRuns + `; do sleep 0.1; done`
	guestMustIdle = `if ` + guestRuns + `; then echo the daemon still runs >&2; exit 1; fi; `
)

// inGuest records an event and runs the script that causes it.
func (l *Lab) inGuest(node, event, script string) error {
	ctx, cancel := context.WithTimeout(context.Background(), guestPatience)
	defer cancel()
	l.tell(node, event)
	if _, err := l.Guest(node).Run(ctx, script); err != nil {
		return fmt.Errorf("%s: %w", event, err)
	}
	return nil
}

// Hang makes a guest's kernel panic within a second. The machine keeps its power, and does nothing
// until it is reset.
func (l *Lab) Hang(node string) error {
	if !l.isGuest(node) {
		return errors.New("only virtual machines have a kernel that can hang: use `solevip-lab up --machines`")
	}
	if err := l.mustBeOn(node); err != nil {
		return err
	}
	return l.inGuest(node, "hang the kernel of "+node, "(sleep 1; echo c >/proc/sysrq-trigger) &")
}

// Pause stops a guest's emulator for a while, as a busy host does. The guest's clocks go on.
func (l *Lab) Pause(node string, d time.Duration) error {
	return l.PauseDuring(node, func() { time.Sleep(d) })
}

// PauseDuring is [Lab.Pause] for as long as a function runs.
func (l *Lab) PauseDuring(node string, f func()) error {
	if err := signalAll(l.Namespace(node), syscall.SIGSTOP); err != nil {
		return err
	}
	f()
	return signalAll(l.Namespace(node), syscall.SIGCONT)
}

// runInGuest runs a program and returns its standard output.
func (l *Lab) runInGuest(ctx context.Context, node, input string, argv []string) (string, error) {
	if err := l.mustBeOn(node); err != nil {
		return "", err
	}
	out, err := l.Guest(node).RunWithInput(ctx, "exec "+guest.Quote(argv...), input)
	if err != nil {
		err = fmt.Errorf("%s on %s: %w", strings.Join(argv, " "), node, err)
	}
	return out, err
}

// guestHolds is [Lab.Holds] for a guest.
func (l *Lab) guestHolds(node string) (held []netip.Addr, err error) {
	if !l.Powered(node) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), guestPatience)
	defer cancel()
	out, err := l.RunOn(ctx, node, "ip", "-brief", "address")
	for _, vip := range []netip.Addr{VIP, VIPLocal, VIP6} {
		if strings.Contains(out, " "+vip.String()+"/") {
			held = append(held, vip)
		}
	}
	return held, err
}
