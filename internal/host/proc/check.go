package proc

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"os/user"
	"path/filepath"

	"github.com/solevip/solevip/internal/problem"
)

// Check refuses a program that can't be run, or that somebody else on the machine than root and the daemon's own user
// could have changed: hooks and fence scripts run with the daemon's rights.
func Check(path string) error { return CheckAs(path, User{}) }

// CheckAs is [Check] of a program that is run as another user, who may change it, too.
func CheckAs(path string, as User) error {
	if !filepath.IsAbs(path) {
		return problem.Mistake(fmt.Sprintf("program %q: not an absolute path", path), "use an absolute path, such as /etc/solevip/"+filepath.Base(path))
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return fmt.Errorf("program %s: %w", path, withoutPath(err))
	}
	info, err := os.Stat(real)
	if err != nil {
		return fmt.Errorf("program %s: %w", path, withoutPath(err))
	}
	switch mode := info.Mode(); {
	case !mode.IsRegular():
		return fmt.Errorf("program %s: not a regular file", path)
	case mode.Perm()&0o111 == 0:
		return problem.OfPath(problem.ProgramCannotRun, "program "+path+": not executable", real, "chmod", "+x")
	case mode.Perm()&0o002 != 0:
		if err := exposed(real, closeToOthers, "everybody may write to it (%s)", mode); err != nil {
			return fmt.Errorf("program %s: %w", path, err)
		}
	}
	if err := checkOwner(real, info, as); err != nil {
		return fmt.Errorf("program %s: %w", path, err)
	}
	// A link is as safe as the directories that it stands in and those that it leads to.
	for _, leaf := range []string{path, real} {
		if err := checkParents(leaf, as); err != nil {
			return fmt.Errorf("program %s: %w", path, err)
		}
	}
	return nil
}

// checkParents refuses directories in which others may rename; in one with the sticky bit only
// owners may.
func checkParents(path string, as User) error {
	for dir := range parents(path) {
		if err := checkParent(dir, as); err != nil {
			return err
		}
	}
	return nil
}

// parents are the directories above a path, the nearest first.
func parents(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for dir := filepath.Dir(path); yield(dir) && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		}
	}
}

func checkParent(dir string, as User) error {
	info, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("directory %s: %w", dir, withoutPath(err))
	}
	if info.Mode().Perm()&0o002 != 0 && info.Mode()&fs.ModeSticky == 0 {
		return exposed(dir, closeToOthers, "everybody may replace files in %s (%s)", dir, info.Mode())
	}
	return checkOwner(dir, info, as)
}

// checkOwner refuses what belongs to, or may be written by a group of, somebody else than root, the daemon, and the user as
// whom the program runs.
func checkOwner(path string, info fs.FileInfo, as User) error {
	uid, gid, known := ownerOf(info)
	write := info.Mode().Perm()&0o020 != 0 && info.Mode()&fs.ModeSticky == 0
	switch {
	case !known:
	case uid != 0 && int(uid) != os.Geteuid() && (!as.named || uid != as.uid):
		return checkForeignOwner(path, uid)
	case write && gid != 0 && (!as.named || gid != as.gid):
		return exposed(path, closeToGroup, "group %s may write to %s (%s)", groupName(gid), path, info.Mode())
	case write:
		return checkACL(path, as)
	}
	return nil
}

// checkForeignOwner refuses a path that belongs to another user, unless no process in this
// container can be that user.
func checkForeignOwner(path string, uid uint32) error {
	switch outside, surely, perhaps := OutsideUser(); {
	case uid == outside && surely:
		return nil
	case uid == outside && perhaps:
		return exposed(path, giveToRoot.Or("copy it into the container"),
			"%s belongs to user %s, or to one outside of this container, who could change what the daemon runs", path, userName(uid))
	}
	return exposed(path, giveToRoot, "%s belongs to user %s, who could change what the daemon runs", path, userName(uid))
}

var (
	closeToOthers = problem.Fix{Program: []string{"chmod", "o-w"}}
	closeToGroup  = problem.Fix{Program: []string{"chmod", "g-w"}}
	giveToRoot    = problem.Fix{Program: []string{"chown", "root"}}
)

// exposed says who could change a path, and the command that mends it; nil where nobody can.
func exposed(path string, fix problem.Fix, what string, args ...any) error {
	if frozen(path) {
		return nil
	}
	fix.Paths = []string{path}
	return &problem.Fixable{Code: problem.PathExposed, What: fmt.Sprintf(what, args...), Fix: fix}
}

func userName(uid uint32) string {
	if u, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		return u.Username
	}
	return fmt.Sprint(uid)
}

func groupName(gid uint32) string {
	if g, err := user.LookupGroupId(fmt.Sprint(gid)); err == nil {
		return g.Name
	}
	return fmt.Sprint(gid)
}

// withoutPath is the cause of a path error, whose path would say the same twice.
func withoutPath(err error) error {
	var p *fs.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}
