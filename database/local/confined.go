package local

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/solevip/solevip/proc"
)

// The server's user can put a link in the place of anything in its directories, at any moment. So an
// exchange works through an os.Root, from which no link leads out.

// open opens the exchange's directory. A link led to another disk's, so that must be the user's own.
func (e Exchange) open() (*os.Root, error) {
	root, err := os.OpenRoot(e.Data)
	if err != nil || e.main == "" {
		return root, err
	}
	owner, _, err1 := Owner(e.main)
	info, err2 := root.Stat(".")
	if err = errors.Join(err1, err2); err == nil {
		if user, _ := ownerIn(info); user == owner {
			return root, nil
		}
		err = fmt.Errorf("%s has a different owner than %s", e.Data, e.main)
	}
	return nil, errors.Join(err, root.Close())
}

// at runs an operation on a path below the directory.
func (e Exchange) at(path string, do func(root *os.Root, name string) error) error {
	root, err := e.open()
	if err != nil {
		return err
	}
	defer root.Close()
	if err := do(root, e.rel(path)); err != nil {
		return fmt.Errorf("in %s: %w", e.Data, err)
	}
	return nil
}

// within runs an operation in a folder below the directory.
func (e Exchange) within(folder string, do func(*os.Root) error) error {
	return e.at(folder, func(root *os.Root, name string) error {
		below, err := root.OpenRoot(name)
		if err != nil {
			return err
		}
		defer below.Close()
		return do(below)
	})
}

// InFresh runs an operation among the new data. No link leads out of them.
func (e Exchange) InFresh(do func(*os.Root) error) error { return e.within(e.Fresh(), do) }

// rel is a path as the directory's os.Root takes it. That refuses one that isn't below it.
func (e Exchange) rel(path string) string {
	if name, err := filepath.Rel(e.Data, path); err == nil {
		return name
	}
	return path
}

// mkdir makes a folder for the directory's owner.
func (e Exchange) mkdir(path string) error {
	return e.at(path, func(root *os.Root, name string) error {
		if err := root.MkdirAll(name, 0o700); err != nil {
			return err
		}
		for ; name != "."; name = filepath.Dir(name) {
			if err := giveAway(root, name, root); err != nil {
				return err
			}
		}
		return nil
	})
}

func (e Exchange) removeAll(path string) error { return e.at(path, (*os.Root).RemoveAll) }
func (e Exchange) sync(path string) error      { return e.at(path, syncIn) }

func (e Exchange) rename(from, to string) error {
	return e.at(from, func(root *os.Root, name string) error { return root.Rename(name, e.rel(to)) })
}

// link puts a link in the place of whatever is at a path.
func (e Exchange) link(path, target string) error {
	return e.at(path, func(root *os.Root, name string) error {
		if err := errors.Join(root.RemoveAll(name), root.Symlink(target, name)); err != nil {
			return err
		}
		return errors.Join(giveAway(root, name, root), syncIn(root, filepath.Dir(name)))
	})
}

func (e Exchange) list(path string) (entries []fs.DirEntry, err error) {
	err = e.at(path, func(root *os.Root, name string) (err error) {
		entries, err = fs.ReadDir(root.FS(), name)
		return err
	})
	return entries, err
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// openIn opens a file or a folder. It doesn't wait for the other end of a pipe.
func openIn(root *os.Root, name string) (*os.File, error) {
	return root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

func syncIn(root *os.Root, name string) error {
	file, err := openIn(root, name)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// giveAway gives an entry to the owner of a directory.
func giveAway(root *os.Root, name string, like *os.Root) error {
	info, err := like.Stat(".")
	if err != nil {
		return err
	}
	user, group := ownerIn(info)
	return root.Lchown(name, user, group)
}

// secure gives a folder with all in it to the directory's owner, and has the disk keep it.
func (e Exchange) secure(folder string) error {
	return e.at(folder, func(root *os.Root, top string) error {
		return fs.WalkDir(root.FS(), top, func(name string, entry fs.DirEntry, err error) error {
			if err == nil {
				err = giveAway(root, name, root)
			}
			if err == nil && (entry.IsDir() || entry.Type().IsRegular()) {
				err = syncIn(root, name)
			}
			return err
		})
	})
}

// copyEntry copies a file, a link or a whole folder with its owners and modes, and has the disk keep it.
func copyEntry(from *os.Root, name string, to *os.Root, as string) error {
	info, err := from.Lstat(name)
	if err != nil {
		return err
	}
	switch info.Mode().Type() {
	case 0:
		return copyFile(from, name, to, as)
	case fs.ModeDir:
		err = copyFolder(from, name, to, as)
	case fs.ModeSymlink:
		var target string
		if target, err = from.Readlink(name); err == nil {
			err = to.Symlink(target, as)
		}
	default: // a socket or a pipe
		return nil
	}
	if err != nil {
		return err
	}
	user, group := ownerIn(info)
	return to.Lchown(as, user, group)
}

func copyFolder(from *os.Root, name string, to *os.Root, as string) error {
	entries, err := fs.ReadDir(from.FS(), name)
	if err != nil {
		return err
	}
	if err := to.Mkdir(as, 0o700); err != nil {
		return err
	}
	for _, entry := range entries {
		if err := copyEntry(from, filepath.Join(name, entry.Name()), to, filepath.Join(as, entry.Name())); err != nil {
			return err
		}
	}
	return syncIn(to, as)
}

// copyFile takes the owner from the file that it has opened, so nobody gets to read more than before.
func copyFile(from *os.Root, name string, to *os.Root, as string) error {
	in, err := openIn(from, name)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return cmp.Or(err, fmt.Errorf("%s is not a regular file", name))
	}
	out, err := to.OpenFile(as, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Chown(ownerIn(info)), out.Chmod(info.Mode().Perm()), out.Sync(), out.Close())
}

// parentOf is the directory that has a path, for work on that entry.
func parentOf(path string) Exchange { return Exchange{Data: filepath.Dir(filepath.Clean(path))} }

// moveTo renames an entry of the directory into another folder.
func (e Exchange) moveTo(path string, to *os.Root, as string) error {
	return e.at(path, func(from *os.Root, name string) error {
		old, err := openIn(from, filepath.Dir(name))
		if err != nil {
			return err
		}
		defer old.Close()
		next, err := to.Open(".")
		if err != nil {
			return err
		}
		defer next.Close()
		if err := renameAt(old, filepath.Base(name), next, as); err != nil {
			return err
		}
		return errors.Join(next.Sync(), old.Sync())
	})
}

// Runner is as whom programs work on the data: their owner.
func (e Exchange) Runner() (proc.User, error) {
	owner, _, err := Owner(e.Data)
	if err != nil || owner == os.Geteuid() {
		return proc.User{}, err
	}
	return proc.LookUpUser(userName(owner))
}
