package nspawn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Machine is one of the lab's computers.
type Machine struct {
	Name   string
	Member bool // it has a database server and a BMC
	host   int  // the last part of its addresses
}

// Client is the machine of the administrator and of the application.
const Client = "client"

// Machines are those of a lab with a pair.
var Machines = []Machine{{"db1", true, 5}, {"db2", true, 6}, {"arb", false, 7}, {Client, false, 9}}

// Machines are those of this lab.
func (l *Lab) Machines() []Machine {
	all := slices.Clone(Machines)
	if l.ThreeMembers {
		all[2].Name, all[2].Member = "db3", true
	}
	if l.Spare {
		all = append(all, Machine{"db3", true, 8})
	}
	return all
}

// Machine returns the machine with that name, or the zero value.
func (l *Lab) Machine(name string) Machine {
	for _, m := range l.Machines() {
		if m.Name == name {
			return m
		}
	}
	return Machine{}
}

const (
	gateway   = "10.0.0.1"
	bootLimit = 3 * time.Minute // a boot takes seconds on a quiet host
)

// Address is that of the machine's eth0.
func (m Machine) Address() string { return fmt.Sprintf("10.0.0.%d", m.host) }

// BMCAddress is where a member's BMC listens.
func (m Machine) BMCAddress() string { return fmt.Sprintf("10.1.0.%d", m.host) }

func (l *Lab) known(name string) error {
	if l.Machine(name) == (Machine{}) {
		return fmt.Errorf("machine %q: there are db1, db2, %s and client", name, l.Machines()[2].Name)
	}
	return nil
}

// PowerOn switches a machine on, if it is off. It doesn't wait for the boot.
func (l *Lab) PowerOn(name string) error { return l.setPower(name, "1") }

// PowerOff cuts a machine's power, and returns when all its processes are gone.
func (l *Lab) PowerOff(name string) error { return l.setPower(name, "0") }

func (l *Lab) setPower(name, to string) error {
	if err := l.known(name); err != nil {
		return err
	}
	return host(l.path("power"), name, "set", "power", to)
}

// Unplug pulls a machine's network cable. It stays out over boots, and the BMC keeps its own.
func (l *Lab) Unplug(name string) error {
	if err := l.known(name); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(l.path(name, "unplugged"), nil, 0o600), l.setLink(name, "down"))
}

// Plug puts a machine's network cable back.
func (l *Lab) Plug(name string) error {
	if err := l.known(name); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(l.path(name, "unplugged")), l.setLink(name, "up"))
}

// Plugged reports whether a machine's network cable is in.
func (l *Lab) Plugged(name string) bool { return !exists(l.path(name, "unplugged")) }

// setLink does nothing for a machine that is off or between two boots: it has no link then.
func (l *Lab) setLink(name, state string) error {
	err := l.onSwitch("link set " + name + " " + state)
	if err != nil && l.onSwitch("link show "+name) != nil {
		return nil
	}
	return err
}

// Command is a program that will run on a machine, as root, in root's home.
func (l *Lab) Command(ctx context.Context, name string, argv ...string) (*exec.Cmd, error) {
	if err := l.known(name); err != nil {
		return nil, err
	}
	pid, err := l.initOf(name)
	if err != nil {
		return nil, err
	}
	// If nsenter forks, it stops itself for good when its child is stopped, as by a soft reboot.
	enter := []string{"--all", "--no-fork", "--target", pid, "--wdns=/root", "--", "unshare", "--fork", "--"}
	c := exec.CommandContext(ctx, "nsenter", append(enter, argv...)...)
	c.Env = []string{"HOME=/root", "USER=root", "LANG=C.UTF-8", "TERM=" + cmp.Or(os.Getenv("TERM"), "dumb"),
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"}
	return c, nil
}

// Run runs shell commands on a machine until one fails, and returns their output. An error
// includes the output, too.
func (l *Lab) Run(ctx context.Context, name, script string) (string, error) {
	c, err := l.Command(ctx, name, "sh", "-ec", script)
	if err != nil {
		return "", err
	}
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = 5 * time.Second
	raw, err := c.CombinedOutput()
	out := strings.TrimSpace(string(raw))
	if err != nil {
		return out, fmt.Errorf("%s# %s: %w\n%s", name, script, cmp.Or(context.Cause(ctx), err), out)
	}
	return out, nil
}

// AwaitBoot waits until systemd has started all units of a machine, well or not.
func (l *Lab) AwaitBoot(ctx context.Context, name string) error {
	limit, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	for l.Powered(name) && limit.Err() == nil {
		state, _ := l.Run(limit, name, "systemctl is-system-running --wait")
		if state == "running" || state == "degraded" {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	if ctx.Err() != nil { // nothing is wrong with the machine
		return context.Cause(ctx)
	}
	console, _ := os.ReadFile(l.path(name, "console"))
	return fmt.Errorf("%s has not booted: %w; its console ends with:\n%s",
		name, cmp.Or(limit.Err(), errors.New("it is off")), console[max(0, len(console)-2000):])
}

// Journal is the output of journalctl for all boots of a machine. It works while that is off, too.
func (l *Lab) Journal(ctx context.Context, name string, args ...string) (string, error) {
	if err := l.known(name); err != nil {
		return "", err
	}
	loaders, _ := filepath.Glob(system("base/usr/lib/*-linux-gnu/ld-linux*.so.?"))
	if len(loaders) == 0 {
		return "", fmt.Errorf("%s has no program loader", system("base"))
	}
	lib := filepath.Dir(loaders[0])
	out, err := exec.CommandContext(ctx, loaders[0], append([]string{
		"--library-path", lib + ":" + lib + "/systemd", system("base/usr/bin/journalctl"),
		"--directory", l.path(name, "disk/var/log/journal"), "--no-pager", "--quiet", "--output", "short-iso-precise",
	}, args...)...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("journal of %s: %w: %s", name, err, out)
	}
	return string(out), nil
}
