package database

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/proof"
)

// beating is what the writer knows of its heartbeats. The keeper's lock guards it.
type beating struct {
	committed  arbiter.Heartbeat // the newest that ended in order
	position   string            // its place in the log
	at         time.Duration     // when it ended
	life       string            // of the server that committed it; "" once that was down
	unanswered bool              // since then a commit has waited for the partner in vain
	failed     error             // of the newest attempt
	unlogged   time.Duration     // when one last failed with [ErrNotLogged]

	began  time.Duration      // of the one under way; 0 without one
	cancel context.CancelFunc // of that
	done   chan struct{}      // closed when that has returned; nil before the first
}

// fresh reports whether a heartbeat was committed a moment ago.
func (b *beating) fresh(now time.Duration) bool { return b.at != 0 && now-b.at <= proof.Fresh }

// sameServer reports whether a server is the one that committed the newest heartbeat, and has run since.
func (b *beating) sameServer(s State) bool { return b.life != "" && b.life == s.Life }

// fails reports whether the server could not commit the newest heartbeat.
func (b *beating) fails() bool {
	return b.failed != nil && !errors.Is(b.failed, ErrUnconfirmed) && !errors.Is(b.failed, ErrNotLogged) && !isLoginError(b.failed)
}

// underWay is how long the heartbeat under way has taken.
func (b *beating) underWay(now time.Duration) time.Duration {
	if b.began == 0 {
		return 0
	}
	return now - b.began
}

// reading is what a replica has of the heartbeats. The keeper's lock guards it.
type reading struct {
	applied  Heartbeat
	since    time.Duration // when that was first read
	undated  bool          // the look before that read none, so it may have been applied long ago
	received uint64
	failed   error
}

// mayStand reports whether several heartbeats wait behind one of unknown age.
func (r *reading) mayStand() bool {
	return r.undated && r.received >= r.applied.Number+uint64(proof.Standstill/proof.Every)
}

// beat commits a heartbeat every second while this node is the writer, until ctx ends.
func (k *Keeper) beat(ctx context.Context, server Prover) {
	tick := time.NewTicker(proof.Every)
	defer tick.Stop()
	for commits := ""; ctx.Err() == nil; {
		k.noteCrammed(ctx, commits)
		k.beatOnce(ctx, server)
		commits = k.commitsOnFullDisk(ctx)
		select {
		case <-tick.C:
		case <-k.opened:
			tick.Reset(proof.Every)
		case <-ctx.Done():
		}
	}
}

func (k *Keeper) beatOnce(ctx context.Context, server Prover) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stopped, now, done := k.stopped().Ordered, k.o.Clock(), make(chan struct{})
	defer close(done)
	k.mu.Lock()
	g, s := k.standing, k.report.State
	if !s.Up && s.Process == ProcessRuns && !s.Hangs { // it may be too busy for a look, and still commit
		s = k.vitals.answered
	}
	// It would only be one more commit that waits. One that reaches no log doesn't, and shows the gap.
	// While a partner may be dropped, only a heartbeat tells whose fault the silence is.
	doubted := errors.Is(k.beating.failed, ErrNotLogged) || g.Data.Partner != "" && (!k.o.Never || k.beating.fails() || s.FullDisk != "")
	inVain := (s.Waits || k.o.Never) && len(s.Answering) == 0 && !doubted
	open := k.writes() && s.Writable && !stopped && k.lacking.why == ""
	due, unchecked := open && !inVain, open && !k.beating.sameServer(s)
	if due {
		k.beating.began, k.beating.cancel, k.beating.done = now, cancel, done
	}
	k.mu.Unlock()
	if !due {
		if unchecked { // no partner answers a server with older data
			k.checkData(ctx, g)
		}
		return
	}
	var position string
	h, err := k.nextHeartbeat(ctx, server, g)
	if err == nil {
		position, err = server.CommitHeartbeat(ctx, h)
	}
	if err != nil && ctx.Err() != nil {
		err = context.Canceled
	}
	k.beaten(arbiter.Heartbeat{Data: h.Data, Epoch: g.Epoch, Number: h.Number}, position, s.Life, err)
}

// wakeHeartbeat has the first heartbeat of an epoch begin at once.
func (k *Keeper) wakeHeartbeat() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if b := &k.beating; k.writes() && b.committed.Epoch != k.serves && b.began == 0 && b.failed == nil {
		k.opened.send()
	}
}

