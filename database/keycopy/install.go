package keycopy

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/solevip/solevip/database/internal/confine"
)

type file struct {
	name string
	text []byte
	mode fs.FileMode
}

// fileSet is files in one directory that work only together, as a certificate and its key do.
type fileSet struct {
	dir   string
	files []file
	// needsRoot says that solevip has chosen the directory, and that only root can change it.
	needsRoot bool
}

// A server may not start with a new certificate and an old key, and a rename replaces only one file.
// So each file first becomes a link that leads through currentLink to its old content. One rename of
// currentLink then changes all of them, and finally the new files take the place of the links.
const (
	// workDir ends like a certificate, so that a rebuild keeps it with the links that lead into it.
	workDir     = ".solevip-exchange.pem"
	currentLink = workDir + "/current"
	spareLink   = workDir + "/link"
)

// install replaces the files for the user of a data directory.
func (s fileSet) install(data string) error {
	uid, gid, err := confine.To(data).IDs()
	switch {
	case err != nil:
		return err
	case s.needsRoot && uid != os.Geteuid():
		return s.exchange(gid)
	}
	return confine.To(data).Do(func() error { return s.exchange(noGroup) })
}

// exchange has the rights of its caller.
func (s fileSet) exchange(group int) error {
	root, err := os.OpenRoot(s.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	lock, err := root.Open(".")
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("another copy is changing %s: %w", s.dir, err)
	}
	d := directory{root, group}
	if err := d.resolveLinks(); err != nil { // of a copy that was interrupted
		return err
	}
	steps, err := d.planExchange(s.files)
	for i := 0; err == nil && i < len(steps); i++ {
		err = steps[i]()
	}
	return errors.Join(err, d.resolveLinks())
}

type directory struct {
	*os.Root
	group int // by which the server reads root's files
}

const noGroup = -1

// share gives a new file or directory its mode, whatever the umask is. The server's group may read
// whatever root writes.
func (d directory) share(f *os.File, mode fs.FileMode) error {
	if d.group == noGroup {
		return f.Chmod(mode)
	}
	return errors.Join(f.Chown(-1, d.group), f.Chmod(mode|mode&0o500>>3))
}

// mkdir creates a directory durably.
func (d directory) mkdir(name string) error {
	if err := d.Mkdir(name, 0o700); err != nil {
		return err
	}
	f, err := d.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(d.share(f, 0o700), f.Close(), d.sync(filepath.Dir(name)))
}

// planExchange lists the durable steps of an exchange. After each of them, the names lead either to
// all the old files or to all the new ones.
func (d directory) planExchange(files []file) (steps []func() error, err error) {
	var old, changed []file
	tag := sha256.New()
	for _, f := range files {
		text, err := confine.ReadIn(d.Root, f.name)
		switch {
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return nil, err
		case bytes.Equal(text, f.text):
			continue
		case text != nil:
			old = append(old, file{f.name, text, f.mode})
			tag.Write(text)
		}
		changed = append(changed, f)
	}
	if len(changed) == 0 {
		return nil, nil
	}
	steps = append(steps,
		func() error { return cmp.Or(d.mkdir(workDir), d.mkdir(workDir+"/old"), d.mkdir(workDir+"/new")) },
		func() error { return d.write(workDir+"/old", "", old) },
		func() error { return d.write(workDir+"/new", "", changed) },
		func() error { return d.write(".", fmt.Sprintf("solevip-old-%.4x-", tag.Sum(nil)), old) },
		func() error { return d.link("old", currentLink) })
	for _, f := range changed {
		steps = append(steps, func() error { return d.link(currentLink+"/"+f.name, f.name) })
	}
	return append(steps, func() error { return d.link("new", currentLink) }), nil
}

// write creates files whose names begin with a prefix.
func (d directory) write(dir, prefix string, files []file) error {
	const next = workDir + "/file"
	for _, f := range files {
		out, err := d.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = out.Write(f.text)
		if err := errors.Join(err, d.share(out, f.mode), out.Sync(), out.Close()); err != nil {
			return err
		}
		if err := d.Rename(next, filepath.Join(dir, prefix+f.name)); err != nil {
			return err
		}
	}
	return d.sync(dir)
}

// link makes a name a link in one step.
func (d directory) link(target, name string) error {
	if err := d.Symlink(target, spareLink); err != nil {
		return err
	}
	if err := d.Rename(spareLink, name); err != nil {
		return err
	}
	return d.sync(filepath.Dir(name))
}

// resolveLinks replaces the links of an exchange by the files that they lead to.
func (d directory) resolveLinks() error {
	if _, err := d.Lstat(workDir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	entries, err := fs.ReadDir(d.FS(), ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		name := entry.Name()
		if target, _ := d.Readlink(name); target != currentLink+"/"+name {
			continue
		}
		err := d.Rename(currentLink+"/"+name, name)
		if errors.Is(err, fs.ErrNotExist) { // there was no old file
			err = d.Remove(name)
		}
		if err != nil {
			return err
		}
	}
	if err := d.sync("."); err != nil {
		return err
	}
	return d.RemoveAll(workDir)
}

func (d directory) sync(dir string) error {
	f, err := d.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0) // a pipe would block
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
