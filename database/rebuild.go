package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/internal/db/proof"
)

// Copying is how a copy or a rewind stands. A number that isn't known is zero.
type Copying struct {
	Phase string // in words for people
	// Bytes are done of Total, which is an estimate. Rate is in bytes a second.
	Bytes, Total, Rate uint64
	Left               time.Duration // of this phase
}

// Rebuild replaces this node's data by a copy. It refuses where that is what others would be copied from.
//
// Deprecated: it can't see a gap in the writer's log that ended after the copy began. Use [Keeper.RebuildFrom].
func (k *Keeper) Rebuild(ctx context.Context, from io.Reader) error {
	return k.rebuild(ctx, new(k.stands()), func(ctx context.Context) error { return k.o.Server.Replace(ctx, from) })
}

// RebuildFrom replaces this node's data by a copy that get begins. It refuses where that is what
// others would be copied from.
func (k *Keeper) RebuildFrom(ctx context.Context, get func() (io.ReadCloser, error)) error {
	if !k.rebuilding.TryLock() {
		return errRebuilding
	}
	defer k.rebuilding.Unlock()
	defer k.asking.Clear()
	gauge.Wait(gauge.With(ctx, &k.asking), preparing(k.stands()))
	if k.stands().gapMayEnd() {
		if err := k.endGap(ctx, get); err != nil {
			return err
		}
	}
	began := k.stands()
	if err := began.whyNoCopy(); err != nil {
		return err
	}
	stream, err := get()
	if err != nil {
		return err
	}
	defer stream.Close()
	return k.rebuild(ctx, &began, func(ctx context.Context) error {
		k.asking.Clear()
		gauge.Wait(ctx, preparing(began))
		defer context.AfterFunc(ctx, func() { stream.Close() })() // a read that hangs ends, too
		return k.o.Server.Replace(ctx, stream)
	})
}

var errRebuilding = errors.New("another rebuild is running on this node; solevip db status shows its progress")

// preparing is the phase before the first byte.
func preparing(g Standing) string {
	return g.Data.Writer + " is preparing the base backup (a checkpoint, or a local clone)"
}

// copying prefers the work that has the turn to a copy that is only asked for.
func (k *Keeper) copying() Copying { return Copying(cmp.Or(k.gauge.Read(), k.asking.Read())) }

// gapMayEnd reports whether [Keeper.endGap] is worth an attempt.
func (g Standing) gapMayEnd() bool {
	writer := g.side(g.Data.Writer)
	return writer.Gap && writer.Lacks == ""
}

// endGap begins a copy and throws it away. That ends the gap of a log that was reset. The copy itself
// is of no use: it lacks whatever was left out after its beginning.
func (k *Keeper) endGap(ctx context.Context, get func() (io.ReadCloser, error)) error {
	stream, err := get()
	if err != nil {
		return err
	}
	stream.Close()
	return k.awaitCopyable(ctx)
}

func (k *Keeper) stands() Standing {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.standing
}

// rebuild has replace put a copy in place that began when the group stood so. Replace may
// move that moment to when it has proved the copy whole.
func (k *Keeper) rebuild(ctx context.Context, began *Standing, replace func(context.Context) error) error {
	if err := k.take(ctx); err != nil {
		return err
	}
	defer k.give()
	if err := cmp.Or(k.checkReplica(), k.stands().whyNoCopy()); err != nil {
		return err
	}
	err := k.withPrograms(ctx, func(ctx context.Context) error {
		ctx, end := gauge.Guarded(ctx)
		defer end()
		return replace(ctx)
	})
	if err != nil {
		return k.keepQuote(err)
	}
	return k.trustNewCopy(ctx, *began)
}

// checkReplica refuses to rebuild a server that is not a managed replica.
func (k *Keeper) checkReplica() error {
	k.mu.Lock()
	g, serves := k.standing, k.serves != 0
	k.mu.Unlock()
	if g.Data.IsDetached() {
		return errors.New("the database is detached")
	}
	if serves || g.Data.Writer == g.Self || g.Data.Writer == "" {
		return fmt.Errorf("%s is the primary, so it cannot be rebuilt", g.Self)
	}
	return nil
}

// ReplaceChecker is a [Server] that can check a rebuild in advance.
type ReplaceChecker interface {
	// CheckReplace returns the directory that [Server.Replace] would replace, or the setting of this
	// server that prevents it. It changes nothing.
	CheckReplace(ctx context.Context) (dataDir string, err error)
}

// CheckRebuild returns the error with which [Keeper.RebuildFrom], or for a backup [Keeper.Restore],
// would refuse before the transfer. It changes nothing. The directory is "" if it is unknown.
func (k *Keeper) CheckRebuild(ctx context.Context, backup bool) (dataDir string, err error) {
	if !k.rebuilding.TryLock() {
		return "", errRebuilding
	}
	k.rebuilding.Unlock()
	switch g := k.stands(); {
	case backup:
		err = cmp.Or(g.whyNoCopy(), g.checkHeartbeatKnown())
	case g.Sealed || !g.gapMayEnd():
		err = g.whyNoCopy()
	}
	err = cmp.Or(k.checkReplica(), err)
	if server, can := k.o.Server.(ReplaceChecker); can && err == nil {
		return server.CheckReplace(ctx)
	}
	return "", err
}

// ErrCopyNotTrusted says that a new copy is in place, and that the ledger refused to trust it.
var ErrCopyNotTrusted = errors.New("the rebuild finished, but the ledger refused to register the new data")

// trustNewCopy forgets what was known of the old data. The copy began when the group stood as g.
func (k *Keeper) trustNewCopy(ctx context.Context, g Standing) error {
	k.mu.Lock()
	k.report.Extra, k.report.Failed, k.memory, k.missed = nil, "", memory{}, ""
	k.report.Copy, k.report.made = "", made{is: true, seen: g.Data.Distrusts}
	k.reported = k.looks.Load() // a look that has begun may be of the old data
	k.mu.Unlock()
	k.look(ctx)
	switch err := k.enrol(ctx); {
	case arbiter.RefusedAs(err) != "":
		return fmt.Errorf("%w: %w", ErrCopyNotTrusted, err)
	case err != nil: // it is tried again
		k.o.Log.Warn("rebuilt data not registered in the ledger yet; retrying", "group", k.o.Group, "error", err)
	}
	return nil
}

// awaitCopyable is [Standing.whyNoCopy] with time for the writer's next report.
func (k *Keeper) awaitCopyable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookEvery+lookWithin+proof.Fresh)
	defer cancel()
	for {
		err := k.stands().whyNoCopy()
		if err == nil || ctx.Err() != nil {
			return err
		}
		select {
		case <-time.After(lookEvery / 10):
		case <-ctx.Done():
		}
	}
}
