package proc

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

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
