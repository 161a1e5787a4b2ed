package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/internal/host/sleep"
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
	// Logs are patterns of the entries with the server's messages. They stay where they are.
	Logs []string
	// Linked is a folder that may be a link to another disk, or its mount point. Then that stays, and
	// what is behind it is exchanged there: first of all, and it comes back whenever the other data do.
	Linked string
	// Hidden begins the name of a folder in the data directory that the server ignores. By default
	// that is a dot.
	Hidden string
	// Index is the file that lists the server's binary logs, if it has one: see [Exchange.KeepLogs].
	Index string
	// Spaces is a folder with a link to each [Space] of the data.
	Spaces string
	// OnTrial says that the new data are not proved yet, so [Exchange.Forget] leaves the old ones.
	OnTrial bool
	// Identity is the file whose [CopyID] identifies the data. Without it, Vital does.
	Identity string
	// Automatic is the token of a rebuild that no operator asked for, or "".
	Automatic string

	// The exchange on another disk has the data directory as main. Only entries whose names begin
	// with only belong to the data.
	main, only string
}

// Fresh is where the new data wait.
func (e Exchange) Fresh() string   { return filepath.Join(e.Data, ".solevip-new") }
func (e Exchange) leaving() string { return filepath.Join(e.Data, ".solevip-leaving") } // only a part of the old data is in it
func (e Exchange) old() string     { return filepath.Join(e.Data, ".solevip-old") }     // all of them are
func (e Exchange) gone() string    { return filepath.Join(e.Data, ".solevip-gone") }    // they are being deleted

// Begin clears away what an earlier exchange left. Its old data must go, or a failure of this one
// would bring them back in place of the present ones.
func (e Exchange) Begin() error {
	if err := e.Fix(); err != nil {
		return err
	}
	return e.Forget()
}

// Pending reports whether an exchange has begun and not ended.
func (e Exchange) Pending() bool {
	return slices.ContainsFunc([]string{e.Fresh(), e.leaving(), e.old()}, exists)
}

// finishWithin is how long an exchange goes on after its caller has given up.
const finishWithin = 2 * time.Minute

// Finishing is the context for the stop, the exchange and the start. It outlasts its parent: systemd
// goes on with a stop or a start that nobody waits for, so neither can be taken back at once.
func Finishing(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	release := context.AfterFunc(parent, func() {
		if sleep.For(ctx, finishWithin) {
			cancel(context.Cause(parent))
		}
	})
	return ctx, func() { release(); cancel(nil) }
}

// Fix cleans up an exchange that a crash interrupted. It restores the old data, unless all of the
// new data were already in place.
func (e Exchange) Fix() error {
	if err := e.user().Check(); err != nil {
		return err
	}
	if !exists(e.Fresh()) && !exists(e.leaving()) {
		return nil
	}
	if err := e.Undo(); err != nil {
		return err
	}
	return e.Discard()
}

// disks are the exchanges on other disks that belong to this one.
func (e Exchange) disks() []Exchange {
	all := e.listedSpaces()
	if there, linked := e.behindLink(); linked {
		all = append(all, there)
	}
	return slices.DeleteFunc(all, func(there Exchange) bool { return !there.isOwn() })
}

// each runs a step on the other disks, until one fails.
func (e Exchange) each(step func(Exchange) error) error {
	for _, there := range e.disks() {
		if err := step(there); err != nil {
			return err
		}
	}
	return nil
}

// Discard deletes new data that still wait.
func (e Exchange) Discard() error {
	if err := e.each(func(there Exchange) error { return there.removeAll(there.Fresh()) }); err != nil {
		return err
	}
	return errors.Join(e.removeAll(e.Fresh()), e.removeAll(e.order()), e.dropList())
}

// Claim gives the new data to the owner of the old ones, and has the disks keep them. It is for
// data that a program of another user has written.
func (e Exchange) Claim() error { return cmp.Or(e.eachFresh(confine.Tree.GiveAll), e.Sync()) }

// Sync has the disks keep the new data.
func (e Exchange) Sync() error { return e.eachFresh(confine.Tree.SyncAll) }

func (e Exchange) eachFresh(do func(confine.Tree, string) error) error {
	return errors.Join(do(e.tree(), e.Fresh()), e.each(func(there Exchange) error {
		if !exists(there.Fresh()) {
			return nil
		}
		return do(there.tree(), there.Fresh())
	}))
}

// AdoptOwned takes new data that their owner has written, and copies the files that aren't part of
// the data, such as certificates. Root gives nothing away, so the owner gains nothing by moving a
// file of root's among them.
func (e Exchange) AdoptOwned() error { return e.adopt(e.Sync) }

// AdoptSynced is [Exchange.AdoptOwned] for data that have not changed since [Exchange.Sync]. It syncs
// only what it moves to another disk, and the folder whose entries it changes.
func (e Exchange) AdoptSynced() error {
	return e.adopt(func() error {
		if there, linked := e.behindLink(); linked {
			return there.Sync()
		}
		return nil
	})
}

