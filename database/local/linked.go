package local

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// mounted reports whether Linked is a mount point.
func (e Exchange) mounted() bool {
	return e.Linked != "" && isMountPoint(filepath.Join(e.Data, e.Linked))
}

// behindLink is the exchange of the folder to which Linked leads, if that is mounted or outside the
// data. During an exchange a link is in one of four places.
func (e Exchange) behindLink() (Exchange, bool) {
	if e.mounted() {
		return e.other(filepath.Join(e.Data, e.Linked)), true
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
		return e.other(target), err == nil && info.IsDir() && e.outside(target)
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

// other is the exchange in a directory on another disk.
func (e Exchange) other(dir string) Exchange {
	return Exchange{Data: dir, main: cmp.Or(e.main, e.Data)}
}

// isOwn reports whether such a directory has the data's owner, and doesn't hold the data themselves.
// Root deletes there, and the server's user decides where a link leads.
func (e Exchange) isOwn() bool {
	info, err := os.Stat(e.Data)
	return err == nil && e.user().Owns(info) && e.tree().Check() == nil && (e.only != "" || e.outside(e.main))
}

// keepLink moves the new data's folder Linked to the other disk, and puts the link, if any, in its place.
func (e Exchange) keepLink() error {
	folder := filepath.Join(e.Fresh(), e.Linked)
	if _, err := os.Readlink(folder); err == nil {
		return fmt.Errorf("%s of the new data is a link, and must be a directory", e.Linked)
	}
	there, linked := e.behindLink()
	if !linked {
		return nil
	}
	if !there.isOwn() {
		return fmt.Errorf("%s links to %s, which must be a dedicated directory with the same owner as the data directory", e.Linked, there.Data)
	}
	if err := there.removeAll(there.Fresh()); err != nil {
		return err
	}
	if err := e.tree().Copy(folder, there.tree(), there.Fresh()); err != nil {
		return fmt.Errorf("move %s to %s: %w", e.Linked, there.Data, err)
	}
	if e.mounted() {
		return e.removeAll(folder)
	}
	target, err := os.Readlink(filepath.Join(e.Data, e.Linked))
	if err != nil {
		return err
	}
	return e.link(folder, target)
}
