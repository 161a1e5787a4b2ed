package database

import (
	"context"
	"errors"
	"time"

	"github.com/solevip/solevip/internal/db/proof"
)

// Times of a hand-over that a writer's own fault causes.
const (
	// turnTime is how long a free group is left to the partner.
	turnTime = 10 * time.Second
	// lateReport is how long a partner that may only be late with a report is waited for.
	lateReport = 3 * time.Second
)

// yield is a writer that leaves the group to its partner. It lasts while the ledger has that
// partnership. The keeper's lock guards it.
type yield struct {
	why     string        // "" while this node may have the group
	decided bool          // while it held the group, so its server is killed
	free    time.Duration // since when it no longer holds the group
	taken   bool          // the partner has claimed the group since
	over    bool          // the partner has had its turn
	inVain  int           // how many turns a partner that seemed able did not use
}

// await lets the partner have its turn at a group that this node doesn't hold. A last writer whose
// server is down waits, too: its recovery may take long.
func (y *yield) await(now time.Duration, g Standing, up, able bool) {
	if y.why == "" && !y.over && !up && able {
		y.why = gone.String()
	}
	waited := since(&y.free, now, y.why != "")
	y.taken = y.why != "" && (y.taken || g.Taken)
	switch {
	case y.why == "":
	case !able && (!y.decided || waited >= lateReport):
		*y = yield{inVain: y.inVain}
	case !g.Taken && (y.taken || waited >= turnTime):
		*y = yield{over: true, inVain: y.inVain + 1}
	}
}

// recovery is a former writer whose storage or server ended no commit. It is unfit until it has
// shown that it can write again. The keeper's lock guards it.
type recovery struct {
	why  string
	last Heartbeat // the one that hung
}

// isOver reports whether the server has room, and has applied a heartbeat of another writer.
func (r recovery) isOver(s State, applied Heartbeat) bool {
	return s.Up && s.FullDisk == "" && applied.Number > 0 && (applied.Data != r.last.Data || applied.Number > r.last.Number)
}

// partnerIsComplete reports whether the ledger's partner is entitled to the group, and would ask for it.
func (g Standing) partnerIsComplete() bool {
	m, paired := g.member(g.Data.Partner)
	return paired && m.Alive && m.Life == g.Data.Life && m.Unfit == "" && g.side(m.Node).Trusted
}

// partnerIsAble reports whether the partner could take writes, once it has applied what it has.
// An older release reports no facts.
func (g Standing) partnerIsAble() bool {
	p := g.side(g.Data.Partner)
	return g.partnerIsComplete() && (!p.Reports || p.Up && p.Breaks == "" && p.FullDisk == "" && !p.Stopped)
}

// partnerIsReady reports whether the partner could take writes soon after a failover begins.
func (g Standing) partnerIsReady() bool {
	return g.partnerKeepsUp() || g.partnerIsAble() && g.side(g.Data.Partner).CatchesUp(g.Heartbeat.Number)
}

// partnerKeepsUp reports whether the partner could take writes within moments.
func (g Standing) partnerKeepsUp() bool {
	p := g.side(g.Data.Partner)
	return g.partnerIsAble() && (!p.Reports || p.Applying && g.Heartbeat.Number <= p.Applied+proof.MaxLag)
}

// weigh decides whether a writer leaves the group to its partner. It is called with the lock.
func (k *Keeper) weigh(now time.Duration) {
	k.noteAilment(now)
	g, y := k.standing, &k.yield
	if k.serves != 0 && y.why == "" || k.recovery.isOver(k.report.State, k.reading.applied) {
		k.recovery = recovery{}
	}
	switch {
	case !g.undecided() || k.report.At == 0 || k.report.Stop.Ordered:
		*y = yield{}
	case g.Epoch == 0:
		y.await(now, g, k.report.Up, g.partnerIsAble() && !k.breached && k.missed == "")
	case y.decided:
	case !k.mustYield(now):
		*y = yield{inVain: y.inVain}
		expire(k.downDue, k.vitals.stalled(now), k.o.DownAfter)
	default:
		a := k.vitals.ailment
		*y = yield{why: a.String(), decided: true, inVain: y.inVain}
		if a == onStorage || a == onServer || a == heartbeatsFail {
			k.recovery = recovery{y.why, Heartbeat{Data: g.Heartbeat.Data, Number: max(g.Heartbeat.Number, k.beating.committed.Number) + 1}}
		}
	}
}

// mustYield reports whether the partner is known to do better than this holder. Each turn that the
// partner did not use doubles the patience, so that a slow start comes to its end.
func (k *Keeper) mustYield(now time.Duration) bool {
	g, a := k.standing, k.vitals.ailment
	limit := k.tolerance()
	if k.serves != 0 && g.partnerIsReady() {
		limit = k.o.DownAfter
	}
	long := k.vitals.stalled(now) >= limit<<min(k.yield.inVain, 10)
	switch {
	case !a.isOwn() || k.missed != "" || k.breached || (g.Aside || g.CutOff) && a != gone:
		return false
	case a != gone && k.vitals.cutOff != 0 && now-k.vitals.cutOff < k.o.DownAfter:
		return false // after a snapshot of all disks, the ledger's may thaw before this one
	case a == gone && k.serves != 0 && !g.Aside && g.partnerIsReady():
		return true
	case a == silent && k.vitals.unseen != 0 && now-k.vitals.unseen < k.o.DownAfter:
		return false
	case a == gone || a == silent:
		return long && g.partnerIsAble()
	}
	return long && g.partnerIsReady()
}

// yields reports whether this holder has decided to leave the group to its partner.
func (k *Keeper) yields() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.yield.decided
}

// keepsPartner reports whether a partner that seems silent must stay, because this writer could
// not write alone either. A disk that hangs also stops what is sent to the partner. It is called
// with the lock.
func (k *Keeper) keepsPartner(now time.Duration) bool {
	a := k.vitals.ailment
	return a.isOwn() && !k.vitals.commitsEnd(now) && (a == onStorage || !k.standing.Aside && k.standing.partnerIsReady())
}

// abandon ends the server of a writer that yields. A close would let it finish commits that the
// partner lacks; after a kill, its start as a replica drops them.
func (k *Keeper) abandon(ctx context.Context) error {
	kill, cancel := context.WithTimeout(ctx, killWithin)
	defer cancel()
	var err error
	if !k.Report().Exiting || !k.look(ctx).Exiting { // a kill would wait until its memory is freed
		err = k.o.Server.Kill(kill)
	}
	k.cancelHeartbeat(ctx, 0)
	if err == nil {
		return nil
	}
	polite, cancel := context.WithTimeout(ctx, lookEvery)
	defer cancel()
	if closed := k.o.Server.Close(polite, false); closed != nil {
		return errors.Join(err, closed)
	}
	return nil
}
