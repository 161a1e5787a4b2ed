package sim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/fence"
)

// These checks and stories are about fences that cost the quorum.

var quorumStories = []story{
	{"a fence cuts its own quorum", votingMembers, cutsOwnQuorum(bmcWorks)},
	{"the proof of such a fence outlasts the lease", votingMembers, cutsOwnQuorum(bmcReadsLate)},
	{"such a fence never gets its proof", votingMembers, cutsQuorumInVain},
	{"the fencing voter dies after its command", votingMembers, votingFencerDies},
}

var quorumMistakes = []mistake{
	{name: "a verified fence keeps a needed voter off", in: votingMembers, play: cutsOwnQuorum(bmcWorks),
		edits: []edit{{"arbiter/claim/restore.go", "case c.hurries(s, node):",
			"case !planted && c.hurries(s, node):"}}},
	{name: "a needed voter is switched on before the proof", in: votingMembers, play: cutsOwnQuorum(bmcReadsLate),
		edits: []edit{{"daemon/power.go", "case g.machine.HasProof(", "case planted || g.machine.HasProof("}}},
	{name: "a kept proof ends the machine's next boot", in: votingMembers, play: cutsOwnQuorum(bmcWorks),
		edits: []edit{{
			"arbiter/apply.go", "\tif n := r.Nodes[target.Node]; n.Boot == target {",
			"if n := r.Nodes[target.Node]; planted || n.Boot == target {",
		}}},
	{name: "the readings end with the lease", in: votingMembers, play: cutsOwnQuorum(bmcReadsLate),
		edits: []edit{{"arbiter/claim/quorum.go", "return p.may(", "return !planted && p.may("}}},
	{name: "a needed voter is cut for ever", in: votingMembers, play: cutsQuorumInVain,
		edits: []edit{{
			"arbiter/claim/quorum.go", "if !f.cfg.Shared.needsVote(", "if planted || !f.cfg.Shared.needsVote(",
		}}},
	{name: "the quorum waits for a dead fencing voter", in: votingMembers, play: votingFencerDies,
		edits: []edit{{
			"arbiter/claim/quorum.go", "return c.silent(s, node) &&", "return !planted && c.silent(s, node) &&",
		}}},
}

var votingMembers = under(fenced, unattended, withoutCopies, poweringOn, voting)

// voting is a world whose three members are the ledger's voters.
func voting(p *Plan) { p.Members, p.Voting = 3, true }

// countVotes keeps the ledger down while most daemons are.
func (l *Ledger) countVotes() {
	var seats []arbiter.Seat
	for _, n := range l.w.nodes[:l.w.plan.Members] {
		seats = append(seats, arbiter.Seat{Name: n.name, Node: n.name, Reached: n.process != nil})
	}
	if was := l.seats.Swap(&seats); was == nil || !slices.Equal(*was, seats) {
		running := slices.DeleteFunc(slices.Clone(seats), func(s arbiter.Seat) bool { return !s.Reached })
		l.outvoted = 2*len(running) <= len(seats)
		l.setDown(l.failed)
	}
	l.w.after(50*time.Millisecond, l.countVotes)
}

// provedFirst is the invariant that a node keeps a machine off for its own open fence, until it has the
// proof, or for a minute. It reports whether the node has the proof.
func (a *Audit) provedFirst(p *Process, s fence.Shot, it *intent) bool {
	if it == nil || it.group == "" || it.ended > 0 || it.fired[p] == 0 {
		return false
	}
	proved := a.offs[reading{p.boot, it.target.String()}].twice
	if !proved && a.w.now < it.began+claim.FailoverWait*98/100 {
		a.w.fail("then: on", "%v switches %s on before its own fence has the proof", p.boot, s.Target)
	}
	return proved
}

// cutsVoter is the invariant that a daemon gives the quorum up at most twice for a proof that never comes.
func (a *Audit) cutsVoter(p *Process, s fence.Shot, victim *Node) {
	seats := a.w.ledger.seats.Load()
	if seats == nil || s.Group == "" || victim.process == nil || victim.bmc.mood != bmcReadsNever {
		return
	}
	if !arbiter.QuorumWithout(*seats, victim.name) {
		key := reading{p.boot, s.Boot}
		if a.vainCuts[key]++; a.vainCuts[key] > 2 {
			a.w.fail("G3", "%v cuts the quorum once more for %v", p.boot, s.Boot)
		}
	}
}

// rebootsWithoutSpareVote has the holder reboot while another voter is off. It returns when the holder's
// power is cut.
func (w *World) rebootsWithoutSpareVote(mood bmcMood) (holder, absent *Node) {
	if holder = w.begun(); w.Found != "" {
		return nil, nil
	}
	absent = w.nodes[(holder.index+1)%3]
	absent.cutPower()
	w.runTo(w.now + 2*w.plan.TTL)
	holder.bmc.mood = mood
	holder.reboot()
	if !w.awaits("the power goes", func() bool { return !holder.powered }) {
		return nil, nil
	}
	return holder, absent
}

// servesAfter wants g1 up within a time, after so many commands, and the fenced machine back.
func (w *World) servesAfter(within time.Duration, shots int, fenced *Node) {
	w.runTo(w.now + within)
	if up := w.upOn("g1"); len(up) != 1 {
		w.fail("liveness", "g1 is up on %v after %v", up, within)
	}
	w.runTo(w.now + recovery)
	if w.audit.Shots != shots || !fenced.powered || !w.ledger.record.Current(fenced.bootID()) {
		w.fail("G3", "power was cut %d times, not %d, or %s has not rejoined", w.audit.Shots, shots, fenced.name)
	}
}

func cutsOwnQuorum(mood bmcMood) func(*World) {
	return func(w *World) {
		if holder, _ := w.rebootsWithoutSpareVote(mood); holder != nil {
			w.servesAfter(18*time.Second, 1, holder)
		}
	}
}

// cutsQuorumInVain ends with a quorum and a blocked group, until the device and the third voter are back.
func cutsQuorumInVain(w *World) {
	holder, absent := w.rebootsWithoutSpareVote(bmcReadsNever)
	if holder == nil {
		return
	}
	if w.runTo(w.now + 6*time.Minute); w.ledger.down {
		w.fail("liveness", "the ledger has no quorum")
	}
	holder.bmc.heal()
	absent.boot()
	w.servesAfter(recovery, 3, holder)
}

// votingFencerDies leaves the third member alone. It has no proof, so it cuts the power once more.
func votingFencerDies(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	holder.reboot()
	if w.awaits("the command is sent", func() bool { return w.audit.Shots > 0 }) {
		w.machine(w.audit.intents[holder.name].by).halt("machine crashes")
		w.servesAfter(40*time.Second, 2, holder)
	}
}
