package confine

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/internal/host/durable"
)

// The administrator chooses the paths of option files and certificates, but may have given their
// directories to the server's user. Behind a link in such a directory, solevip has that user's
// rights.

// follow runs an operation on the end of a path, by a path that nobody can redirect.
func follow(path string, operation func(end string) error) error {
	r, err := walk(path)
	defer r.close()
	if err != nil {
		return err
	}
	if uid := cmp.Or(r.linker, r.mover); uid != 0 {
		return identityOf(uid, uid).do(func() error { return operation(path) })
	}
	return named(operation(pathOf(r.file)), pathOf(r.file), path)
}

// Controller returns a user other than root who decides what a file contains, or 0. A program that
// reads the file must run as that user, because such a file can include others.
func Controller(path string) int {
	r, err := walk(path)
	defer r.close()
	if uid := cmp.Or(r.linker, r.mover); uid != 0 {
		return uid
	}
	if err == nil && !isRoot(ownerOf(r.info)) {
		return ownerOf(r.info)
	}
	return r.holder
}

// ReadConfig reads a regular file.
func ReadConfig(path string) (text []byte, err error) {
	err = follow(path, func(end string) error {
		text, err = readAll(openRegular(end, os.O_RDONLY))
		return err
	})
	return text, err
}

// Dial connects to a unix socket whose server's user isn't known. It is only for a check that
// something listens.
func Dial(ctx context.Context, socket string) (conn net.Conn, err error) {
	err = follow(socket, func(end string) error {
		conn, err = new(net.Dialer).DialContext(ctx, "unix", end)
		return err
	})
	return conn, err
}

// WriteConfig replaces a file durably, and creates its directory if that is missing. The function
// prepare sets its mode and owner.
func WriteConfig(path string, text []byte, prepare func(*os.File) error) error {
	if err := makeDirs(filepath.Dir(path)); err != nil {
		return err
	}
	return atEntry(path, func(entry string) error { return durable.WriteFileWith(entry, text, prepare) })
}

// AppendConfig adds text to an existing file durably. The file keeps its mode, owner, label and links.
func AppendConfig(path string, text []byte) error {
	return follow(path, func(end string) error {
		file, err := openRegular(end, os.O_WRONLY|os.O_APPEND)
		if err != nil {
			return err
		}
		_, err = file.Write(text)
		return errors.Join(err, file.Sync(), file.Close())
	})
}

// RemoveConfig removes a file, or a link itself. One that isn't there is no error.
func RemoveConfig(path string) error { return unlessMissing(atEntry(path, os.Remove)) }

func atEntry(path string, operation func(entry string) error) error {
	return follow(filepath.Dir(path), func(dir string) error {
		return operation(dir + "/" + filepath.Base(path))
	})
}

func makeDirs(dir string) error {
	if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := makeDirs(filepath.Dir(dir)); err != nil {
		return err
	}
	return atEntry(dir, func(entry string) error { return os.Mkdir(entry, 0o755) })
}
