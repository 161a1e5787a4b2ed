package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

const (
	// partnerTime is how long a move waits for the partner at least, and a stop at most.
	partnerTime = 5 * time.Second
	// flushTime is how long it waits for a [Flusher].
	flushTime = 30 * time.Second
	// flushPause is the least time between two flushes for a move that is repeated.
	flushPause = time.Minute
	// moment is how far behind the partner may be when the writer closes.
	moment = 2 * time.Second
	// reportTime is what a heartbeat needs more to be read by the partner's daemon, and reported.
	reportTime = 2*proof.Every + proof.Every/2
)

// LookAheadTime is how long a planned move may look before it closes, for a limit of [Keeper.Demote].
func LookAheadTime(limit time.Duration) time.Duration { return limit + flushTime + partnerTime }

// errNotServing ends the look: the server is down or no longer the writer, so no client is spared.
var errNotServing = errors.New("the server is not an active primary")

// lookAhead returns when the transactions that are open now have ended, and the partner has applied
// all but a moment. It takes no turn, so the keeper still goes on alone if the partner dies.
func (h *handover) lookAhead(ctx context.Context) error {
	k := h.k
	k.mu.Lock()
	partner, paired := k.standing.member(k.standing.Data.Partner)
	h.epoch, h.partner = k.serves, partner.Peer
	writes, cutOff := k.writes(), k.standing.CutOff
	k.mu.Unlock()
	if writes && cutOff && !h.forced() {
		return errors.New("there is no quorum")
	}
	if writes && !paired && h.rests && !h.forced() {
		return errors.New("there is no synchronous standby")
	}
	if h.mover == nil || !writes || !paired {
		return nil
	}
	ctx, end := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for pause(ctx, lookEvery/4) {
			if err := h.interrupted(); err != nil {
				end(err)
			}
		}
	}()
	err := h.awaitWorkAndPartner(ctx)
	end(nil)
	<-watched
	switch cause := context.Cause(ctx); {
	case err == nil:
		return nil
	case cause != context.Canceled:
		return cause
	}
	return err
}

// interrupted says why the look is pointless by now, or nil.
func (h *handover) interrupted() error {
	k, faulty := h.k, h.k.Fault() != ""
	k.mu.Lock()
	defer k.mu.Unlock()
	partner, _ := k.standing.member(h.partner.Node)
	switch r := k.report; {
	case faulty || k.standing.Epoch != h.epoch || !r.Up && (r.Process == ProcessGone || r.Stop.Ordered):
		return errNotServing
	case !partner.Alive:
		return fmt.Errorf("%s is not responding", partner.Node)
	case k.standing.Data.Partner != partner.Node:
		return fmt.Errorf("%s is no longer the synchronous standby", partner.Node)
	}
	return nil
}

// awaitWorkAndPartner asks the partner last: a write that was long here may be long there, too.
func (h *handover) awaitWorkAndPartner(ctx context.Context) error {
	left, flushWithin := time.Duration(0), partnerTime
	if !h.forced() { // otherwise they get their time only once, in the drain
		began := time.Now()
		if err := h.awaitWork(ctx); err != nil {
			return err
		}
		left, flushWithin = h.limit-time.Since(began), flushTime
	}
	h.flush(ctx, flushWithin)
	ctx, cancel := context.WithTimeout(ctx, max(left, partnerTime))
	defer cancel()
	return h.awaitPartner(ctx)
}

// flush only shortens the close, so it refuses nothing.
func (h *handover) flush(ctx context.Context, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if server, can := h.k.o.Server.(Flusher); can && h.isFlushDue() {
		if err := server.Flush(ctx); err != nil {
			h.k.o.Log.Info("checkpoint before the switchover did not finish; continuing", "group", h.k.o.Group, "error", err)
		}
	}
}

// isFlushDue spares a writer that repeats a refused move. Each flush adds to its log, and so to what
// the partner lacks.
func (h *handover) isFlushDue() bool {
	k, now := h.k, h.k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	if r := k.refusals; r.why != "" && (!k.standing.partnerKeepsUp() || r.flushed != 0 && now-r.flushed < flushPause) {
		return false
	}
	k.refusals.flushed = now
	return true
}

