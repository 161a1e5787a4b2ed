package claim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// fenceAttempt tracks the fencing of a group's suspect. It has three steps: record the intent in
// the ledger, cut the power, and record the result.
type fenceAttempt struct {
	running   bool          // a fence is under way here
	calledOff bool          // that fence was called off
	onlyReads bool          // that fence has lost the right to send commands
	ifOff     bool          // see [Fence.IfOff]
	target    arbiter.Boot  // of the newest attempt
	commanded arbiter.Boot  // the last suspect whose device got a command
	proof     *Fenced       // an outcome that the ledger does not have yet
	retryAt   time.Duration // when the next attempt may begin
	misses    int           // how many attempts failed in a row
	failure   string        // how the last one failed
	lastMiss  miss
}

// may reports whether this node still has the right to fence. It must own the epoch, the suspect
// must be one that may be fenced, and a running fence must still have that suspect as its target.
func (p *fenceAttempt) may(now time.Duration, known *facts, owns bool) bool {
	return owns && known.mayBeFenced(now) && (!p.running || p.target == known.group.Suspect)
}

// next is what the holder of an epoch does while somebody else may still have the addresses up. A
// proposal may be made if free is set.
func (p *fenceAttempt) next(now time.Duration, known *facts, owns, free bool) (Action, reason) {
	group, suspect := known.group, known.group.Suspect
	other, open := known.rec.OpenFence(suspect.Node)
	assumed, may := known.assumes()
	detached, mayDetach := known.detaches()
	leased := group.Protection == arbiter.ProtectLease
	switch {
	case !leased && now < known.heldBack:
		return nil, because(problem.Maintenance, known.maintenance())
	case !leased && known.mayRelease(now):
		return nil, becausef(problem.ReasonSuspectMayRelease, "%s has lost the lease but is responding; it will be fenced unless it releases the group", suspect.Node)
	case known.spared(now).given():
		return nil, known.withTrouble(known.spared(now))
	case !leased && now < known.heardBy():
		return nil, becausef(problem.ReasonSuspectMayReconnect, "the ledger was unavailable until now; waiting to see whether %s renews its lease", suspect.Node)
	case !leased && !known.needsNoWait(now) && now < known.reconnectedBy():
		return nil, becausef(problem.ReasonSuspectMayReconnect, "%s is given time to reconnect to the cluster, and will be fenced unless it does", suspect.Node)
	case known.sparesReturned(now).given():
		return nil, known.sparesReturned(now)
	case !p.may(now, known, owns) && now >= known.heldBack:
		return nil, becausef(problem.ReasonAwaitingLedger, "waiting for this node's lease renewal before taking over from %s", suspect.Node)
	case leased && group.SuspectMayCommit():
		return nil, reasonOf(WhyNoExpiry(group))
	case leased && free:
		return known.clearSuspect(arbiter.Clear{Evidence: arbiter.Expired}), becausef(problem.ReasonAwaitingLedger, "the lease of %s expired", suspect.Node)
	case leased || p.proof != nil:
		return nil, awaitingLedger
	case may && now >= assumed && free:
		return known.assume(), becausef(problem.ReasonAwaitingLedger, "the watchdog of %s must have reset it", suspect.Node)
	case p.running:
		return nil, because(problem.ReasonFencing, "fencing "+suspect.Node)
	case mayDetach && p.hasFailed(known) && now >= detached && free:
		return known.clearSuspect(arbiter.Clear{Evidence: arbiter.StandbyDetached}),
			becausef(problem.ReasonAwaitingLedger, "fencing %s failed, so its synchronous standby takes over without a power-off", suspect.Node)
	case mayDetach && p.hasFailed(known) && now >= detached:
		return nil, awaitingLedger
	case known.sparesVoter().given():
		return nil, known.sparesVoter()
	case now < p.retryAt:
		return nil, becausef(problem.NotProvedOff, "fencing %s failed (%s); trying again", suspect.Node, p.failure).ifOff(suspect.Node)
	case open && known.elsewhere(other, now):
		return nil, becausef(problem.ReasonFencing, "%s is fencing %s for %s", other.By.Node, suspect.Node, other.For())
	case !free:
		return nil, awaitingLedger
	case !open || !known.intends(other):
		return Propose{arbiter.Intent{
			Group: known.cfg.Group, Boot: known.cfg.Self, Epoch: group.Epoch, Suspect: suspect, Restore: known.cutsRunningNewBoot(now, suspect),
			Rival: arbiter.Rival{Boot: other.By, Renewals: known.rec.Nodes[other.By.Node].Renewals},
		}}, because(problem.ReasonFencing, "preparing to fence "+suspect.Node)
	case now-known.renewedAt > 2*RenewInterval(known.cfg.TTL): // the intent was the first thing agreed after a pause
		return nil, awaitingLedger
	}
	p.running, p.target, p.ifOff = true, suspect, now < known.reconnectedBy()
	fence := Fence{Group: known.cfg.Group, Suspect: suspect, Epoch: group.Epoch, Restore: known.cutsNewBoot(suspect)}
	fence.IfOff = p.ifOff
	return fence, because(problem.ReasonFencing, "fencing "+suspect.Node)
}

