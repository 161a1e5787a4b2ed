package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/durable"
)

// Exchange replaces what is in a data directory, entry by entry: the directory itself may be a
// mount point, and what is made in it has the labels of SELinux that the server needs. The new data
// wait in one folder, the old ones in another.
type Exchange struct {
	Data string
	// Vital is a folder without which the server can't start. It goes first and comes last: half an
	// exchange isn't taken for a database.
	Vital string
	// Own are patterns of files that aren't part of the data, such as certificates: they stay.
	Own []string
	// Linked is a folder that may be a link to another disk, or its mount point. Then that stays, and
	// what is behind it is exchanged there: first of all, and it comes back whenever the other data do.
	Linked string
	// Hidden begins the name of a folder in the data directory that the server ignores. By default
	// that is a dot.
	Hidden string
	// Index is the file that lists the server's binary logs, if it has one: see [Exchange.KeepLogs].
	Index string
}

// Fresh is where the new data wait.
func (e Exchange) Fresh() string   { return filepath.Join(e.Data, ".solevip-new") }
func (e Exchange) leaving() string { return filepath.Join(e.Data, ".solevip-leaving") } // only a part of the old data is in it
func (e Exchange) old() string     { return filepath.Join(e.Data, ".solevip-old") }     // all of them are
func (e Exchange) gone() string    { return filepath.Join(e.Data, ".solevip-gone") }    // they are being deleted

// Begin clears away what an earlier exchange left. Its old data must go, or a failure of this one
// would bring them back in place of the present ones.
func (e Exchange) Begin() error {
	if err := e.Mend(); err != nil {
		return err
	}
	return e.Forget()
}

// Pending reports whether an exchange has begun and not ended.
func (e Exchange) Pending() bool {
	return slices.ContainsFunc([]string{e.Fresh(), e.leaving(), e.old()}, func(dir string) bool {
		_, err := os.Stat(dir)
		return err == nil
	})
}

// finishWithin is how long an exchange goes on after its caller has given up.
const finishWithin = 2 * time.Minute

// Finishing is the context for the stop, the exchange and the start. It outlasts its parent: systemd
// goes on with a stop or a start that nobody waits for, so neither can be taken back at once.
func Finishing(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	release := context.AfterFunc(parent, func() {
		select {
		case <-time.After(finishWithin):
			cancel(context.Cause(parent))
		case <-ctx.Done():
		}
	})
	return ctx, func() { release(); cancel(nil) }
}

// Mend ends what a crash interrupted: the old data come back, unless the new ones had all taken
// their place.
func (e Exchange) Mend() error {
	if _, err := os.Stat(e.Fresh()); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(e.leaving()); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
	}
	if err := e.Undo(); err != nil {
		return err
	}
	return e.Discard()
}

// Discard deletes new data that still wait.
func (e Exchange) Discard() error {
	if there, linked := e.behindLink(); linked {
		if err := os.RemoveAll(there.Fresh()); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(e.Fresh()), os.RemoveAll(e.order()))
}

// Adopt gives the new data to the owner of the old ones, and copies the files that aren't the
// server's own, such as certificates.
func (e Exchange) Adopt() error {
	for _, pattern := range e.Own {
		files, _ := filepath.Glob(filepath.Join(e.Data, pattern))
		for _, file := range files {
			if err := e.keep(file); err != nil {
				return err
			}
		}
	}
	if err := e.keepLink(); err != nil {
		return err
	}
	return ChownLike(e.Fresh(), e.Data)
}

// keep puts a file among the new data. A link stays a link, so a certificate is still renewed.
func (e Exchange) keep(file string) error {
	to := filepath.Join(e.Fresh(), filepath.Base(file))
	if err := os.RemoveAll(to); err != nil { // the writer's, which may be a link
		return err
	}
	if target, err := os.Readlink(file); err == nil && e.outside(file) {
		return os.Symlink(target, to)
	}
	text, err1 := os.ReadFile(file)
	info, err2 := os.Stat(file)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if err := durable.WriteFile(to, text); err != nil {
		return err
	}
	return os.Chmod(to, info.Mode().Perm()|0o400) // the server's user will own it
}

