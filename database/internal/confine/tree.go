package confine

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
)

// Tree is a directory below which root works on solevip's own files, and exchanges the data. The
// user's rights don't suffice there: the directory above the data may be root's, and so may a key
// among the data, or the files of an earlier release.
//
// Each operation checks where it is, and then acts on one entry by the handle of its directory:
//   - The top is a directory that the user owns and can reach, or the one that holds the data
//     directory. In the latter only entries with solevip's names are used.
//   - Below the top no link is followed. A directory of another user is entered only if it, or one
//     above it, has such a name.
type Tree struct {
	user User
	top  string
}

// In returns the tree of a directory. Its operations fail unless that is a valid top.
func (u User) In(dir string) Tree { return Tree{u, filepath.Clean(dir)} }

// Inside returns the tree of the data directory.
func (u User) Inside() Tree { return u.In(u.data) }

// Beside returns the tree of the directory that holds the data directory, or the link to it.
func (u User) Beside() Tree { return u.In(filepath.Dir(u.data)) }

// ownName matches the entries that solevip creates for a database. Its state directory may also lie
// beside the data, and doesn't match.
var ownName = regexp.MustCompile(`^\.solevip-|^solevip-copy|-solevip-|-extra-`)

const lostAndFound = "lost+found"

// folder is an open directory of a tree.
type folder struct {
	file  *os.File
	path  string
	id    identity
	users bool // the user owns it
	own   bool // it, or one above it, has a name of solevip's
}

// at returns the path by which an entry is used.
func (f folder) at(name string) string { return pathOf(f.file) + "/" + name }

// allows reports whether an entry may be used.
func (f folder) allows(name string) bool {
	return !f.id.confined() || f.users || f.own || ownName.MatchString(name)
}

func (t Tree) openTop() (f folder, err error) {
	if f.id, err = t.user.identity(); err != nil {
		return f, err
	}
	f.path = t.top
	err = f.id.do(func() (err error) {
		f.file, err = os.OpenFile(t.top+"/.", onlyPath, 0)
		return err
	})
	if err == nil {
		info, _ := f.file.Stat()
		if f.users = info != nil && f.id.owns(info); f.users || !f.id.confined() {
			return f, nil
		}
		f.file.Close()
	}
	if f.file = t.openParent(f.id); f.file != nil {
		return f, nil
	}
	if err == nil {
		err = t.refusal(f.id)
	}
	if why := t.user.Check(); why != nil && !errors.Is(err, fs.ErrNotExist) {
		err = why
	}
	return f, named(err, t.top+"/.", t.top)
}

// refusal says why the top, which isn't the user's, can't be used.
func (t Tree) refusal(id identity) error {
	data, err := walk(t.user.data)
	data.close()
	if err == nil && data.link != "" && (t.top == filepath.Dir(t.user.data) || t.top == filepath.Dir(data.path)) {
		return linkRefusal(data.link, "%s doesn't belong to the server's user %s, whose link %s leads there",
			t.top, UserName(id.uid), data.link)
	}
	return refusal("%s doesn't belong to the server's user %s", t.top, UserName(id.uid))
}

// openParent returns nil unless the top holds the data directory, by the administrator's choice.
func (t Tree) openParent(id identity) *os.File {
	data, link := t.user.data, ""
	if t.top != filepath.Dir(data) {
		target, err := walk(data)
		target.close()
		if data, link = target.path, target.link; err != nil || t.top != filepath.Dir(data) {
			return nil
		}
	}
	r, err := walk(t.top)
	r.link = cmp.Or(r.link, link)
	if err == nil && (r.exposed == "" && r.link == "" || holds(r, filepath.Base(data), id)) {
		return r.file
	}
	r.close()
	return nil
}

// holds reports whether a directory that the user could have chosen has the user's data. Behind a
// link of the user's it also needs root's account file, because chown -R gives links away too.
func holds(r route, name string, id identity) bool {
	if data, err := os.Stat(pathOf(r.file) + "/" + name); err != nil || !id.owns(data) {
		return false
	}
	account, err := os.Lstat(pathOf(r.file) + "/" + accountName(name))
	return r.link == "" || err == nil && ownerOf(account) == 0
}

func accountName(data string) string { return ".solevip-" + data + ".account" }

// AccountFile returns the path of the file with the replication password, beside the data.
func (u User) AccountFile() string {
	return filepath.Join(filepath.Dir(u.data), accountName(filepath.Base(u.data)))
}

// open opens the top or a directory below it. The caller closes its file.
func (t Tree) open(dir string) (folder, error) {
	below, err := filepath.Rel(t.top, dir)
	if err != nil || !filepath.IsLocal(below) {
		return folder{}, fmt.Errorf("%s is not in %s", dir, t.top)
	}
	f, err := t.openTop()
	for name := range strings.SplitSeq(below, "/") {
		if err == nil && name != "." {
			above := f
			f, err = above.enter(name)
			above.file.Close()
		}
	}
	return f, err
}

func (f folder) enter(name string) (folder, error) {
	next := folder{path: filepath.Join(f.path, name), id: f.id, own: f.own || ownName.MatchString(name)}
	file, info, err := handle(f.at(name))
	if err != nil {
		return next, named(err, pathOf(f.file), f.path)
	}
	next.file, next.users = file, f.id.owns(info)
	switch {
	case info.Mode().Type() == fs.ModeSymlink:
		err = errLink(next.path)
	case !info.IsDir():
		err = &fs.PathError{Op: "open", Path: next.path, Err: syscall.ENOTDIR}
	case !f.allows(name) || f.id.confined() && !next.users && !next.own && name != lostAndFound:
		err = refusal("%s doesn't belong to the server's user %s", next.path, UserName(f.id.uid))
	default:
		return next, nil
	}
	file.Close()
	return next, err
}

func errLink(path string) error {
	return fmt.Errorf("%s is a link, which solevip doesn't follow here; remove it", path)
}

// within runs an operation on a directory.
func (t Tree) within(dir string, operation func(f folder) error) error {
	f, err := t.open(dir)
	if err != nil {
		return err
	}
	defer f.file.Close()
	return named(operation(f), pathOf(f.file), f.path)
}

// entry runs an operation on an entry. That operation must not follow a link.
func (t Tree) entry(path string, operation func(f folder, at string) error) error {
	path = filepath.Clean(path)
	return t.within(filepath.Dir(path), func(f folder) error {
		if !f.allows(filepath.Base(path)) {
			return refusal("%s is not a file of solevip's", path)
		}
		return operation(f, f.at(filepath.Base(path)))
	})
}

// renamed is an error whose text has a directory's real path.
type renamed struct {
	error
	text string
}

func (r renamed) Error() string { return r.text }
func (r renamed) Unwrap() error { return r.error }

// named replaces the path of a handle in an error.
func named(err error, handle, path string) error {
	if err == nil {
		return nil
	}
	if p, is := err.(*fs.PathError); is && (p.Path == handle || strings.HasPrefix(p.Path, handle+"/")) {
		return &fs.PathError{Op: p.Op, Path: filepath.Join(path, p.Path[len(handle):]), Err: p.Err}
	}
	text := strings.NewReplacer(handle+"/", path+"/", handle+":", path+":", handle+" ", path+" ").Replace(err.Error())
	if text == err.Error() {
		return err
	}
	return renamed{err, text}
}
