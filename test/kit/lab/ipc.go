package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

// ipcFile keeps the lab's own System V IPC namespace. A server that is killed leaves its shared memory
// behind, and the kernel has room for 4096 segments: in the host's namespace they would add up until
// no PostgreSQL starts there.
func (l *Lab) ipcFile() string { return l.path("ipc") }

// makeIPC makes that namespace, in a lab whose machines run software of their own.
func (l *Lab) makeIPC(ctx context.Context) error {
	if len(l.OwnDirs) == 0 && !l.Disk {
		return nil
	}
	if err := os.WriteFile(l.ipcFile(), nil, 0o600); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "unshare", "--ipc="+l.ipcFile(), "true").CombinedOutput(); err != nil {
		return fmt.Errorf("make an IPC namespace: %w: %s", err, out)
	}
	return nil
}

// removeIPC lets the kernel free the namespace, with all that was left in it.
func (l *Lab) removeIPC() error {
	err := unix.Unmount(l.ipcFile(), unix.MNT_DETACH)
	if err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) { // there is none
		return nil
	}
	return fmt.Errorf("remove the IPC namespace: %w", err)
}
