package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Machine is one guest. It has one processor and an Intel 6300ESB watchdog (module i6300esb).
type Machine struct {
	Image
	Shared   string           // a directory that the guest sees under the same path
	Dir      string           // the machine's own files: Shared, or a directory below it
	Boot     string           // shell commands that every boot runs
	Disk     bool             // it has a disk, mounted at /disk, which keeps what was synced
	System   string           // in place of Disk: it boots systemd from its own copy of this [SystemDisk]
	SAN      []string         // files that other guests may have as disks too: /dev/disk/by-id/virtio-BASENAME
	HostDirs []string         // directories with programs, such as /usr, that it reads from the host; it then has the host's users and PATH
	AppArmor bool             // its kernel enforces the profiles that are loaded: see [Machine.Denials]
	MemoryMB int              // 512 unless given
	MAC      net.HardwareAddr // of its network card, if it has one
}

func (m Machine) path(name string) string { return filepath.Join(m.Dir, name) }

// Emulator's and kernel's settings that every guest has. Without no_timer_check a boot on a busy
// host can hang, and without tsc=reliable the kernel may distrust its clock there. The processor
// lacks cx16 because under qemu 7.2 a kernel crashed with corrupt flags right after a cmpxchg16b.
// The rest saves time: with norandmaps a program is translated once, and not at each of its starts.
const (
	hardware = "-accel tcg,tb-size=384 -cpu qemu64,+rdrand,-cx16 -nodefaults -no-user-config -display none " +
		"-device i6300esb -action watchdog=reset"
	kernelOptions = "console=ttyS0 loglevel=4 no_timer_check tsc=reliable mitigations=off cryptomgr.notests " +
		"norandmaps init_on_alloc=0 nowatchdog " +
		"initcall_blacklist=tracer_init_tracefs,trace_eval_init,init_kprobe_trace,ftrace_check_for_weak_functions"
)

// systemdOptions put the reason of a unit's failure on the console. Nobody logs in, so logind is
// masked: if it and another unit keep failing in turns, the boot never ends, and no command runs.
const systemdOptions = " net.ifnames=0 systemd.wants=lab-jobs.service systemd.mask=systemd-logind.service " +
	"systemd.show_status=error systemd.journald.forward_to_console=1 systemd.journald.max_level_console=notice"

// Prepare returns the emulator's process. [Start] switches the power on, and killing it cuts
// the power. With a tap from [OpenTap] the guest has a network card (module virtio_net).
func (m Machine) Prepare(tap *os.File) (*exec.Cmd, error) {
	if strings.ContainsAny(m.Dir, ", \"") {
		return nil, fmt.Errorf("guest in %q: use a directory without spaces, commas and quotes", m.Dir)
	}
	if err := m.prepareFiles(); err != nil {
		return nil, fmt.Errorf("guest in %s: %w", m.Dir, err)
	}
	// The shell records the process id and keeps the emulator's own errors with the console.
	cmd := exec.Command("/bin/sh", "-c", `echo $$ >pid; exec "$@" >>console 2>&1`, "sh", m.Emulator)
	cmd.Dir, cmd.SysProcAttr = m.Dir, &syscall.SysProcAttr{Setsid: true}
	cmd.Args = append(cmd.Args, strings.Fields(hardware)...)
	cmd.Args = append(cmd.Args, "-m", strconv.Itoa(cmp.Or(m.MemoryMB, 512)),
		"-kernel", m.Kernel, "-initrd", m.Initramfs,
		"-append", kernelOptions+m.securityOptions()+clockOption()+systemdOptions+" shared="+m.Shared+" dir="+m.Dir,
		"-serial", "stdio", "-serial", "pipe:jobs", "-qmp", "unix:monitor,server=on,wait=off",
		"-virtfs", "local,mount_tag=modules,security_model=none,readonly=on,path="+m.Modules,
		"-virtfs", "local,mount_tag=shared,security_model=none,multidevs=remap,path="+m.Shared)
	cmd.Args = append(cmd.Args, m.diskOptions()...)
	cmd.Args = append(cmd.Args, m.hostDirOptions()...)
	if tap != nil {
		cmd.ExtraFiles = []*os.File{tap}
		cmd.Args = append(cmd.Args, "-netdev", "tap,id=net,fd=3", "-device", "virtio-net-pci,netdev=net,romfile=,mac="+m.MAC.String())
	}
	return cmd, nil
}

// Start starts an emulator with a high priority, because its clocks go on while it waits for a
// processor. Where the priority is refused, it runs without.
func Start(emulator *exec.Cmd) error {
	const niceness = -10
	if err := emulator.Start(); err != nil {
		return err
	}
	syscall.Setpriority(syscall.PRIO_PGRP, emulator.Process.Pid, niceness)
	// Where the kernel shares processors out by session, only the session's niceness counts.
	os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", emulator.Process.Pid), []byte(strconv.Itoa(niceness)), 0)
	return nil
}

func (m Machine) prepareFiles() error {
	for _, name := range []string{"booted", "pid", "jobs.in", "jobs.out"} {
		if err := os.RemoveAll(m.path(name)); err != nil {
			return err
		}
	}
	if err := m.makeOwnDisk(); err != nil {
		return err
	}
	return errors.Join(syscall.Mkfifo(m.path("jobs.in"), 0o600), os.Symlink(os.DevNull, m.path("jobs.out")),
		m.writeHostScript(), os.WriteFile(m.path("boot.sh"), []byte(m.Boot), 0o600))
}

// BootID is the kernel's id of the last boot that was completed since the power came on, or "".
func (m Machine) BootID() string {
	text, _ := os.ReadFile(m.path("booted"))
	return strings.TrimSpace(string(text))
}

// Console is what the kernel, the boot script, systemd and the emulator have printed. A long text
// loses its middle, because the first failure is often the cause of the last.
func (m Machine) Console() string {
	const kept = 4000 // bytes at each end
	text, _ := os.ReadFile(m.path("console"))
	if len(text) <= 2*kept {
		return string(text)
	}
	return fmt.Sprintf("%s\n[%d bytes left out]\n%s", text[:kept], len(text)-2*kept, text[len(text)-kept:])
}

// ended reports whether the emulator was started and runs no more.
func (m Machine) ended() bool {
	pid, _ := os.ReadFile(m.path("pid"))
	if len(pid) == 0 {
		return false
	}
	_, err := os.Readlink("/proc/" + strings.TrimSpace(string(pid)) + "/cwd") // a zombie has none
	return os.IsNotExist(err)
}

// await polls until done reports true, the power is off, or ctx ends.
func (m Machine) await(ctx context.Context, done func() bool) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		if m.ended() {
			return fmt.Errorf("the guest is off; its console has: %s", m.Console())
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("no answer from the guest: %w", context.Cause(ctx))
		}
	}
	return nil
}
