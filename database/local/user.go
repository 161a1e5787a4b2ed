package local

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/solevip/solevip/durable"
)

// User is the owner of a data directory, who can put a link in the place of any file there. So root
// reads and writes those files with that user's rights: a link works, and reaches nothing more than
// the server does.
type User struct{ dir string }

// OwnerOf is the user who owns a directory at the time of each call.
func OwnerOf(dir string) User { return User{dir} }

// Do runs a function whose file operations have the user's rights. Goroutines and programs that it
// starts don't have them.
func (u User) Do(operations func() error) error {
	uid, gid, err := Owner(u.dir)
	if err != nil {
		return err
	}
	if os.Geteuid() != 0 || uid == 0 {
		return operations()
	}
	return actAs(uid, gid, operations)
}

// OpenFile opens a regular file. It doesn't wait for the other end of a pipe.
func (u User) OpenFile(path string, flag int) (file *os.File, err error) {
	err = u.Do(func() error {
		file, err = openRegular(path, flag)
		return err
	})
	return file, err
}

// Open opens a regular file for reading.
func (u User) Open(path string) (*os.File, error) { return u.OpenFile(path, os.O_RDONLY) }

// ReadFile reads a regular file.
func (u User) ReadFile(path string) ([]byte, error) { return readAll(u.Open(path)) }

// WriteFile replaces a file durably by one that only the user reads.
func (u User) WriteFile(path string, text []byte) error {
	return u.Do(func() error { return durable.WriteFile(path, text) })
}

// Replace replaces a file that the server reads, and gives it the mode of another. A link stays one.
// In a folder that the user may not change, root writes, unless the user could choose that folder.
func (u User) Replace(path string, text []byte, like string) error {
	write := func() error {
		info, err := os.Stat(like)
		if err != nil {
			return err
		}
		target := path
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			target = resolved
		}
		return durable.WriteFileWith(target, text, func(f *os.File) error {
			_ = f.Chown(ownerIn(info)) // only root may give a file away
			return f.Chmod(info.Mode().Perm() | 0o400)
		})
	}
	err := u.Do(write)
	if errors.Is(err, fs.ErrPermission) && isRoots(path) {
		return write()
	}
	return err
}

// isRoots reports whether only root can change where a path leads.
func isRoots(path string) bool {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		resolved = path
	}
	for _, at := range []string{path, resolved} {
		for dir := filepath.Dir(at); dir != at; at, dir = dir, filepath.Dir(dir) {
			info, err := os.Stat(dir)
			uid, _, _ := Owner(dir)
			if err != nil || uid != 0 || info.Mode()&0o022 != 0 && info.Mode()&fs.ModeSticky == 0 {
				return false
			}
		}
	}
	return true
}

// Remove removes a file, or a link itself. One that isn't there is no error.
func (u User) Remove(path string) error {
	if err := u.Do(func() error { return os.Remove(path) }); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ReadNote reads a file of solevip's own, which may belong to root, from a directory of the server's.
// It refuses a link.
func ReadNote(path string) ([]byte, error) { return readAll(openRegular(path, os.O_RDONLY|noFollow)) }

func openRegular(path string, flag int) (*os.File, error) {
	file, err := os.OpenFile(path, flag|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%s is not a regular file", path), err, file.Close())
	}
	return file, nil
}

func readAll(file *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}
