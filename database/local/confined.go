package local

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/proc"
)

// The server's user can put a link in the place of anything in its directories, at any moment. So an
// exchange works through a [confine.Tree], which follows none.

func (e Exchange) user() confine.User { return confine.To(cmp.Or(e.main, e.Data)) }
func (e Exchange) tree() confine.Tree { return e.user().In(e.Data) }

// parentOf is the directory that has a path, for work on that entry.
func (e Exchange) parentOf(path string) Exchange { return e.other(filepath.Dir(filepath.Clean(path))) }

// InFresh runs an operation among the new data, with the rights of their owner. No link leads out
// of them.
func (e Exchange) InFresh(do func(*os.Root) error) error { return e.tree().AsUser(e.Fresh(), do) }

// rel is a path as seen from the directory, if it is an absolute one.
func (e Exchange) rel(path string) string {
	if name, err := filepath.Rel(e.Data, path); err == nil {
		return name
	}
	return path
}

// mkdir makes a folder for the directory's owner, and those above it.
func (e Exchange) mkdir(path string) error {
	if above := filepath.Dir(path); above != filepath.Clean(e.Data) && !exists(above) {
		if err := e.mkdir(above); err != nil {
			return err
		}
	}
	if err := e.tree().MkdirForUser(path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func (e Exchange) removeAll(path string) error             { return e.tree().RemoveAll(path) }
func (e Exchange) sync(path string) error                  { return e.tree().Sync(path) }
func (e Exchange) rename(from, to string) error            { return e.tree().Rename(from, to) }
func (e Exchange) list(path string) ([]fs.DirEntry, error) { return e.tree().ReadDir(path) }

// link puts a link in the place of whatever is at a path.
func (e Exchange) link(path, target string) error {
	return cmp.Or(e.removeAll(path), e.tree().Symlink(target, path), e.sync(filepath.Dir(path)))
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// moveTo renames an entry of the directory into another one.
func (e Exchange) moveTo(path string, into Exchange, to string) error {
	return e.tree().Move(path, into.tree(), to)
}

// Runner is as whom programs work on the data: their owner.
func (e Exchange) Runner() (proc.User, error) { return e.user().Runner() }
