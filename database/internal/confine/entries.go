package confine

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/solevip/solevip/internal/host/durable"
)

// ReadNote reads a file of solevip's own, which may belong to root, from a data directory.
func ReadNote(path string) ([]byte, error) { return To(filepath.Dir(path)).Inside().ReadFile(path) }

// WriteNote replaces such a file durably.
func WriteNote(path string, text []byte) error {
	return To(filepath.Dir(path)).Inside().WriteFile(path, text)
}

// RemoveNote removes such a file durably. One that isn't there is no error.
func RemoveNote(path string) error {
	return unlessMissing(To(filepath.Dir(path)).Inside().entry(path, func(f folder, at string) error {
		if err := os.Remove(at); err != nil {
			return err
		}
		return f.sync()
	}))
}

// Check fails unless the tree can be used.
func (t Tree) Check() error { return t.within(t.top, func(folder) error { return nil }) }

// Open opens a regular file for reading.
func (t Tree) Open(path string) (file *os.File, err error) {
	err = t.entry(path, func(_ folder, at string) error {
		if file, err = openRegular(at, os.O_RDONLY|noFollow); errors.Is(err, syscall.ELOOP) {
			return errLink(path)
		}
		return err
	})
	return withName(file, path), err
}

// ReadFile reads a regular file.
func (t Tree) ReadFile(path string) ([]byte, error) { return readAll(t.Open(path)) }

// ReadDir lists a directory.
func (t Tree) ReadDir(dir string) (entries []fs.DirEntry, err error) {
	err = t.within(dir, func(f folder) error {
		entries, err = os.ReadDir(pathOf(f.file))
		for i, entry := range entries {
			entries[i] = listed{entry, filepath.Join(dir, entry.Name())}
		}
		return err
	})
	return entries, err
}

// listed is an entry that outlives the handle of its directory.
type listed struct {
	fs.DirEntry
	path string
}

func (l listed) Info() (fs.FileInfo, error) { return os.Lstat(l.path) }

