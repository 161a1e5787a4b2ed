package confine

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/solevip/solevip/internal/host/proc"
)

// route is the end of a path, with what is known of who could have chosen it.
type route struct {
	file *os.File // a handle, by which the end can't be read or written
	info fs.FileInfo
	path string // without links

	exposed string // the first entry that a user other than root can replace, or ""
	link    string // the first link that such a user has made, or ""
	linker  int    // that user
	// mover is the owner of the first directory, other than root's, in which the path has a link.
	// That user can rename a link of root's.
	mover  int
	holder int // the owner of the last directory on the way that is not root's
}

// maxLinks is the kernel's limit: see path_resolution(7).
const maxLinks = 40

// walk follows a path one entry at a time, each from the handle of the last. So its findings hold
// for the handle that it returns, whatever is renamed meanwhile. The caller closes the route.
func walk(path string) (r route, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return r, err
	}
	if r.file, r.info, err = handle("/"); err != nil {
		return r, err
	}
	r.path = "/"
	for left, links := strings.Split(path, "/"), 0; len(left) > 0; {
		name := left[0]
		if left = left[1:]; name == "" || name == "." {
			continue
		}
		target, err := r.step(name)
		if target != "" {
			left, links = append(strings.Split(target, "/"), left...), links+1
		}
		if err == nil && links > maxLinks {
			err = syscall.ELOOP
		}
		if err != nil {
			return r, &fs.PathError{Op: "open", Path: path, Err: cause(err)}
		}
	}
	return r, nil
}

// step enters an entry. For a link it returns the target, and goes to where that begins.
func (r *route) step(name string) (target string, err error) {
	at, path := pathOf(r.file)+"/"+name, filepath.Join(r.path, name)
	file, info, err := handle(at)
	exposed := r.exposes(info)
	if !isRoot(ownerOf(r.info)) {
		r.holder = ownerOf(r.info)
	}
	if exposed && r.exposed == "" {
		r.exposed = path
	}
	if err != nil {
		return "", err
	}
	if info.Mode().Type() == fs.ModeSymlink {
		defer file.Close()
		if exposed && r.link == "" && !isRoot(ownerOf(info)) {
			r.link, r.linker = path, ownerOf(info)
		}
		if r.mover == 0 && !isRoot(ownerOf(r.info)) {
			r.mover = ownerOf(r.info)
		}
		if target, err = targetOf(file); err != nil || !filepath.IsAbs(target) {
			return target, err
		}
		path = "/"
		if file, info, err = handle(path); err != nil {
			return "", err
		}
	}
	r.close()
	r.file, r.info, r.path = file, info, path
	return target, nil
}

// exposes reports whether a user other than root can replace an entry of the route's end. The entry
// is nil if it is missing.
func (r route) exposes(entry fs.FileInfo) bool {
	protected := r.info.Mode()&fs.ModeSticky != 0 && entry != nil && isRoot(ownerOf(entry))
	return !isRoot(ownerOf(r.info)) || r.isOpen() && !protected
}

// isOpen reports whether users other than its owner may write to the route's end.
func (r route) isOpen() bool {
	mode := r.info.Mode()
	return mode&0o002 != 0 || mode&0o020 != 0 && (groupOf(r.info) != 0 || hasAccessList(pathOf(r.file)))
}

func (r route) close() { _ = r.file.Close() } // a nil file only fails

// handle opens an entry, or a link itself, without any effect on a pipe or a device.
func handle(path string) (*os.File, fs.FileInfo, error) {
	file, err := os.OpenFile(path, onlyPath|noFollow, 0)
	if err != nil {
		return nil, nil, err
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return nil, nil, err
	}
	return file, info, nil
}

// pathOf returns a path that leads to an open file, wherever that is now: see proc_pid_fd(5).
func pathOf(file *os.File) string { return fmt.Sprintf("/proc/self/fd/%d", file.Fd()) }

func cause(err error) error {
	if p, is := err.(*fs.PathError); is {
		return p.Err
	}
	return err
}

// isRoot also holds for the owner of files from outside a container, if nobody inside can be that
// user.
func isRoot(uid int) bool { return uid == 0 || uid == outsider() }

// outsider is the number that stands for all users outside of this user namespace, or 0 if a user
// inside has that number: see user_namespaces(7).
var outsider = sync.OnceValue(func() int {
	if uid, surely, _ := proc.OutsideUser(); surely {
		return int(uid)
	}
	return 0
})

// IsRoots reports whether only root can change where a path leads. Its last entry may be missing.
func IsRoots(path string) bool {
	r, err := walk(path)
	defer r.close()
	return (err == nil || os.IsNotExist(err)) && r.exposed == ""
}
