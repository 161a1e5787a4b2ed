package confine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/solevip/solevip/internal/host/durable"
)

// as is [User.Do] for a function with a result.
func as[T any](u User, operation func() (T, error)) (result T, err error) {
	err = u.Do(func() error {
		result, err = operation()
		return err
	})
	return result, err
}

// OpenFile opens a regular file. It doesn't wait for the other end of a pipe.
func (u User) OpenFile(path string, flag int) (*os.File, error) {
	return as(u, func() (*os.File, error) { return openRegular(path, flag) })
}

// Open opens a regular file for reading.
func (u User) Open(path string) (*os.File, error) { return u.OpenFile(path, os.O_RDONLY) }

// ReadFile reads a regular file.
func (u User) ReadFile(path string) ([]byte, error) { return readAll(u.Open(path)) }

// ReadDir lists a directory. That may be the one above the data, even if only root may list it.
func (u User) ReadDir(path string) ([]fs.DirEntry, error) {
	entries, err := as(u, func() ([]fs.DirEntry, error) { return os.ReadDir(path) })
	if errors.Is(err, fs.ErrPermission) {
		return u.In(path).ReadDir(path)
	}
	return entries, err
}

// WriteFile replaces a file durably by one that only the user reads.
func (u User) WriteFile(path string, text []byte) error {
	return u.Do(func() error { return durable.WriteFile(path, text) })
}

// WriteBesideTarget writes a short file for the user beside the real data directory, and returns
// its path. Where root may not write, the user overwrites a file that is there already.
func (u User) WriteBesideTarget(name string, text []byte) (path string, err error) {
	data, err1 := filepath.EvalSymlinks(u.data)
	uid, gid, err2 := u.IDs()
	if err := errors.Join(err1, err2); err != nil {
		return "", err
	}
	path = filepath.Join(filepath.Dir(data), name)
	err = u.In(filepath.Dir(data)).WriteFileWith(path, text, func(f *os.File) error { return f.Chown(uid, gid) })
	if err == nil {
		return path, nil
	}
	file, missing := u.OpenFile(path, os.O_WRONLY|noFollow)
	if missing != nil {
		return "", err
	}
	_, err = file.Write(text)
	return path, errors.Join(err, file.Truncate(int64(len(text))), file.Sync(), file.Close())
}

// Replace replaces a file that the server reads, and gives it the mode of another. A link stays
// one. With orRoot, root replaces a file that the user may not, if only root can change where the
// path leads. The caller must then know that the file is the server's.
func (u User) Replace(path string, text []byte, like string, orRoot bool) error {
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
			_ = f.Chown(ownerOf(info), groupOf(info)) // only root may give a file away
			return f.Chmod(info.Mode().Perm() | 0o400)
		})
	}
	err := u.Do(write)
	if orRoot && errors.Is(err, fs.ErrPermission) && IsRoots(path) && IsRoots(like) {
		return write()
	}
	return err
}

// Remove removes a file, or a link itself. One that isn't there is no error.
func (u User) Remove(path string) error {
	return unlessMissing(u.Do(func() error { return os.Remove(path) }))
}

// Mkdir creates a directory for the user. That may be beside the data, even if only root may write
// there.
func (u User) Mkdir(path string) error {
	err := u.Do(func() error { return os.Mkdir(path, 0o700) })
	if errors.Is(err, fs.ErrPermission) {
		return u.In(filepath.Dir(path)).MkdirForUser(path)
	}
	return err
}

// RemoveAll takes [User.Mkdir] back, with all that is in the directory.
func (u User) RemoveAll(path string) error {
	err := u.Do(func() error { return os.RemoveAll(path) })
	if errors.Is(err, fs.ErrPermission) {
		return u.In(filepath.Dir(path)).RemoveAll(path)
	}
	return err
}

// Dial connects to a unix socket that the user may write to. The other end still sees this
// process's own user, so the caller must check who listens before it sends anything.
func (u User) Dial(ctx context.Context, socket string) (net.Conn, error) {
	return as(u, func() (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", socket) })
}

// ReadIn reads a regular file below a directory. Unlike [os.Root.ReadFile], it doesn't wait for a
// pipe.
func ReadIn(dir *os.Root, name string) ([]byte, error) {
	return readAll(regular(dir.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)))
}

func openRegular(path string, flag int) (*os.File, error) {
	return regular(os.OpenFile(path, flag|syscall.O_NONBLOCK|noTerminal, 0o600))
}

func regular(file *os.File, err error) (*os.File, error) {
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%s is not a regular file", file.Name()), err, file.Close())
	}
	return file, nil
}

// largestFile is the size of the largest WAL segment. A sparse file must not use up the memory.
const largestFile = 1 << 30

func readAll(file *os.File, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > largestFile {
		return nil, &fs.PathError{Op: "read", Path: file.Name(), Err: syscall.EFBIG}
	}
	return io.ReadAll(io.LimitReader(file, largestFile))
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
