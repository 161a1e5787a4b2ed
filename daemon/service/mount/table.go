package mount

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// table is the mounts of one namespace, or some of them.
type table []*mountinfo.Info

func ownTable() (table, error) { return readTable(unix.AT_FDCWD, "/proc/self/mountinfo") }

func readTable(dir int, name string) (table, error) {
	fd, err := unix.Openat(dir, name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("read the mount table: %w", err)
	}
	f := os.NewFile(uintptr(fd), name)
	defer f.Close()
	return mountinfo.GetMountsFromReader(f, nil)
}

// superblock identifies a mounted file system in all namespaces. It is the device's number, but
// btrfs gets an anonymous one, which the kernel reuses after the unmount.
func superblock(m *mountinfo.Info) uint64 { return unix.Mkdev(uint32(m.Major), uint32(m.Minor)) }

func (t table) where(keep func(*mountinfo.Info) bool) table {
	return slices.DeleteFunc(slices.Clone(t), func(m *mountinfo.Info) bool { return !keep(m) })
}

func (t table) at(paths ...string) table {
	return t.where(func(m *mountinfo.Info) bool { return slices.Contains(paths, m.Mountpoint) })
}

// of returns the mounts of a device's file system.
func (t table) of(d device) table {
	if !d.exists() {
		return nil
	}
	return t.where(func(m *mountinfo.Info) bool {
		if m.FSType != "btrfs" {
			return superblock(m) == d.number
		}
		source, _ := deviceAt(m.Source)
		return m.Source == d.node || source.exists() && d.sameBtrfs(source)
	})
}

// withSubmounts adds what is mounted on the given mounts. Each mount comes before its parent.
func (t table) withSubmounts(mounts table) (all table) {
	for _, m := range mounts {
		children := t.where(func(c *mountinfo.Info) bool { return c.Parent == m.ID && c != m })
		for _, next := range append(t.withSubmounts(children), m) {
			if !slices.Contains(all, next) {
				all = append(all, next)
			}
		}
	}
	return all
}

// resolve follows the symbolic links in an absolute path. Unlike filepath.EvalSymlinks, it works
// for a path that doesn't exist yet, and for a file system that fails every stat.
func resolve(path string) string {
	done, rest := "/", strings.Split(path, "/")
	for links := 0; len(rest) > 0; {
		next := filepath.Join(done, rest[0])
		rest = rest[1:]
		target, err := os.Readlink(next)
		if err != nil || links == 40 {
			done = next
			continue
		}
		if links++; filepath.IsAbs(target) {
			done = "/"
		}
		rest = append(strings.Split(target, "/"), rest...)
	}
	return done
}

// mountOfPath returns the ID of the mount that a path leads to, or -1. Unlike stat, it doesn't ask
// the file system, which may be dead. procfs is the open directory /proc.
func mountOfPath(procfs int, path string) int {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1
	}
	defer unix.Close(fd)
	return mountOfFile(procfs, "self", strconv.Itoa(fd))
}

// mountOfFile is mountOfPath for a file that a process has open.
func mountOfFile(procfs int, pid, fd string) int {
	info, err := unix.Openat(procfs, pid+"/fdinfo/"+fd, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1
	}
	defer unix.Close(info)
	var head [128]byte
	n, _ := unix.Read(info, head[:])
	_, rest, _ := strings.Cut(string(head[:max(n, 0)]), "mnt_id:")
	id := -1
	fmt.Sscan(rest, &id)
	return id
}
