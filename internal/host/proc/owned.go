package proc

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/problem"
)

// CheckFile refuses a file that somebody else than root and the daemon's user could have changed, by the rule of [Check]: what a daemon reads
// decides what it runs, and whom it believes. Where the file lies is [CheckWay]'s. What is no regular file, such as a pipe, is let through.
func CheckFile(path string, daemon User) error {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil // whoever reads it says so
	}
	real, err := filepath.EvalSymlinks(path)
	if err == nil {
		real, err = filepath.Abs(real)
	}
	if err != nil { // it is open, and has no name any more
		return nil
	}
	if info.Mode().Perm()&0o002 != 0 {
		return exposed(real, closeToOthers, "everybody may write to it (%s)", info.Mode())
	}
	return checkOwner(real, info, daemon)
}

// CheckWay refuses directories above a file, or above what a link at its place leads to, where others could put another one in its place.
func CheckWay(path string, daemon User) error { return cmp.Or(Way(path, daemon)...) }

// Way is all that [CheckWay] refuses, the nearest directory first.
func Way(path string, daemon User) (all []error) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() && !info.IsDir() {
		return nil
	}
	if path, err = filepath.Abs(path); err != nil {
		return []error{err}
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil
	}
	seen := map[string]bool{}
	for _, leaf := range []string{path, real} {
		for dir := range parents(leaf) {
			at, err := filepath.EvalSymlinks(dir)
			if err == nil && !seen[at] {
				seen[at], err = true, checkParent(at, daemon)
			}
			if err != nil {
				all = append(all, err)
			}
		}
	}
	return all
}

// CheckDir refuses a directory of the daemon's own in which others could replace files. One that isn't there will be made.
func CheckDir(path string, daemon User) error {
	info, err := os.Stat(path)
	if err != nil {
		return nil
	}
	if info.Mode().Perm()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0 {
		return exposed(path, closeToOthers, "everybody may replace files in it (%s)", info.Mode())
	}
	return checkOwner(path, info, daemon)
}

// CloseDir keeps others from adding files to a directory of the daemon's own that is like /tmp, as a new tmpfs is. It refuses one to which they
// have added some: the daemon would believe them to be its own.
func CloseDir(path string) error {
	dir, err := os.Stat(path)
	if err != nil || dir.Mode().Perm()&0o002 == 0 || dir.Mode()&fs.ModeSticky == 0 {
		return nil
	}
	if err := os.Chmod(path, dir.Mode().Perm()&^0o022); err != nil {
		return problem.Remedied(fmt.Errorf("everybody may add files to it: %w", withoutPath(err)), problem.PathExposed, "run "+problem.Command("chmod", "o-w", path))
	}
	all, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range all {
		if info, err := entry.Info(); err == nil {
			if uid, _, known := ownerOf(info); known && uid != 0 && int(uid) != os.Geteuid() {
				at := filepath.Join(path, entry.Name())
				err := problem.Problem{
					Code: problem.PathExposed, What: fmt.Sprintf("%s belongs to user %s, and everybody may add files here", at, userName(uid)),
					Remedy: "check its content, and run " + problem.Command("rm", "-r", at), // no Command: it deletes without asking
				}
				return errors.Join(err, os.Chmod(path, dir.Mode())) // the next start must see this as well
			}
		}
	}
	return nil
}

// Me is this process's user.
func Me() User { return alone(uint32(os.Geteuid()), uint32(os.Getegid())) }

// OwnerOf is the user whose a file is; this process's where that isn't known. A daemon makes its run directory, or is given it.
func OwnerOf(path string) User {
	info, err := os.Stat(path)
	if err != nil {
		return Me()
	}
	uid, gid, known := ownerOf(info)
	if !known {
		return Me()
	}
	return alone(uid, gid)
}

// alone is a user with a group in which nobody else is: the one of its own name.
func alone(uid, gid uint32) User {
	u := User{named: true, uid: uid}
	if userName(uid) == groupName(gid) {
		u.gid = gid
	}
	return u
}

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