// Create creates a file that only root reads. It fails if the entry exists.
func (t Tree) Create(path string) (file *os.File, err error) {
	err = t.entry(path, func(_ folder, at string) error {
		file, err = os.OpenFile(at, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		return err
	})
	return withName(file, path), err
}

// WriteFile replaces a file durably by one that only root reads.
func (t Tree) WriteFile(path string, text []byte) error {
	return t.WriteFileWith(path, text, func(*os.File) error { return nil })
}

// WriteFileWith is [durable.WriteFileWith] in the tree.
func (t Tree) WriteFileWith(path string, text []byte, prepare func(*os.File) error) error {
	return t.entry(path, func(_ folder, at string) error { return durable.WriteFileWith(at, text, prepare) })
}

// Mkdir creates a directory that only root enters.
func (t Tree) Mkdir(path string) error {
	return t.entry(path, func(_ folder, at string) error { return os.Mkdir(at, 0o700) })
}

// MkdirForUser creates a directory that belongs to the user.
func (t Tree) MkdirForUser(path string) error {
	return t.createForUser(path, func(at string) error { return os.Mkdir(at, 0o700) })
}

// Symlink creates a link that belongs to the user.
func (t Tree) Symlink(target, path string) error {
	return t.createForUser(path, func(at string) error { return os.Symlink(target, at) })
}

// createForUser lets root create an entry and give it away only where the user can't exchange it in
// between.
func (t Tree) createForUser(path string, create func(at string) error) error {
	return t.entry(path, func(f folder, at string) error {
		err := f.id.do(func() error { return create(at) })
		if !errors.Is(err, fs.ErrPermission) || f.users || !f.id.confined() {
			return err
		}
		if err := create(at); err != nil {
			return err
		}
		return os.Lchown(at, f.id.uid, f.id.gid)
	})
}

// Remove removes a file, a link or an empty directory.
func (t Tree) Remove(path string) error {
	return t.entry(path, func(_ folder, at string) error { return os.Remove(at) })
}

// RemoveAll removes an entry with all in it. One that isn't there is no error.
func (t Tree) RemoveAll(path string) error {
	return unlessMissing(t.entry(path, func(_ folder, at string) error { return os.RemoveAll(at) }))
}

// Rename renames an entry within the tree.
func (t Tree) Rename(from, to string) error { return t.pair(from, t, to, os.Rename) }

// Link gives a file a second name within the tree.
func (t Tree) Link(from, to string) error { return t.pair(from, t, to, os.Link) }

// Move renames an entry into another tree, durably.
func (t Tree) Move(from string, into Tree, to string) error {
	if err := t.pair(from, into, to, os.Rename); err != nil {
		return err
	}
	return errors.Join(into.Sync(filepath.Dir(to)), t.Sync(filepath.Dir(from)))
}

// oldDataSuffix matches what the name of old data adds to that of their directory.
var oldDataSuffix = regexp.MustCompile(`^-extra-\d{8}-\d{6}b*(-auto)?$`)

// MoveBeside renames a folder of old data out of the top, to the top's own path with a suffix. The
// directory above may be anybody's: it has a directory of the user's already, and only gets a second
// one, whose name the user can't choose. Nothing there is read, replaced or removed.
func (t Tree) MoveBeside(from, suffix string) error {
	if !oldDataSuffix.MatchString(suffix) || filepath.Dir(from) != t.top {
		return refusal("%s is not a folder of old data", from)
	}
	return t.entry(from, func(f folder, at string) error {
		above, _, err := handle(f.at(".."))
		if err != nil {
			return err
		}
		defer above.Close()
		self := pathOf(above) + "/" + filepath.Base(t.top)
		entry, err1 := os.Lstat(self)
		top, err2 := f.file.Stat()
		if err1 != nil || err2 != nil || !f.users || !os.SameFile(entry, top) {
			return refusal("%s is a link, or not the server's directory", t.top)
		}
		// With the slash, the kernel renames nothing but a directory.
		if err := os.Rename(at+"/", self+suffix); err != nil {
			return named(err, pathOf(above), filepath.Dir(t.top))
		}
		return errors.Join(durable.SyncDir(pathOf(above)), f.sync())
	})
}

func (t Tree) pair(from string, into Tree, to string, operation func(from, to string) error) error {
	return t.entry(from, func(_ folder, from string) error {
		return into.entry(to, func(_ folder, to string) error { return operation(from, to) })
	})
}

// Sync makes the names in a directory durable.
func (t Tree) Sync(dir string) error { return t.within(dir, folder.sync) }

func (f folder) sync() error { return durable.SyncDir(pathOf(f.file)) }

// GiveAll gives a directory with all in it to the user. It is only for what the administrator's own
// program has put there: the user could add any file of root's that lies in one of its directories.
func (t Tree) GiveAll(dir string) error {
	return t.each(dir, func(id identity, file *os.File, info fs.FileInfo) error {
		if ownerOf(info) == id.uid {
			return nil
		}
		return giveAway(file, id)
	})
}

// GiveEmpty gives a directory to the user, unless it has entries.
func (t Tree) GiveEmpty(dir string) error {
	return t.within(dir, func(f folder) error {
		if entries, err := os.ReadDir(pathOf(f.file)); err != nil || len(entries) > 0 || dir == t.top {
			return err
		}
		return giveAway(f.file, f.id)
	})
}

// each calls a function with the handle of an entry, and of all below it.
func (t Tree) each(path string, visit func(identity, *os.File, fs.FileInfo) error) error {
	var below func(id identity, at string) error
	below = func(id identity, at string) error {
		file, info, err := handle(at)
		if err != nil {
			return err
		}
		defer file.Close()
		var entries []fs.DirEntry
		if info.IsDir() {
			entries, err = os.ReadDir(pathOf(file))
		}
		for _, entry := range entries {
			if err == nil {
				err = below(id, pathOf(file)+"/"+entry.Name())
			}
		}
		if err == nil {
			err = visit(id, file, info)
		}
		return named(err, pathOf(file), at)
	}
	return t.entry(path, func(f folder, at string) error { return below(f.id, at) })
}

// Copy copies a file, a link or a whole directory into another tree, durably. A file keeps its
// owner and mode, so nobody gets to read more than before.
func (t Tree) Copy(from string, into Tree, to string) error {
	var kind fs.FileMode
	var target string
	if err := t.entry(from, func(_ folder, at string) error {
		info, err := os.Lstat(at)
		if err != nil {
			return err
		}
		if kind = info.Mode().Type(); kind == fs.ModeSymlink {
			target, err = os.Readlink(at)
		}
		return err
	}); err != nil {
		return err
	}
	switch kind {
	case 0:
		return t.copyFile(from, into, to)
	case fs.ModeDir:
		return t.copyDir(from, into, to)
	case fs.ModeSymlink:
		return into.Symlink(target, to)
	}
	return nil // a socket or a pipe
}

func (t Tree) copyDir(from string, into Tree, to string) error {
	var entries []fs.DirEntry
	err := t.within(from, func(f folder) (err error) {
		if entries, err = os.ReadDir(pathOf(f.file)); err != nil {
			return err
		} else if f.users {
			return into.MkdirForUser(to)
		}
		return into.Mkdir(to)
	})
	for _, entry := range entries {
		if err == nil {
			err = t.Copy(filepath.Join(from, entry.Name()), into, filepath.Join(to, entry.Name()))
		}
	}
	if err != nil {
		return err
	}
	return into.Sync(to)
}

func (t Tree) copyFile(from string, into Tree, to string) error {
	in, err := t.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := into.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Chown(ownerOf(info), groupOf(info)), out.Chmod(info.Mode().Perm()),
		out.Sync(), out.Close())
}

// Lend copies a file for a program of the user's. The copy lies beside the file until end is called.
func (t Tree) Lend(path string) (lent string, end func(), err error) {
	lent = filepath.Join(filepath.Dir(path), ".solevip-lent-"+filepath.Base(path))
	end = func() { _ = t.Remove(lent) }
	end() // a crash may have left it
	if err := t.lend(path, lent); err != nil {
		end()
		return "", nil, err
	}
	return lent, end, nil
}

func (t Tree) lend(path, to string) error {
	uid, gid, err := t.user.IDs()
	if err != nil {
		return err
	}
	in, err := t.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := t.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Chown(uid, gid), out.Close())
}

// AsUser runs a function with the user's rights in a directory, from which no link leads out.
func (t Tree) AsUser(dir string, operations func(*os.Root) error) error {
	return t.within(dir, func(f folder) error {
		return f.id.do(func() error {
			root, err := os.OpenRoot(pathOf(f.file))
			if err != nil {
				return err
			}
			defer root.Close()
			return operations(root)
		})
	})
}
