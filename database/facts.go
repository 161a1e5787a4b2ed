package database

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/db/dbstate"
	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// Served is what the other nodes must know of this server. Obstacle is why this node could not take
// the group from a silent writer, or "".
func (k *Keeper) Served(obstacle string) arbiter.Served {
	now := k.o.Clock()
	k.mu.Lock()
	defer k.mu.Unlock()
	out := arbiter.Served{Life: k.report.Life, Copy: k.copyID, Committed: k.beating.committed}
	if k.report.At != 0 {
		f := k.facts(now)
		f.Obstacle, f.Replication = arbiter.Brief(obstacle), k.reportedReplication(now)
		out.Facts, out.Gist = f.String(), f.Gist()
	}
	return out
}

// announce calls [Options.Changed] if the facts have news.
func (k *Keeper) announce() {
	gist := k.Served("").Gist
	k.mu.Lock()
	news := gist != k.gist
	k.gist = gist
	k.mu.Unlock()
	if news {
		k.o.Changed()
	}
}

// facts sums up the last look and the heartbeats. It is called with the lock.
func (k *Keeper) facts(now time.Duration) proof.Facts {
	g, s := k.standing, k.report.State
	f := proof.Facts{Serial: k.lookedAt, Up: s.Up, Open: s.Writable, Gap: k.missed != "", Lacks: k.lacking.why}
	f.FullDisk, f.Stopped, f.Start, f.NoProver = arbiter.Brief(s.FullDisk), k.report.Stop.Ordered, k.report.Stop.Undo, k.prover == nil
	f.Extra, f.NotSetUp = k.report.Extra != nil, k.report.NotSetUp && k.report.Failed != ""
	f.Refusals, f.Refused, f.Backup = k.refusals.count, k.refusals.why, arbiter.Brief(s.Backup)
	f.LockedOut = s.LockedOut || s.Writable && isLoginError(k.beating.failed)
	if !s.Up {
		f.Runs = s.Process == ProcessRuns
		return f
	}
	f.Breaks = arbiter.Brief(cmp.Or(dbstate.FirstProblem(s, func(p Problem) bool { return p.Breaks }), k.missed))
	if i := slices.IndexFunc(s.Problems, func(found Problem) bool { return found.Breaks }); i >= 0 {
		f.BreaksCode = s.Problems[i].Code
	} else if k.missed != "" {
		f.BreaksCode = problem.WritesLeftOut
	}
	f.Gap = f.Gap || dbstate.FirstProblem(s, func(p Problem) bool { return p.Gap }) != ""
	f.Unsure = arbiter.Brief(s.Unsure)
	if now-k.report.At > lookOverdue {
		f.Unsure = "the check of the database server is overdue"
	}
	if g.Data.Writer == g.Self {
		b := &k.beating
		f.Data, f.Applied, f.Position = b.committed.Data, b.committed.Number, b.position
		f.Waits, f.Beating, f.Unanswered = s.Waits, b.fresh(now) && b.committed.Epoch == g.Data.Epoch, b.unanswered
		if timedOut := b.fails() && k.vitals.ailment == behindLock; b.failed != nil && !f.Beating && !timedOut {
			f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat write failed: "+b.failed.Error()))
		}
		code, text := k.hindrance(now)
		f.HindranceCode, f.Hindrance = code, arbiter.Brief(text)
		// In failsafe mode replies can stay held for long. Commits then end only as clients give up.
		stuck := g.Failsafe && k.holder.holds()
		f.Committing = !f.Beating && s.Writable && !stuck && k.vitals.commitsEnd(now) && k.vitals.ended > b.at
		f.Answered, f.Stranger = g.answered(s.Answering, k.prover != nil)
		return f
	}
	r := &k.reading
	f.Data, f.Applied, f.Received = r.applied.Data, r.applied.Number, r.received
	f.Receiving, f.Acknowledges, f.Applying = s.Connected, s.Acknowledges, s.Applying
	f.Loses = arbiter.Brief(dbstate.FirstProblem(s, func(p Problem) bool { return p.LostByMove }))
	f.Advancing = r.since != 0 && !r.mayStand() && k.report.At-r.since < proof.Standstill-proof.Every/2 // looks come a second apart
	f.Fed = s.Connected && k.vitals.advanced != 0 && now-k.vitals.advanced < proof.Standstill
	if r.failed != nil {
		f.Unsure = cmp.Or(f.Unsure, arbiter.Brief("the heartbeat row can't be read: "+r.failed.Error()))
	}
	f.ReplayBlocked, f.SmallBacklog = k.replayBlocked(now, f), s.Replay.SmallBacklog
	if i := slices.IndexFunc(g.Members, func(m Member) bool { return m.Address == s.Source }); i >= 0 {
		f.Source = g.Members[i].Node
	}
	return f
}

// answered reports whether the ledger's partner acknowledges, and names another replica that does.
// Only a [Prover] is exact: it knows a member that connects from another of its addresses.
func (g Standing) answered(from []netip.Addr, exact bool) (answered bool, stranger string) {
	partner, paired := g.member(g.Data.Partner)
	if m, one := g.answering(from); !paired || one && !exact && m.Node == partner.Node {
		return paired, ""
	}
	for _, at := range from {
		if at.Unmap() != partner.Address.Addr() {
			return false, at.String()
		}
	}
	return len(from) > 0, ""
}

// side is a member's server as its daemon reported it last.
func (g Standing) side(node string) proof.Side {
	m, _ := g.member(node)
	told := m.Told
	told.Life = m.Life
	return proof.SideOf(node, told, g.Data, m.Fresh)
}

// pair is this writer by its own facts, and a member by that one's report.
func (g Standing) pair(own proof.Facts, node string) proof.Pair {
	writer := proof.Side{Node: g.Self, Facts: own, Reports: true, Fresh: true, Trusted: true}
	m, _ := g.member(node)
	return proof.Pair{Writer: writer, Partner: g.side(node), Serial: g.Data.Serial, Life: g.Data.Life, Outdated: m.Outdated}
}

// gists changes when the writer must look again at what another member reports.
func (g Standing) gists() (all string) {
	for _, m := range g.Members {
		if m.Node != g.Self && g.Data.Writer == g.Self {
			all += m.Life + g.side(m.Node).Gist()
		}
	}
	return all
}

// expected is what the server is told of its place.
func (g Standing) expected() Expected {
	var e Expected
	for _, m := range g.Members {
		if m.Node != g.Self {
			e.Members = append(e.Members, m.Peer)
		}
	}
	if partner, _ := g.member(g.Data.Partner); g.Data.Writer == g.Self {
		e.Partner = partner.Peer
	}
	if g.Data.Clean {
		e.Fork = g.Data.Position
	}
	return e
}

// lag is how far a replica is behind, as far as the heartbeats show more than its server admits. A
// server whose applier stands may report no lag at all.
func (g Standing) lag(s State, r reading) time.Duration {
	writer := g.side(g.Data.Writer)
	if !s.Connected || r.failed != nil || !writer.Fresh || writer.Data != r.applied.Data || writer.Applied <= r.applied.Number+1 {
		return s.Lag
	}
	return max(s.Lag, time.Duration(writer.Applied-r.applied.Number)*proof.Every)
}