func (e Exchange) adopt(secure func() error) error {
	if err := e.removeAll(filepath.Join(e.Fresh(), findingsNote)); err != nil { // it is about the source's data
		return err
	}
	if err := errors.Join(e.keepLink(), secure(), e.noteToken()); err != nil {
		return err
	}
	return e.copyOwn(e.Data, e, e.Fresh(), e.leadsToData)
}

// Do puts the old data aside and the new ones into their place.
func (e Exchange) Do() error {
	if err := e.mkdir(e.leaving()); err != nil {
		return err
	}
	if vital := filepath.Join(e.Data, e.Vital); e.Vital != "" && exists(vital) {
		if err := errors.Join(e.rename(vital, filepath.Join(e.leaving(), e.Vital)), e.sync(e.Data)); err != nil {
			return err
		}
	}
	failpoint.Reach("local.exchange.vital-entry-aside")
	if err := e.each(Exchange.Do); err != nil {
		return err
	}
	if err := e.move(e.Data, e.leaving(), false); err != nil {
		return err
	}
	if err := e.rename(e.leaving(), e.old()); err != nil {
		return err
	}
	failpoint.Reach("local.exchange.old-data-aside")
	if err := e.move(e.Fresh(), e.Data, true); err != nil {
		return err
	}
	failpoint.Reach("local.exchange.new-data-in-place")
	return errors.Join(e.removeAll(e.Fresh()), e.sync(e.Data))
}

// Undo brings the old data back. Without any aside it does nothing.
func (e Exchange) Undo() error {
	// With this folder, Fix finishes an Undo that a crash interrupts.
	if err := errors.Join(e.mkdir(e.Fresh()), e.sync(e.Data)); err != nil && !room.Lacking(err) {
		return err
	}
	if e.Vital != "" && exists(e.old()) {
		if err := e.removeAll(filepath.Join(e.Data, e.Vital)); err != nil {
			return err
		}
	}
	if err := e.each(Exchange.undo); err != nil {
		return err
	}
	if err := e.undo(); err != nil {
		return err
	}
	return e.Discard()
}

func (e Exchange) undo() error {
	if exists(e.old()) { // what is in the directory belongs to the new data
		entries, err := e.list(e.Data)
		for _, entry := range entries {
			if !e.stays(entry) {
				err = errors.Join(err, e.removeAll(filepath.Join(e.Data, entry.Name())))
			}
		}
		if err != nil {
			return err
		}
		if err := e.rename(e.old(), e.leaving()); err != nil {
			return err
		}
	}
	if !exists(e.leaving()) {
		return nil
	}
	if err := e.move(e.leaving(), e.Data, true); err != nil {
		return err
	}
	return errors.Join(e.tree().Remove(e.leaving()), e.sync(e.Data))
}

// Forget ends an exchange. It deletes the old data, unless [Exchange.KeepOld] was called.
func (e Exchange) Forget() error {
	if e.OnTrial || !exists(e.Data) {
		return nil
	}
	if err := e.retire(); err != nil {
		return fmt.Errorf("keep the old data: %w", err)
	}
	if err := e.each(Exchange.deleteOld); err != nil {
		return err
	}
	return errors.Join(e.deleteOld(), e.dropList())
}

// deleteOld renames the old data first, so that no part of them can come back.
func (e Exchange) deleteOld() error {
	if err := e.removeAll(e.gone()); err != nil || !exists(e.old()) {
		return err
	}
	if err := e.rename(e.old(), e.gone()); err != nil {
		return err
	}
	return e.removeAll(e.gone())
}

// stays reports whether an entry of the data directory is neither moved nor deleted.
func (e Exchange) stays(entry fs.DirEntry) bool {
	name := entry.Name()
	return strings.HasPrefix(name, ".solevip-") || strings.HasPrefix(name, e.insidePrefix()) || !strings.HasPrefix(name, e.only) ||
		name == lostAndFound || matchesAny(e.Logs, name) || name == e.Linked && e.mounted()
}

const lostAndFound = "lost+found"

// move moves all entries, the vital one first or last.
func (e Exchange) move(from, to string, last bool) error {
	entries, err := e.list(from)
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
		if err := e.rename(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return err
		}
		if last {
			failpoint.Reach("local.exchange.entry-moved-in")
		}
	}
	return errors.Join(e.sync(from), e.sync(to))
}

// Received is how many bytes of new data wait.
func (e Exchange) Received() uint64 {
	sum := sizeOf(e.Fresh())
	for _, there := range e.listedSpaces() {
		sum += sizeOf(there.Fresh())
	}
	return sum
}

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

// Size returns the bytes in a data directory, which may be a link. Links inside it aren't followed.
func Size(data string) uint64 { return sizeOf(data + string(filepath.Separator)) }
