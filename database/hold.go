package database

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/internal/db/hold"
)

// Meter is a [Server] that says cheaply whether commits wait for the partner.
type Meter interface {
	// Progress is called several times a second on an open server, beside any step, and never
	// beside itself.
	Progress(ctx context.Context) (Progress, error)
}

// Progress is how far the partner has confirmed the writer's commits.
type Progress struct {
	// Waits says that the wait for a replica is switched on.
	Waits bool
	// Waiting says that the partner owes an answer. A wait for a lock or for the local disk doesn't
	// count.
	Waiting bool
	// Client says that a commit waits for that answer, or was cut short without it, and isn't
	// solevip's own. It may be left false until a wait has lasted from one call to the next.
	Client bool
	// The partner has all commits up to this call once Confirmed has reached this Written. The unit
	// is the server's own.
	Written, Confirmed uint64
}

// Guard holds back the server's answers to the clients of a group's addresses. A hold outlasts
// this process.
type Guard interface {
	// Hold lets no answer pass from now on.
	Hold() error
	// Release lets answers pass, also those that were held back.
	Release() error
	// Discard destroys the clients' connections with their held answers, and only then ends the
	// hold. Without a hold it does nothing.
	Discard() error
	// Holds reports whether answers are held back.
	Holds() bool
}

const (
	// progressWithin is how long a poll may take before its connection is given up.
	progressWithin = 2 * time.Second
	// quickRetries is how many polls fail before they pause: a server may log each refused login.
	quickRetries = 3
	// loginsRecover covers TCP's retransmission after a hold, and the time that a driver keeps
	// its warning about slow logins.
	loginsRecover = 20 * time.Second
)

// holder polls an open server, and has the guard do what package hold decides. Its methods do
// nothing on nil.
type holder struct {
	meter  Meter
	guard  Guard
	ledger func() hold.Ledger
	clock  func() time.Duration
	log    *slog.Logger
	slow   func() // is called when the server begins to leave polls unanswered
	wake   signal
	held   atomic.Bool // as the guard has it

	releasedAt         atomic.Int64 // by clock; 0 if never
	owed, clientWaited atomic.Int64 // [hold.Machine.Waited], as of the last step

	turn    chan struct{} // guards the rest, and is kept while the guard is called
	open    bool          // from begin until end: also while the server is being closed
	term    uint64        // counts begin and end, so that a poll from before either is ignored
	machine hold.Machine
	since   time.Duration // when the hold began
	answers bool          // the last step had a sample
	failed  string        // the guard's last error; it is logged once
}

// newHolder is nil unless the options have a guard, and a server that is a [Meter].
func newHolder(o Options, ledger func() hold.Ledger, slow func()) *holder {
	meter, can := o.Server.(Meter)
	if !can || o.Guard == nil {
		return nil
	}
	return &holder{
		meter: meter, guard: o.Guard, ledger: ledger, clock: o.Clock, log: o.Log.With("group", o.Group),
		slow: slow, wake: newSignal(), turn: make(chan struct{}, 1),
	}
}

// ledgerForHold is what the ledger says, as far as it may end a hold.
func (k *Keeper) ledgerForHold() hold.Ledger {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch g := k.standing; {
	case g.Data.IsDetached():
		return hold.Detached
	case g.Data.Writer == g.Self && g.Epoch != 0 && g.Data.Epoch == g.Epoch && g.Data.Partner == "":
		return hold.Alone
	}
	return hold.Paired
}

func (h *holder) lock() (unlock func()) {
	h.turn <- struct{}{}
	return func() { <-h.turn }
}

// owedFor is how long the partner has owed its oldest answer.
func (h *holder) owedFor() time.Duration {
	if h == nil {
		return 0
	}
	return time.Duration(h.owed.Load())
}

// holds reports whether answers are held back.
func (h *holder) holds() bool { return h != nil && h.held.Load() }

// delayedLogins reports whether a hold explains slow logins: it also holds the server's greeting.
func (h *holder) delayedLogins() bool {
	if h == nil {
		return false
	}
	held, released := h.held.Load(), time.Duration(h.releasedAt.Load())
	return held || released != 0 && h.clock() < released+loginsRecover
}

// begin starts to watch a server that is open. A hold that is in place goes on.
func (h *holder) begin() {
	if h == nil {
		return
	}
	defer h.lock()()
	if h.open {
		return
	}
	h.open, h.machine = true, hold.Machine{}
	h.term++
	h.wake.send()
}

