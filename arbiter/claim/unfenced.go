package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A database may fail over without a power fence: under protection lease, or by the evidence
// [arbiter.StandbyDetached]. The lease then stops the addresses, and the standby stops the commits.

// recordTerms proposes the terms of a database that this node serves, or is nil if the ledger has them.
// So a reload allows or forbids an unfenced failover without a switchover.
func (f *facts) recordTerms() Action {
	g, self := &f.group, f.cfg.Self
	protection, accept := f.cfg.Protection, f.cfg.Accept
	switch {
	case !f.cfg.Database || f.rec.Sealed() || g.Addresses == "":
	case protection == g.Protection && accept == g.Accept:
	case arbiter.Unfenced(protection, accept) || arbiter.Unfenced(g.Protection, g.Accept):
		return Propose{arbiter.Assign{
			Group: f.cfg.Group, Boot: self, Epoch: g.Epoch, Seen: f.rec.Nodes[self.Node].Renewals, Addresses: g.Addresses, Protection: protection, Accept: accept,
		}}
	}
	return nil
}

// detaches reports whether this standby may take over after a failed fence, and from when on. The
// suspect's lease must be over, and no beat has renewed that since it became the suspect.
func (f *facts) detaches() (at time.Duration, may bool) {
	node := f.group.Suspect.Node
	if !f.group.StandbyHolds() || !f.group.Accept.Takes(arbiter.StandbyDetached) {
		return 0, false
	}
	return min(f.expiresAt(node), f.suspectAt+f.takeover(node)), true
}

// miss is a fence that failed. One that was called off says nothing about the devices.
type miss struct {
	target arbiter.Boot
	at     time.Duration
}

func (p *fenceAttempt) noteMiss(now time.Duration, known *facts, e Fenced) {
	if e.Off || p.onlyReads || p.calledOff {
		return
	}
	if p.lastMiss = (miss{e.Suspect, now}); known.cfg.Shared != nil {
		known.cfg.Shared.lastMiss = p.lastMiss
	}
}

// hasFailed reports whether this node has failed to fence the suspect. Its groups take turns at that,
// so another group's attempt counts.
func (p *fenceAttempt) hasFailed(known *facts) bool {
	counts := func(m miss) bool { return m.target == known.group.Suspect && m.at >= known.suspectAt }
	return counts(p.lastMiss) || known.cfg.Shared != nil && counts(known.cfg.Shared.lastMiss)
}

// WhyNoExpiry says why the end of a lease doesn't free a group under protection lease. It is zero if
// it does, or no node has taken the group.
func WhyNoExpiry(g arbiter.Group) problem.Problem {
	if g.Protection != arbiter.ProtectLease || g.Holder.IsZero() || !g.SuspectMayCommit() {
		return problem.Problem{}
	}
	return problem.NewServerNotProvedOff(g.Suspect.Node,
		"acknowledge commits, because "+g.Holder.Node+" is not taking over as its synchronous standby")
}
