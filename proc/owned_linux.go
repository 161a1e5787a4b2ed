package proc

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// OutsideUser returns the number that stands for all users outside of this user namespace. A file
// with that owner surely comes from outside if no user inside has the number, and perhaps
// otherwise. Without a user namespace, both are false.
func OutsideUser() (uid uint32, surely, perhaps bool) {
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid")
	users, err := os.ReadFile("/proc/self/uid_map")
	if _, unknown := fmt.Sscan(string(text), &uid); err != nil || unknown != nil {
		return 0, false, false
	}
	return uid, !mapped(string(users), uid), !mapped(string(users), math.MaxUint32-1)
}

// mapped looks for a user in a table of lines "first, first outside, how many" (user_namespaces(7)).
func mapped(users string, uid uint32) bool {
	for line := range strings.Lines(users) {
		var first, there, n uint64
		if _, err := fmt.Sscan(line, &first, &there, &n); err != nil || uint64(uid) >= first && uint64(uid) < first+n {
			return true
		}
	}
	return false
}

// frozen reports whether nobody can write to a path because its mount is read-only, as that of a Kubernetes volume, whose folder has the mode
// 0777. A service manager's ProtectSystem= is no such mount: other processes don't have it.
func frozen(path string) bool {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil || s.Flags&unix.ST_RDONLY == 0 {
		return false
	}
	mine, err := os.Readlink("/proc/self/ns/mnt")
	if first, other := os.Readlink("/proc/1/ns/mnt"); err != nil || other != nil || mine != first {
		return false
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return false
	}
	mounts, err := mountinfo.GetMounts(nil)
	return err == nil && readOnlyEverywhere(mounts, real)
}

// readOnlyEverywhere reports whether no other mount shows the same place of the same disk for writing.
func readOnlyEverywhere(all []*mountinfo.Info, path string) bool {
	isReadOnly := func(m *mountinfo.Info) bool { return strings.HasPrefix(m.Options+",", "ro,") }
	on := &mountinfo.Info{}
	for _, m := range all { // of several at one place the last is on top
		if within(path, m.Mountpoint) && len(m.Mountpoint) >= len(on.Mountpoint) {
			on = m
		}
	}
	rest, err := filepath.Rel(on.Mountpoint, path)
	if err != nil || !isReadOnly(on) {
		return false
	}
	place := filepath.Join(on.Root, rest)
	return !slices.ContainsFunc(all, func(m *mountinfo.Info) bool {
		return m.Major == on.Major && m.Minor == on.Minor && !isReadOnly(m) && within(place, m.Root)
	})
}

func within(path, dir string) bool {
	return path == dir || strings.HasPrefix(path, strings.TrimSuffix(dir, "/")+"/")
}
