package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Copying is how a copy or a rewind stands. A number that isn't known is zero.
type Copying struct {
	Phase string // in words for people
	// Bytes are done of Total, which is an estimate. Rate is in bytes a second.
	Bytes, Total, Rate uint64
	Left               time.Duration // of this phase
}

// copies tracks this node's rebuilds.
type copies struct {
	requested sync.Mutex  // held during one that an operator asked for
	running   gauge.Gauge // of the owner of the role lane
	preparing gauge.Gauge // of a rebuild that doesn't own the lane yet
}

func (c *copies) progress() Copying { return Copying(cmp.Or(c.running.Read(), c.preparing.Read())) }

// RebuildFrom replaces this node's data by a copy that get begins. It refuses on the primary.
func (k *Keeper) RebuildFrom(ctx context.Context, get func() (io.ReadCloser, error)) error {
	if !k.copies.requested.TryLock() {
		return errRebuilding
	}
	defer k.copies.requested.Unlock()
	defer k.copies.preparing.Clear()
	gauge.Wait(gauge.With(ctx, &k.copies.preparing), preparing(k.view().GroupState()))
	if k.view().GapMayEnd() {
		if err := k.endGap(ctx, get); err != nil {
			return err
		}
	}
	m := k.view()
	began := m.GroupState()
	if err := m.WhyNoCopy(); err != nil {
		return err
	}
	stream, err := get()
	if err != nil {
		return err
	}
	defer stream.Close()
	return k.rebuild(ctx, &copyOrigin{GroupState: began}, func(ctx context.Context) error {
		k.copies.preparing.Clear()
		gauge.Wait(ctx, preparing(began))
		defer context.AfterFunc(ctx, func() { stream.Close() })() // a read that hangs ends, too
		return k.o.Server.Replace(ctx, stream)
	})
}

var errRebuilding = errors.New("another rebuild is running on this node; solevip db status shows its progress")

// preparing is the phase before the first byte.
func preparing(g dbstate.GroupState) string {
	return g.Data.Primary + " is preparing the base backup (a checkpoint, or a local clone)"
}

// endGap begins a copy and throws it away. That ends the gap of a log that was reset. The copy itself
// is of no use: it lacks whatever was left out after its beginning.
func (k *Keeper) endGap(ctx context.Context, get func() (io.ReadCloser, error)) error {
	stream, err := get()
	if err != nil {
		return err
	}
	stream.Close()
	ctx, cancel := context.WithTimeout(ctx, control.CheckEvery+control.CheckLimit+proof.Fresh)
	defer cancel()
	for k.view().WhyNoCopy() != nil && sleep.For(ctx, control.CheckEvery/10) { // until the primary's next report
	}
	return k.view().WhyNoCopy()
}

// copyOrigin is how the group stood when a copy began.
type copyOrigin struct {
	dbstate.GroupState
	isBackup bool // and not a copy of the primary's present data
}

// rebuild calls replace to install a copy, given the ledger's state when the copy began. Replace
// may advance that state once it has verified the copy.
func (k *Keeper) rebuild(ctx context.Context, began *copyOrigin, replace func(context.Context) error) error {
	if err := k.acquire(ctx); err != nil {
		return err
	}
	defer k.release()
	return k.replaceData(ctx, began, replace)
}

// replaceData is [Keeper.rebuild] for the owner of the role lane.
func (k *Keeper) replaceData(
	ctx context.Context, began *copyOrigin, replace func(context.Context) error,
) error {
	if err := cmp.Or(k.view().WhyNotReplica(), k.view().WhyNoCopy()); err != nil {
		return err
	}
	errant := errantIn(k.view().Errant())
	err := k.withPrograms(ctx, func(ctx context.Context) error {
		ctx, end := gauge.Guarded(ctx)
		defer end()
		ctx, stop := cancelWhen(ctx, control.CheckEvery/10, func() error { // a promotion waits for this lane
			if m := k.view(); m.In(control.Promotion) && !m.In(control.Withdrawal) {
				return errMustTakeOver
			}
			return nil
		})
		defer stop()
		defer k.record(control.Ended{Phase: control.Withdrawal})
		if err := replace(runner.BeforeStop(ctx, func() error { return k.withdraw(ctx) })); err != nil {
			return err
		}
		if errant != nil {
			k.o.Server.AddRemoval("errant transactions, by a rebuild (positions: " + errant.Positions + ")")
		}
		k.copyKeys(ctx)
		return nil
	})
	if err != nil {
		return k.keepQuote(err)
	}
	return k.trustNewCopy(ctx, *began)
}