// end discards what is held. The server must be closed: otherwise a client could connect again,
// and repeat its write.
func (h *holder) end() {
	if h == nil {
		return
	}
	defer h.lock()()
	h.open = false
	h.term++
	h.noteWaits(0, 0)
	if h.guard.Holds() {
		if err := h.guard.Discard(); err != nil {
			h.log.Error("can't reset the client connections whose replies are held back for the standby; these clients keep waiting", "error", err)
			return
		}
		h.log.Warn("reset the client connections that were waiting for the synchronous standby; those clients get an error, not a successful commit")
	}
	h.held.Store(false)
}

// run polls while the server is open, until ctx ends. A hold stays in place then.
func (h *holder) run(ctx context.Context) {
	if h == nil {
		return
	}
	for {
		select {
		case <-h.wake:
			h.watch(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// watch polls until the term is over. While the server is slow to answer, a second goroutine
// decides without it. That one sleeps otherwise: to wake it would cost more than the poll.
func (h *holder) watch(ctx context.Context) {
	term := h.adopt()
	tick, late := time.NewTicker(hold.Every), time.NewTicker(hold.Every)
	defer tick.Stop()
	late.Stop()
	var deputy sync.WaitGroup
	defer deputy.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	deputy.Go(func() {
		for ticks(ctx, late.C) && h.step(term, nil) {
		}
		cancel()
	})
	for failures := 0; ticks(ctx, tick.C); {
		late.Reset(hold.Every)
		s := h.poll(ctx, failures >= quickRetries)
		late.Stop()
		if failures++; s != nil {
			failures = 0
		}
		if ctx.Err() != nil || !h.step(term, s) {
			return
		}
	}
}

// ticks waits for the next tick, and reports false once ctx has ended.
func ticks(ctx context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// adopt takes over a hold that an earlier process left, and returns the term.
func (h *holder) adopt() (term uint64) {
	now := h.clock()
	defer h.lock()()
	if h.open && h.guard.Holds() {
		h.machine, h.since = hold.Inherited(), now
		h.held.Store(true)
		h.log.Warn("solevip has restarted, and keeps blocking replies to clients on the VIP until the standby confirms their commits")
	}
	return h.term
}

// poll is nil if the server gave no answer.
func (h *holder) poll(ctx context.Context, pause bool) *hold.Sample {
	if pause && !ticks(ctx, time.After(lookEvery)) || h.ledger() == hold.Detached {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, progressWithin, errors.New("no response in time"))
	defer cancel()
	p, err := h.meter.Progress(ctx)
	if err != nil {
		return nil // the keeper's look reports a server that doesn't answer
	}
	return (*hold.Sample)(&p)
}

// step decides, and has the guard follow. It reports whether the term goes on.
func (h *holder) step(term uint64, s *hold.Sample) bool {
	now, ledger := h.clock(), h.ledger()
	defer h.lock()()
	if !h.open || h.term != term {
		return false
	}
	if h.answers && s == nil {
		h.slow()
	}
	h.answers = s != nil
	switch err := h.apply(now, h.machine.Step(now, ledger, s)); {
	case err == nil:
		h.failed = ""
	case err.Error() != h.failed:
		h.failed = err.Error()
		h.log.Error("the firewall rules can't hold or release replies to clients; retrying", "error", err)
	}
	if s != nil || h.held.Load() { // a poll without an answer doesn't show that anybody still waits
		h.noteWaits(h.machine.Waited(now))
	} else if ledger == hold.Detached {
		h.noteWaits(0, 0)
	}
	return true
}

func (h *holder) noteWaits(owed, client time.Duration) {
	h.owed.Store(int64(owed))
	h.clientWaited.Store(int64(client))
}

func (h *holder) apply(now time.Duration, v hold.Verdict) error {
	switch held := h.held.Load(); {
	case v == hold.Held && !held:
		h.since = now
		if err := h.guard.Hold(); err != nil {
			h.held.Store(h.guard.Holds())
			return err
		}
		h.log.Warn("blocking replies to clients on the VIP until the standby confirms their commits", "reason", v.String())
	case v != hold.Held && held:
		if err := h.guard.Release(); err != nil {
			return err
		}
		h.releasedAt.Store(int64(now))
		h.log.Info("client traffic on the VIP flows again", "reason", v.String(), "after", (now - h.since).Round(time.Millisecond))
	}
	h.held.Store(v == hold.Held)
	return nil
}
