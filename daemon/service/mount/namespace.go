package mount

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/host/thread"
)

// namespace is a mount namespace other than the daemon's.
type namespace struct {
	id    string // such as mnt:[4026531841]
	file  string // opens it
	owner string // for people
}

// otherNamespaces lists those that a process or a mount keeps.
func otherNamespaces(own table) (all []namespace) {
	seen := map[string]bool{"": true, process(os.Getpid()).namespace(): true}
	for _, p := range processes() {
		if id := p.namespace(); !seen[id] && !p.isKernelThread() {
			seen[id] = true
			all = append(all, namespace{id, p.path("ns/mnt"), p.String()})
		}
	}
	for _, m := range own {
		if m.FSType == "nsfs" && strings.HasPrefix(m.Root, "mnt:") && !seen[m.Root] {
			seen[m.Root] = true
			all = append(all, namespace{m.Root, m.Mountpoint, m.Mountpoint})
		}
	}
	return all
}

// sandboxed reports whether systemd has started this process in a mount namespace of its own.
func sandboxed() bool {
	self, host := os.Getpid(), process(1).namespace()
	return os.Getenv("SYSTEMD_EXEC_PID") == fmt.Sprint(self) && host != "" && host != process(self).namespace()
}

// enter calls f on a thread in the namespace, unless that has ended or is closed to the daemon.
// Paths, also /proc, are the namespace's there.
func (n namespace) enter(f func()) {
	thread.Run(func() {
		fd, err := unix.Open(n.file, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			return
		}
		defer unix.Close(fd)
		if unix.Unshare(unix.CLONE_FS) == nil && unix.Setns(fd, unix.CLONE_NEWNS) == nil {
			f()
		}
	})
}

// unmountAll unmounts some mounts of the calling thread's namespace, and all that is mounted on
// them. It returns those that are left, and the first error.
func unmountAll(ctx context.Context, procfs int, all, mounts table, unmount func(*mountinfo.Info) error) (left table, first error) {
	// A path may lead to another mount that hides this one. To unmount the root makes it read-only.
	reachable := func(m *mountinfo.Info) bool {
		return ctx.Err() == nil && m.Mountpoint != "/" && mountOfPath(procfs, m.Mountpoint) == m.ID
	}
	tree := all.withSubmounts(mounts)
	// After mount --rbind /dev DISK/dev, the unmount of DISK/dev/pts would propagate to /dev/pts.
	// A mount that is hidden now can't be made private, and so it waits for the next call.
	visible := tree.where(reachable)
	for _, m := range visible {
		if slices.Contains(mounts, m) {
			continue
		}
		if err := unix.Mount("", m.Mountpoint, "", unix.MS_PRIVATE|unix.MS_REC, ""); err != nil {
			return tree, fmt.Errorf("make %s private: %w", m.Mountpoint, err)
		}
	}
	for _, m := range tree {
		if !slices.Contains(visible, m) || !reachable(m) {
			left = append(left, m)
		} else if err := unmount(m); err != nil {
			left = append(left, m)
			if first == nil {
				first = err
			}
		}
	}
	return left, first
}