// ended takes what came of a fence.
func (p *fenceAttempt) ended(now time.Duration, e Fenced) {
	p.running, p.calledOff, p.onlyReads, p.proof = false, false, false, &e
	if e.Commanded {
		p.commanded = e.Suspect
	}
	if !e.Off {
		p.misses++
		p.retryAt, p.failure = now+backoff(p.misses), cmp.Or(e.Causes.String(), e.Outcome+": "+e.Detail)
	}
}

// settle gives the ledger the outcome that it does not have yet, whoever holds the group by now:
// the target's power is a fact. It is nil when there is none, or no proposal may be made (free).
func (p *fenceAttempt) settle(known *facts, free bool) Action {
	if p.proof == nil {
		return nil
	}
	switch open, awaited := known.awaits(*p.proof); {
	case !awaited:
		p.proof = nil
	case free:
		return p.report(known, open)
	}
	return nil
}

func (p *fenceAttempt) report(known *facts, open arbiter.Fence) Action {
	e := p.proof
	if e.Off {
		restore := p.commanded == e.Suspect && known.cutsNewBoot(e.Suspect)
		return known.clearSuspect(arbiter.Clear{Suspect: e.Suspect, Evidence: arbiter.PowerOffVerified, Method: e.Method, Detail: e.Detail, Restore: restore})
	}
	return Propose{arbiter.Report{
		Boot: known.cfg.Self, Target: e.Suspect, Group: open.Group, Epoch: open.Epoch, Method: e.Method, Outcome: e.Outcome, Detail: e.Detail,
		Causes: string(e.Causes),
	}}
}

// answered takes the ledger's answer to a report, or to other evidence.
func (p *fenceAttempt) answered(e Proposed) {
	refused := arbiter.RefusedAs(e.Err) != ""
	switch c := e.Command.(type) {
	case arbiter.Clear:
		if e.Err == nil {
			p.proof, p.misses, p.failure = nil, 0, ""
		} else if refused && c.Evidence == arbiter.PowerOffVerified {
			p.proof = nil
		}
	case arbiter.Report:
		if e.Err == nil || refused {
			p.proof = nil
		}
	}
}

// maxMisses is how many fences in a row may fail before another member has a go.
const maxMisses = 3

// yields says why the epoch is to be given back after a fence, or "": when several failed it may be
// our path to the suspect's devices that is broken, and another member is there to try its own.
// Nothing is under way then, and the suspect stays the suspect: the next owner must prove it off as
// well.
func (p *fenceAttempt) yields(now time.Duration, known *facts, e Fenced) string {
	other := slices.ContainsFunc(known.cfg.Peers, func(name string) bool {
		return name != e.Suspect.Node && name != known.cfg.Self.Node && known.alive(name, now) && known.maySucceed(name)
	})
	if e.Off || p.misses%maxMisses != 0 || !other || !known.mine() || known.group.Suspect != e.Suspect {
		return ""
	}
	return fmt.Sprintf("fencing %s failed %d times (%s), so another member tries", e.Suspect.Node, p.misses, p.failure)
}