// Do puts the old data aside and the new ones into their place.
func (e Exchange) Do() error {
	if there, linked := e.behindLink(); linked {
		if err := there.Do(); err != nil {
			return err
		}
	}
	if err := os.Mkdir(e.leaving(), 0o700); err != nil {
		return err
	}
	if err := e.move(e.Data, e.leaving(), false); err != nil {
		return err
	}
	if err := os.Rename(e.leaving(), e.old()); err != nil {
		return err
	}
	if err := e.move(e.Fresh(), e.Data, true); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(e.Fresh()), durable.SyncDir(e.Data))
}

// Undo brings the old data back. Without any aside it does nothing.
func (e Exchange) Undo() error {
	there, linked := e.behindLink()
	if !linked {
		return e.undo()
	}
	// With this folder, Mend finishes an Undo that a crash interrupts between the two disks.
	if err := errors.Join(os.MkdirAll(e.Fresh(), 0o700), durable.SyncDir(e.Data)); err != nil {
		return err
	}
	if err := there.undo(); err != nil {
		return err
	}
	if err := e.undo(); err != nil {
		return err
	}
	return e.Discard()
}

func (e Exchange) undo() error {
	if _, err := os.Stat(e.old()); err == nil {
		// What is in the directory belongs to the new data.
		entries, err := os.ReadDir(e.Data)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if !e.stays(entry) {
				err = errors.Join(err, os.RemoveAll(filepath.Join(e.Data, entry.Name())))
			}
		}
		if err != nil {
			return err
		}
		if err := os.Rename(e.old(), e.leaving()); err != nil {
			return err
		}
	}
	if _, err := os.Stat(e.leaving()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := e.move(e.leaving(), e.Data, true); err != nil {
		return err
	}
	return errors.Join(os.Remove(e.leaving()), durable.SyncDir(e.Data))
}

// Forget ends an exchange. It deletes the old data, unless [Exchange.KeepOld] was called.
func (e Exchange) Forget() error {
	if err := e.retire(); err != nil {
		return fmt.Errorf("keep the old data: %w", err)
	}
	if there, linked := e.behindLink(); linked {
		if err := there.deleteOld(); err != nil {
			return err
		}
	}
	return e.deleteOld()
}

// deleteOld renames the old data first, so that no part of them can come back.
func (e Exchange) deleteOld() error {
	if err := os.RemoveAll(e.gone()); err != nil {
		return err
	}
	if err := os.Rename(e.old(), e.gone()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(e.gone())
}

// stays reports whether an entry of the data directory is neither moved nor deleted.
func (e Exchange) stays(entry fs.DirEntry) bool {
	return strings.HasPrefix(entry.Name(), ".solevip-") || strings.HasPrefix(entry.Name(), e.insidePrefix()) ||
		entry.Name() == "lost+found" || entry.Name() == e.Linked && e.mounted()
}

// move moves all entries, the vital one first or last.
func (e Exchange) move(from, to string, last bool) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(entries, func(f fs.DirEntry) bool { return f.Name() == e.Vital }); i >= 0 {
		vital := entries[i]
		entries = slices.Delete(entries, i, i+1)
		if last {
			entries = append(entries, vital)
		} else {
			entries = slices.Insert(entries, 0, vital)
		}
	}
	for _, entry := range entries {
		if e.stays(entry) {
			continue
		}
		if err := os.Rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(from), durable.SyncDir(to))
}

// Received is how many bytes of new data wait.
func (e Exchange) Received() (sum uint64) { return sizeOf(e.Fresh()) }

// sizeOf is how many bytes the files below a directory have.
func sizeOf(dir string) (sum uint64) {
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			sum += uint64(info.Size())
		}
		return nil
	})
	return sum
}
