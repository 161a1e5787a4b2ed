package perm

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/config"
)

// ArbiterUser is the name of the user, and of its group, that solevip-arbiter.service runs as.
const ArbiterUser = "solevip-arbiter"

// Arbiter is that user. Only root can call its methods.
type Arbiter struct{ uid, gid int }

// LookupArbiter finds [ArbiterUser] on this machine.
func LookupArbiter() (Arbiter, error) {
	u, errUser := user.Lookup(ArbiterUser)
	g, errGroup := user.LookupGroup(ArbiterUser)
	if err := cmp.Or(errUser, errGroup); err != nil {
		return Arbiter{}, err
	}
	uid, errUser := strconv.Atoi(u.Uid)
	gid, errGroup := strconv.Atoi(g.Gid)
	return Arbiter{uid, gid}, cmp.Or(errUser, errGroup)
}

// ArbiterOwning reports whether a run directory belongs to [ArbiterUser].
func ArbiterOwning(runDir string) (Arbiter, bool) {
	a, errUser := LookupArbiter()
	info, err := os.Stat(runDir)
	if errUser != nil || err != nil {
		return a, false
	}
	uid, _ := owners(info)
	return a, uid == a.uid
}

func owners(info fs.FileInfo) (uid, gid int) {
	s := info.Sys().(*syscall.Stat_t)
	return int(s.Uid), int(s.Gid)
}

// ShareFiles lets the user read a configuration file. If that makes the node an arbiter, it also
// shares the secrets, certificates and scripts that the node uses. It changes nothing outside of
// dir. It returns the node's role, or "" for a file with a mistake. The daemon reports all
// mistakes, including the files that it still can't read.
func (a Arbiter) ShareFiles(dir, file, nodeFlag string) (config.Role, error) {
	role, used := filesOfArbiter(file, nodeFlag)
	for _, path := range append(used, file) {
		if err := a.share(dir, path); err != nil {
			return role, fmt.Errorf("access of user %s to %s: %w", ArbiterUser, path, err)
		}
	}
	return role, nil
}

// filesOfArbiter returns a node's role, and for an arbiter the files and programs that it uses.
func filesOfArbiter(file, nodeFlag string) (role config.Role, used []string) {
	text, errFile := config.Read(file)
	node, errNode := app.NodeIn(nodeFlag, text)
	conf, errText := config.Parse(file, text, config.Options{Node: node})
	if errors.Join(errFile, errNode, errText) != nil {
		return "", nil
	}
	if self, _ := conf.Node(node); self.Role != config.Arbiter {
		return self.Role, nil
	}
	collect := func(path string) error {
		used = append(used, path)
		return nil
	}
	_, _ = config.Parse(file, text, config.Options{Node: node, Files: config.WarnFiles, Machine: config.Machine{
		File:    collect,
		Program: func(path, _ string) error { return collect(path) },
	}})
	return config.Arbiter, used
}

// share opens a file below dir, and the directories that lead to it, to the user's group. Of a
// link it opens the target, if that is below dir too.
func (a Arbiter) share(dir, path string) error {
	realDir, errDir := filepath.EvalSymlinks(dir)
	target, errPath := filepath.EvalSymlinks(path)
	parent, errParent := filepath.EvalSymlinks(filepath.Dir(path))
	if errors.Join(errDir, errPath, errParent) != nil {
		return nil // the daemon reports a missing file
	}
	root, err := os.OpenRoot(realDir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, at := range []string{target, parent} {
		for ; at == realDir || Below(at, realDir); at = filepath.Dir(at) {
			if err := a.openToGroup(root, "."+at[len(realDir):]); err != nil {
				return err
			}
		}
	}
	return nil
}

// openToGroup lets the user's group read, and execute if the owner may. It leaves alone what the
// operator has opened to all, or given to another user or group.
func (a Arbiter) openToGroup(root *os.Root, name string) error {
	info, err := root.Stat(name)
	if err != nil {
		return err
	}
	uid, gid := owners(info)
	is := info.Mode().Perm()
	needs := is & 0o500 >> 3
	want := is&^0o070 | needs
	switch {
	case uid != 0, gid != 0 && gid != a.gid:
		return nil
	case is<<3&needs == needs, gid == a.gid && is == want:
		return nil
	}
	// The mode comes first, so that the group never gets a right to write that root's group had.
	if err := root.Chmod(name, want); err != nil {
		return err
	}
	return root.Chown(name, -1, a.gid)
}

// Give makes a directory and all that is in it the user's. It follows no link in it. All users may
// enter it, as the readers of the status must.
func (a Arbiter) Give(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, a.uid, a.gid)
	})
	if err := cmp.Or(err, root.Chmod(".", 0o755)); err != nil {
		return fmt.Errorf("ownership of %s: %w", dir, err)
	}
	return nil
}
