package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// DiskImage is the file behind the shared disk. It has an ext4 file system.
func (o Options) DiskImage() string { return filepath.Join(o.Dir, "disk.img") }

// DiskDevice is the shared disk's name on every machine. Each machine has its own loop device, and
// so its own cache: two mounts at a time damage the file system, as they do on a SAN.
func (o Options) DiskDevice() string { return filepath.Join(o.Dir, "dev", "disk") }

func (l *Lab) makeDisk(ctx context.Context) error {
	if !l.Disk {
		return nil
	}
	if out, err := exec.CommandContext(ctx, "mkfs.ext4", "-q", l.DiskImage(), "32M").CombinedOutput(); err != nil {
		return fmt.Errorf("make the shared disk: %w: %s", err, out)
	}
	return os.Mkdir(filepath.Dir(l.DiskDevice()), 0o755)
}

// attach leaves a process that keeps a mount namespace and a loop device, and prints the process
// and the device. The kernel puts the detaching off until the device's last user has ended.
const attach = `mount -t tmpfs -o mode=755 dev "${2%/*}"
loop=$(losetup --find --show "$1")
exec 3<"$loop"
losetup --detach "$loop"
ln -s "$loop" "$2"
setsid sleep infinity >/dev/null 2>&1 &
echo $! "${loop##*/}"`

// attachDisk gives a booting machine its mount namespace, with the disk. The process that keeps
// them runs on the switch, so that mounts outlive all processes of the machine.
func (l *Lab) attachDisk(node string) error {
	if !l.Disk {
		return nil
	}
	argv := l.unshared(node, []string{"sh", "-ec", attach, "sh", l.DiskImage(), l.DiskDevice()})
	return inside(l.Namespace("sw"), func() error {
		var said strings.Builder
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Stderr = &said
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("attach the shared disk: %w: %s", err, &said)
		}
		return os.WriteFile(l.path(node, "disk"), out, 0o600)
	})
}

// attached returns what [attach] has printed for a machine that has power.
func (l *Lab) attached(node string) (pid int, loop string, ok bool) {
	text, _ := os.ReadFile(l.path(node, "disk"))
	_, err := fmt.Sscan(string(text), &pid, &loop)
	return pid, loop, err == nil
}

// entered is a command in the namespaces that a process keeps.
func entered(pid int, argv []string) []string {
	return append([]string{"nsenter", "--target", strconv.Itoa(pid), "--mount", "--ipc"}, argv...)
}

// detachDisk ends a machine's mounts, and waits until it can't write any more. Unlike a real power
// cut, this writes the machine's cache to the disk.
func (l *Lab) detachDisk(node string) error {
	pid, loop, ok := l.attached(node)
	if !ok {
		return nil
	}
	if err := errors.Join(syscall.Kill(pid, syscall.SIGKILL), os.Remove(l.path(node, "disk"))); err != nil {
		return fmt.Errorf("detach the shared disk: %w", err)
	}
	ctx, cancel := context.WithTimeoutCause(context.Background(), 20*time.Second, fmt.Errorf("%s stays in use", loop))
	defer cancel()
	return poll(ctx, func() bool {
		file, _ := os.ReadFile("/sys/block/" + loop + "/loop/backing_file")
		return strings.TrimSpace(string(file)) != l.DiskImage()
	})
}
