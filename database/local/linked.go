package local

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/durable"
)

// mounted reports whether Linked is a mount point.
func (e Exchange) mounted() bool {
	return e.Linked != "" && isMountPoint(filepath.Join(e.Data, e.Linked))
}

// behindLink is the exchange of the folder to which Linked leads, if that is mounted or outside the
// data. During an exchange a link is in one of four places.
func (e Exchange) behindLink() (Exchange, bool) {
	if e.mounted() {
		return Exchange{Data: filepath.Join(e.Data, e.Linked)}, true
	}
	data, err := filepath.EvalSymlinks(e.Data)
	if e.Linked == "" || err != nil {
		return Exchange{}, false
	}
	for _, dir := range []string{e.Data, e.leaving(), e.old(), e.Fresh()} {
		target, err := os.Readlink(filepath.Join(dir, e.Linked))
		if err != nil {
			continue
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(data, target)
		}
		info, err := os.Stat(target)
		return Exchange{Data: target}, err == nil && info.IsDir() && e.outside(target)
	}
	return Exchange{}, false
}

// outside reports whether a path leads out of the data directory, or nowhere.
func (e Exchange) outside(path string) bool {
	data, err1 := filepath.EvalSymlinks(e.Data)
	place, err2 := filepath.EvalSymlinks(path)
	within, err3 := filepath.Rel(data, place)
	return errors.Join(err1, err2, err3) != nil || !filepath.IsLocal(within)
}

// keepLink moves the new data's folder Linked to the other disk, and puts the link, if any, in its place.
func (e Exchange) keepLink() error {
	there, linked := e.behindLink()
	if !linked {
		return nil
	}
	// All in that folder will be deleted by root, and the server's user decides where the link leads.
	owner, _, err1 := Owner(e.Data)
	other, _, err2 := Owner(there.Data)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if owner != other || !there.outside(e.Data) {
		return fmt.Errorf("%s leads to %s, which must be a folder for it alone, with the same owner as the data", e.Linked, there.Data)
	}
	folder := filepath.Join(e.Fresh(), e.Linked)
	if err := os.RemoveAll(there.Fresh()); err != nil {
		return err
	}
	if err := copyTree(folder, there.Fresh()); err != nil {
		return fmt.Errorf("move %s to %s: %w", e.Linked, there.Data, err)
	}
	if err := errors.Join(ChownLike(there.Fresh(), e.Data), os.RemoveAll(folder)); err != nil {
		return err
	}
	if e.mounted() {
		return durable.SyncDir(e.Fresh())
	}
	target, err := os.Readlink(filepath.Join(e.Data, e.Linked))
	if err != nil {
		return err
	}
	return errors.Join(os.Symlink(target, folder), durable.SyncDir(e.Fresh()))
}

// copyTree copies folders, files and links, and has the disk keep them.
func copyTree(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	for _, entry := range entries {
		copyOne := copyFile
		switch entry.Type() {
		case fs.ModeDir:
			copyOne = copyTree
		case fs.ModeSymlink:
			copyOne = copyLink
		case fs.ModeSocket, fs.ModeNamedPipe:
			continue
		}
		if err := copyOne(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return err
		}
	}
	return durable.SyncDir(to)
}

func copyLink(from, to string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