// copyKeys only logs a failure, because the new data are good without the primary's certificate.
func (k *Keeper) copyKeys(ctx context.Context) {
	g := k.view().GroupState()
	if k.o.CopyKeys == nil || g.Data.Primary == g.Self {
		return
	}
	gauge.Wait(ctx, "comparing the certificate and keys with those of "+g.Data.Primary)
	if err := k.o.CopyKeys(ctx, g.Data.Primary); err != nil {
		k.o.Log.Warn("could not copy the primary's certificate and keys; clients that verify the server may fail here",
			"error", err, "next", "on this node, run: solevip db init "+k.o.Group)
	}
}

// withdraw announces a stop of this replica, and waits until commits no longer depend on it. A rebuild
// does that only after the transfer, so that the standby can take over until then.
func (k *Keeper) withdraw(ctx context.Context) error {
	k.record(control.Began{Phase: control.Withdrawal})
	k.checkNow.send()
	poll.Briefly(context.WithoutCancel(ctx), control.LeastTolerance, func() (bool, error) { return !k.view().AwaitsDrop(), nil })
	failpoint.Reach("keeper.rebuild.withdrawn")
	if k.view().MustTakeOver() {
		return errMustTakeOver
	}
	return nil
}

var errMustTakeOver = errors.New("the primary has failed, so this standby keeps its data")

// CheckRebuild returns the error with which [Keeper.RebuildFrom], or for a backup [Keeper.Restore],
// would refuse before the transfer. It changes nothing. The directory is "" if it is unknown.
func (k *Keeper) CheckRebuild(ctx context.Context, backup bool) (dataDir string, err error) {
	if !k.copies.requested.TryLock() {
		return "", errRebuilding
	}
	k.copies.requested.Unlock()
	switch m := k.view(); {
	case backup:
		err = cmp.Or(m.WhyNoCopy(), m.WhyNoBackup())
	case m.GroupState().Sealed || !m.GapMayEnd():
		err = m.WhyNoCopy()
	}
	if err = cmp.Or(k.view().WhyNotReplica(), err); err != nil {
		return "", err
	}
	return k.o.Server.CheckReplace(ctx)
}

// ErrCopyNotTrusted says that a new copy is in place, and that the ledger refused to trust it.
var ErrCopyNotTrusted = errors.New("the rebuild finished, but the ledger refused to register the new data")

// trustNewCopy forgets what was known of the old data. The copy began when the group stood as g.
func (k *Keeper) trustNewCopy(ctx context.Context, g copyOrigin) error {
	failpoint.Reach("keeper.rebuild.started")
	e := control.Rebuilt{Distrusts: g.Data.Distrusts, Primary: g.Data.Primary, FromBackup: g.isBackup}
	for _, member := range g.Members {
		if member.Node == e.Primary {
			facts, _ := proof.Parse(member.Report.Facts)
			e.Doubts = facts.Doubts
		}
	}
	k.record(e)
	k.check(ctx)
	switch err := k.registerCopy(ctx); {
	case arbiter.RefusedAs(err) != "":
		return fmt.Errorf("%w: %w", ErrCopyNotTrusted, err)
	case err != nil: // it is tried again
		k.o.Log.Warn("rebuilt data not registered in the ledger yet; retrying", "error", err)
	}
	return nil
}

// Vouch has the ledger trust the copy that this node has, on an operator's word.
func (k *Keeper) Vouch(ctx context.Context) error {
	if err := k.acquire(ctx); err != nil {
		return err
	}
	defer k.release()
	s := k.check(ctx)
	if m := k.view(); (m.ReplicatesOnlyIfVouched() || m.CanCompare()) && m.WhyNoCopy() == nil {
		err := k.withPrograms(ctx, func(ctx context.Context) error { return k.follow(ctx, m) })
		if k.record(control.Compared{Epoch: m.GroupState().Data.Epoch, Outcome: outcome(err)}); err != nil {
			return k.keepQuote(err)
		}
		s = k.check(ctx)
	}
	if err := k.view().WhyNotVouch(s); err != nil {
		return err
	}
	if err := k.registerCopy(ctx); err != nil {
		return err
	}
	k.record(control.Vouched{})
	return nil
}

func (k *Keeper) registerCopy(ctx context.Context) error {
	command, possible := k.view().TrustCommand()
	if !possible {
		return nil
	}
	err := k.o.Agree(ctx, command)
	if err == nil || arbiter.RefusedAs(err) != "" {
		k.record(control.CopyRegistered{})
	}
	return err
}