// nextHeartbeat goes on from the server's row. That may be older than the newest one: an
// administrator may load a dump, or drop the table. If the server has restarted as well, older data
// were put in its place, and somebody opened them.
func (k *Keeper) nextHeartbeat(ctx context.Context, server Prover, g Standing) (Heartbeat, error) {
	k.mu.Lock()
	b := k.beating // before the row: a heartbeat may end meanwhile
	k.mu.Unlock()
	row, err := server.LastHeartbeat(ctx)
	if err != nil {
		return row, err
	}
	if b.committed.Epoch == g.Epoch {
		g.Heartbeat = b.committed
	}
	if why := g.lacksHeartbeat(row); why != "" {
		if s := k.look(ctx); !s.Up || !b.sameServer(s) {
			return row, k.refuse(s, why)
		}
		row = Heartbeat{Data: g.Heartbeat.Data, Number: g.Heartbeat.Number}
	}
	return Heartbeat{Data: cmp.Or(row.Data, rand.Text()), Number: row.Number + 1}, nil
}

// checkData notes what an open server's data lack. A row that can't be read holds nothing up.
func (k *Keeper) checkData(ctx context.Context, g Standing) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	_, _ = k.nextHeartbeat(ctx, k.prover, g)
}

// stillTheData refuses to drop the partner of a server that somebody has started open with older data.
func (k *Keeper) stillTheData(ctx context.Context, g Standing) error {
	k.mu.Lock()
	known := k.report.Waits && k.beating.sameServer(k.report.State)
	k.mu.Unlock()
	if k.prover == nil || known {
		return nil
	}
	k.checkData(ctx, g)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.lacking.why == "" {
		return nil
	}
	return errors.New(k.lacking.why)
}

// beaten notes how a heartbeat ended.
func (k *Keeper) beaten(h arbiter.Heartbeat, position, life string, err error) {
	now := k.o.Clock()
	k.mu.Lock()
	b := &k.beating
	first := b.failed == nil
	switch b.began, b.failed = 0, err; {
	case errors.Is(err, context.Canceled): // the server closes
		b.failed, err = nil, nil
	case err == nil:
		b.committed, b.position, b.at, b.life, b.unanswered = h, position, now, life, false
		k.vitals.commit(now)
		k.late.Reset(proof.Fresh + time.Millisecond)
	case errors.Is(err, ErrUnconfirmed):
		b.unanswered = true
	case errors.Is(err, ErrNotLogged):
		b.unlogged = now
		k.miss("commits are missing from the primary's replication log")
		k.again()
	}
	k.mu.Unlock()
	if err != nil && first {
		k.o.Log.Info("solevip's periodic test write (heartbeat) failed on the primary", "group", k.o.Group, "error", err)
	}
	k.announce()
}

// heartbeatGrace is how long a server that is about to close waits for the heartbeat under way.
const heartbeatGrace = 200 * time.Millisecond

// endHeartbeat returns when no heartbeat is under way. The caller has made sure that none begins.
func (k *Keeper) endHeartbeat(ctx context.Context) { k.cancelHeartbeat(ctx, heartbeatGrace) }

func (k *Keeper) cancelHeartbeat(ctx context.Context, grace time.Duration) {
	k.mu.Lock()
	cancel, done := k.beating.cancel, k.beating.done
	k.mu.Unlock()
	if done == nil {
		return
	}
	for _, patience := range []time.Duration{grace, lookEvery} { // a server that hangs is closed all the same
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(patience):
		}
		cancel()
	}
}

// read finds which heartbeats a replica has applied and received.
func (k *Keeper) read(ctx context.Context, server Prover, g Standing) reading {
	ctx, cancel := context.WithTimeout(ctx, proof.Fresh-proof.Every)
	defer cancel()
	row, err := server.LastHeartbeat(ctx)
	out := reading{applied: row, received: row.Number, failed: err}
	writer := g.side(g.Data.Writer)
	if err != nil || writer.Position == "" || writer.Applied <= row.Number {
		return out
	}
	has, err := server.HasReceived(ctx, writer.Position)
	if out.failed = err; has {
		out.received = writer.Applied
	}
	return out
}

// update takes a newer reading.
func (r *reading) update(now time.Duration, is reading) {
	switch {
	case is.failed != nil:
		r.failed = is.failed
		return
	case is.applied == r.applied:
		is.since, is.undated = r.since, r.undated
	default:
		is.since, is.undated = now, r.applied.Number == 0
	}
	if is.applied.Data == r.applied.Data && is.applied.Number >= r.applied.Number {
		is.received = max(is.received, r.received) // the writer's newest may be on its way
	}
	*r = is
}
