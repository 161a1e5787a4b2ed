package proc

import (
	"fmt"
	"os"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// Read calls a method of package procfs, such as [procfs.Proc.CmdLine], for the process with an ID.
// For a process that is gone, it returns the zero value and an error.
func Read[T any](pid int, read func(procfs.Proc) (T, error)) (none T, err error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return none, err
	}
	return read(p)
}

// SecurityLabel is a process's AppArmor profile and mode, or its SELinux context. It is "" if the
// kernel has neither, or if the process is gone.
func SecurityLabel(pid int) string {
	label, _ := os.ReadFile(fmt.Sprintf("/proc/%d/attr/current", pid))
	return strings.TrimRight(string(label), "\n\x00")
}

// IsPending reports whether a thread has yet to take a signal that was sent to it. A process's ID
// stands for its first thread. Package procfs doesn't read pending signals.
func IsPending(thread int, signal unix.Signal) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", thread)) // empty if it has ended
	_, mask, _ := strings.Cut(string(status), "\nSigPnd:")
	var bits uint64
	_, err := fmt.Sscanf(mask, "%x", &bits)
	return err == nil && bits&(1<<(signal-1)) != 0
}

// BootID returns the kernel's ID of this boot (random(4)), or "" if it can't be read.
func BootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}