// awaitWork waits for the work that has begun by now. Later work is the drain's matter.
func (h *handover) awaitWork(ctx context.Context) error {
	end := time.Now().Add(h.limit)
	ctx, cancel := context.WithTimeout(ctx, h.limit+lookWithin)
	defer cancel()
	begun, err := h.mover.Unfinished(ctx)
	for wait := newBackoff(); err == nil && len(begun) > 0; {
		if !time.Now().Before(end) || !wait.pause(ctx) {
			return h.whyUnfinished(begun)
		}
		var open []Work
		open, err = h.mover.Unfinished(ctx)
		begun = slices.DeleteFunc(begun, func(was Work) bool {
			return !slices.ContainsFunc(open, func(is Work) bool { return is.ID == was.ID })
		})
	}
	if err != nil {
		return fmt.Errorf("open transactions can't be listed: %w", err)
	}
	return nil
}

// whyUnfinished names the cause before its effects: transactions may only wait for a backup.
func (h *handover) whyUnfinished(begun []Work) error {
	if i := slices.IndexFunc(begun, func(w Work) bool { return w.Backup }); i >= 0 {
		return begun[i].Holds()
	}
	if h.k.Report().Stall.On == OnLock {
		return h.whyNoHeartbeat()
	}
	return begun[0].Holds()
}

// awaitPartner commits heartbeats until the partner has applied one within a moment. Without a new
// write, an idle partner whose applier is blocked would look complete.
func (h *handover) awaitPartner(ctx context.Context) error {
	if watch, err := h.mover.WatchPartner(ctx, h.partner); err == nil {
		h.watch = watch
	} else {
		h.k.o.Log.Info("can't query the standby directly; the switchover uses the reports of solevip on that node", "group", h.k.o.Group, "error", err)
	}
	for rounds := 0; ; rounds++ {
		number, committed := h.heartbeat(ctx)
		if !committed && rounds == 0 {
			return h.whyNoHeartbeat()
		}
		began, within := time.Now(), min(moment, max(h.limit/2, heartbeatGrace))
		applied := committed && h.watch != nil && h.watch.AwaitApplied(ctx) == nil
		if !applied && committed {
			applied, within = h.awaitReport(ctx, number), within+reportTime
		}
		if side := h.partnerSide(); !applied && side.Backup != "" && side.Unsure == "" {
			return errors.New(side.EndsBackup())
		}
		if !applied {
			return h.whyBehind("the latest writes in time")
		}
		if time.Since(began) <= within {
			return nil
		}
	}
}

// heartbeat has one committed that begins after the call, and returns its number. A server that is
// being stopped commits none, and the last one has to do.
func (h *handover) heartbeat(ctx context.Context) (number uint64, committed bool) {
	k := h.k
	k.mu.Lock()
	after := k.beating.committed.Number
	if k.beating.began != 0 {
		after++
	}
	k.mu.Unlock()
	for wait, asked := newBackoff(), time.Duration(-1); ; {
		k.mu.Lock()
		b := k.beating
		k.mu.Unlock()
		if b.committed.Number > after || k.prover == nil || k.stopped().Ordered {
			return b.committed.Number, true
		}
		if b.began == 0 && b.at != asked { // once for each that has ended
			asked = b.at
			k.opened.send()
		}
		if !wait.pause(ctx) {
			return 0, false
		}
	}
}

func (h *handover) whyNoHeartbeat() error {
	h.k.mu.Lock()
	defer h.k.mu.Unlock()
	if detail := h.k.report.Stall.Detail; detail != "" {
		return errors.New("commits are blocked: " + detail)
	}
	if failed := h.k.beating.failed; failed != nil {
		return fmt.Errorf("the heartbeat write failed: %w", failed)
	}
	return errors.New("the heartbeat write does not commit")
}

// awaitReport waits until the partner's daemon reports a heartbeat as applied, and no backup.
func (h *handover) awaitReport(ctx context.Context, number uint64) bool {
	for wait := newBackoff(); ctx.Err() == nil; wait.pause(ctx) {
		if side := h.partnerSide(); side.Applied >= number && side.Backup == "" {
			return true
		}
	}
	return false
}

// backoff is the pause between two polls for something that mostly happens at once.
type backoff time.Duration

func newBackoff() *backoff { return new(backoff(time.Millisecond)) }

func (b *backoff) pause(ctx context.Context) bool {
	was := time.Duration(*b)
	*b = backoff(min(was+was/4, 100*time.Millisecond))
	return pause(ctx, was)
}

// pause reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
