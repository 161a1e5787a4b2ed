package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/proof"
)

// handover is one planned move away from this node. It looks ahead while the server is open, and
// then closes it. Clients notice only the second part.
type handover struct {
	k       *Keeper
	limit   time.Duration // for open transactions; once in each part
	insists bool          // the daemon is ending, so the move can't be refused
	rests   bool          // the operator asked for a move, not for an outage

	mover   Mover // nil if the server is none
	epoch   uint64
	partner Peer
	watch   PartnerWatch // nil if the partner's server can't be asked
}

// refusals are the planned moves that were called off. The keeper's lock guards it.
type refusals struct {
	count uint64
	why   string // of the last one, until the server is closed

	flushed time.Duration // when a move last had the server write its data out
}

// note takes how a planned move ended.
func (r *refusals) note(err error) {
	r.why = ""
	if refused, is := errors.AsType[refusal](err); is {
		r.count, r.why = r.count+1, arbiter.Brief(refused.why.Error())
	}
}

// refusal is [ErrKept] with its reason.
type refusal struct{ why error }

func (r refusal) Error() string   { return "the primary was not demoted: " + r.why.Error() }
func (r refusal) Unwrap() []error { return []error{ErrKept, r.why} }

type beforeCloseKey struct{}

// BeforeClose returns a context with which a planned move calls f when it has waited for the partner,
// and is about to close the server. A move that is refused earlier never calls it.
func BeforeClose(ctx context.Context, f func()) context.Context {
	return context.WithValue(ctx, beforeCloseKey{}, f)
}

// Leave is a planned [Keeper.Demote] that is never refused, for a daemon that ends. The partner and
// open transactions get their time, and then the server is closed or killed.
func (k *Keeper) Leave(ctx context.Context, limit time.Duration) error {
	return k.handOver(ctx, &handover{k: k, limit: limit, insists: true})
}

// Rest is a planned [Keeper.Demote] that is also refused while the writer has no partner.
func (k *Keeper) Rest(ctx context.Context, limit time.Duration) error {
	return k.handOver(ctx, &handover{k: k, limit: limit, rests: true})
}

func (k *Keeper) handOver(ctx context.Context, h *handover) error {
	h.mover, _ = k.o.Server.(Mover)
	defer h.endWatch()
	var err error
	if r := k.Report(); r.Serves && r.At != 0 && !r.Up && !h.answers(ctx) {
		err = cmp.Or(h.spares(), errNotServing)
	} else {
		err = h.lookAhead(ctx)
	}
	before, _ := ctx.Value(beforeCloseKey{}).(func())
	demote := func(move *handover) error {
		if before != nil {
			before()
		}
		return k.demote(ctx, h.limit, move)
	}
	switch {
	case err == nil:
		err = demote(h)
	case errors.Is(err, errNotServing):
		err = demote(nil)
	case h.forced():
		k.o.Log.Warn("shutdown can't wait any longer; demoting the primary", "group", k.o.Group, "reason", err)
		err = demote(h)
	default:
		err = refusal{err}
	}
	k.mu.Lock()
	k.refusals.note(err)
	k.mu.Unlock()
	if errors.Is(err, ErrKept) {
		k.o.Log.Warn("switchover refused", "group", k.o.Group, "reason", err)
		k.announce()
	}
	return err
}

// answers reports whether a server that has missed a look is only busy.
func (h *handover) answers(ctx context.Context) bool {
	if h.k.stopped().Ordered {
		return false
	}
	if h.insists {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, partnerTime)
		defer cancel()
	}
	return h.k.lookPatiently(ctx).Up
}

// spares says why a server that answers no look must not be killed for this move, or nil.
func (h *handover) spares() error {
	if h.forced() {
		return nil
	}
	k, now := h.k, h.k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	switch r := k.report; {
	case k.serves != 0 && r.LockedOut && !k.yield.decided:
		return errors.New(loginRefused + " to demote it; check database.password_file")
	case k.serves == 0 || r.At == 0 || r.Up || r.Process != ProcessRuns || k.yield.decided:
		return nil
	case !k.standing.partnerIsAble():
		return errors.New("the database server is not responding, and no standby can take over")
	case k.vitals.stalled(now) < busyTime:
		return errors.New("the database server is too busy to respond, and may still be committing")
	}
	return nil
}

// busyTime is how long the word of a commit may take to come from the partner.
const busyTime = proof.Standstill + 2*proof.Every

// forced reports whether the clients are cut off whatever the keeper does.
func (h *handover) forced() bool { return h.insists || h.k.stopped().Ordered }

func (h *handover) endWatch() {
	if h.watch != nil {
		h.watch.Close()
		h.watch = nil
	}
}

// close closes the server without cutting off a write. Otherwise it opens the server again for the
// epoch, if it may.
func (h *handover) close(ctx context.Context, epoch uint64) error {
	k := h.k
	err := h.closePatiently(ctx)
	if err == nil {
		if server, can := k.o.Server.(Swapper); can && h.watch != nil && !h.forced() {
			server.StepDown(ctx)
		}
		return nil
	}
	if h.forced() { // a server that ends can't be closed
		k.o.Log.Warn("shutdown can't wait any longer; disconnecting clients", "group", k.o.Group, "reason", err)
		last, cancel := context.WithTimeout(ctx, 2*killWithin)
		defer cancel()
		return k.shut(last)
	}
	again, cancel := context.WithTimeout(ctx, killWithin)
	defer cancel()
	if back := k.o.Server.Reopen(again); back != nil {
		return k.shut(again)
	}
	k.Inherit(epoch)
	return refusal{err}
}

func (h *handover) closePatiently(ctx context.Context) error {
	polite, cancel := context.WithTimeout(ctx, h.limit)
	defer cancel()
	h.k.endHeartbeat(polite)
	if h.mover == nil {
		return h.k.o.Server.Close(polite, true)
	}
	if err := h.mover.Drain(polite); err != nil {
		return err
	}
	if h.watch != nil && !h.forced() {
		if err := h.watch.AwaitApplied(polite); err != nil {
			return h.whyBehind("the last writes")
		}
	}
	// All has been waited for. A close that runs out of time half-way may be past taking back.
	deadline, _ := polite.Deadline()
	last, cancel := context.WithTimeout(ctx, max(time.Until(deadline), killWithin))
	defer cancel()
	return h.k.o.Server.Close(last, true)
}

// partnerSide is the partner's server as its daemon reported it last.
func (h *handover) partnerSide() proof.Side {
	h.k.mu.Lock()
	defer h.k.mu.Unlock()
	return h.k.standing.side(h.partner.Node)
}

// whyBehind is the reason for a partner that has not applied something.
func (h *handover) whyBehind(what string) error {
	side := h.partnerSide()
	return fmt.Errorf("%s has not replayed %s: %s", side.Node, what, side.WhyBehind())
}
