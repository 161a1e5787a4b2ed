package ledgers

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode"
	"github.com/solevip/solevip/test/sim/exception"
)

// rule is something that must hold in every history. The rules use these words:
//
//   - A node is healthy while its daemon runs and was not told to end. Its disk matters only
//     during the start. A sound disk finishes each write within soundWrite.
//   - One node reaches another while it can connect to it, and packets pass both ways within
//     soundDelay, and no connection is reset. The other need not be able to connect back.
//   - A sound majority is a majority of the voters that are healthy, have sound disks, and all
//     reach each other. The other voters may be dead, cut off in any direction, or have any disk,
//     and one of them may lead.
//     But no packet between two voters may be late: a leader behind a slow link keeps its office.
//   - A node is served while it is healthy and reaches every voter of one sound majority.
type rule string

const (
	// No two machines have a group's address up, or its service promoted.
	twoHolders rule = "two holders"
	// A group comes up with a higher epoch than before, or at the same boot with the same epoch.
	epochFalls rule = "an epoch does not rise"
	// After a voter was put back to a snapshot, nobody is granted a group whose lease still runs.
	leaseForgotten rule = "a forgotten lease is not awaited"
	// A served holder is shot only if another node had a beat agreed while this one was not served.
	// That must be after the holder's own last beat, and within the last renewalBound. So an outage that
	// ends for all at once costs nobody's power.
	shotServed rule = "a healthy node is shot"
	// No node is shot whose lease ran when the fencer began its last look at the ledger.
	shotRenewing rule = "a node is shot that renews"
	// A node that one majority serves throughout renewalBound has a renewal agreed in that time. A
	// daemon that has not registered yet may first have to watch its former boot for the takeover
	// time.
	renewalLate rule = "no beat is agreed"
	// Only one node appends entries as the leader of a term.
	twoLeaders rule = "two leaders in one term"
	// A node leaves the quorum only after a write that failed.
	leftSound rule = "a sound node leaves the quorum"
	// When disks freeze in a calm cluster, every group stays up where it is. Without failsafe, that
	// needs a majority of sound disks.
	freezeMoves rule = "a frozen disk costs a lease"
	// A daemon ends only when it is told to, or has left the quorum.
	endedByItself rule = "a daemon ends"
	// When all faults are over, every group comes up.
	staysDown rule = "a group stays down"
	// When a holder crashes in a calm cluster, its groups are up within failoverBound.
	failoverLate rule = "a failover is late"
)

// renewalBound is how long a served node may be without an agreed renewal. It is the sum of the
// time in which a dead connection or a dial is given up, two elections, and the pause between two
// renewals. Raft's timeouts are random, so it has no bound of its own: a third election is only
// unlikely.
func (p plan) renewalBound() time.Duration {
	const election, redialPause = 4, 5 * time.Second // heartbeats; arbiter/remote's longest
	bound := p.deadPeer() + 2*election*p.timing.Heartbeat + p.timing.RenewInterval
	if p.kind == remotely {
		bound += redialPause
	}
	return bound
}

// failoverBound is the liveness bound of docs/safety.md. The takeover time is ttl × 1.01 + margin.
func (p plan) failoverBound() time.Duration {
	return p.timing.Takeover + fenceTime + 100*time.Millisecond
}

// audit judges a history while it runs.
type audit struct {
	w     *world
	rule  rule // the first that was broken
	found string
	count count
	worst map[string]time.Duration // the longest waits, by name

	majorities [][]*machine
	served     map[*machine][]time.Duration // since when, by each of the majorities; never: not now
	behind     map[*machine]time.Duration   // when another node last had a beat agreed and this one was not served
	epochs     map[string]lease             // by group
	leaders    map[uint64]*machine          // by term
	forgotten  *machine                     // a holder whose epochs the ledger has lost
	term       uint64                       // the newest with a leader
}

type lease struct {
	epoch uint64
	boot  arbiter.Boot
}

const never = time.Duration(1 << 62)

// count is how often each thing happened.
type count map[string]int

const (
	renewals      = "beats"
	elections     = "elections"
	handOvers     = "hand-overs" // seen only without TLS
	lateElections = "late elections"
	moves         = "moves"
	shots         = "shots"
	outages       = "outages"
	failovers     = "timed failovers"
	failedDisks   = "failed disks"
	promises      = "promises" // to a holder that has outlived its last beat's lease
	lapses        = "lapses"   // of the lease of a member that was served throughout
)

func newAudit(w *world) audit {
	a := audit{
		w: w, count: count{}, worst: map[string]time.Duration{}, served: map[*machine][]time.Duration{}, behind: map[*machine]time.Duration{},
		epochs: map[string]lease{}, leaders: map[uint64]*machine{},
	}
	for set := range uint(1) << len(w.voters) {
		if bits.OnesCount(set) != len(w.voters)/2+1 {
			continue
		}
		var majority []*machine
		for i, m := range w.voters {
			if set>>i&1 == 1 {
				majority = append(majority, m)
			}
		}
		a.majorities = append(a.majorities, majority)
	}
	for _, m := range w.machines {
		a.served[m], a.behind[m] = slices.Repeat([]time.Duration{never}, len(a.majorities)), -never
	}
	return a
}

// broken ends the history.
func (a *audit) broken(r rule, format string, args ...any) {
	if w := a.w; !w.over {
		a.rule, a.found = r, fmt.Sprintf("%s: at %.3f s %s", r, w.now().Seconds(), fmt.Sprintf(format, args...))
		w.log("BROKEN %s", a.found)
		w.over = true
	}
}

func (a *audit) measure(name string, d time.Duration) { a.worst[name] = max(a.worst[name], d) }

func (m *machine) healthy() bool {
	return m.running != nil && !m.running.ending && (m.running.daemon != nil || m.disk.sound())
}

func (m *machine) reachesAll(voters []*machine) bool {
	return m.healthy() && !slices.ContainsFunc(voters, func(v *machine) bool { return !m.w.net.sound(m, v) })
}

// changed follows every change to a machine or the network.
func (w *world) changed() {
	w.net.changed()
	a := &w.audit
	a.checkRenewals()
	for i, majority := range a.majorities {
		sound := w.net.prompt() && !slices.ContainsFunc(majority, func(v *machine) bool { return !v.disk.sound() || !v.reachesAll(majority) })
		for _, m := range w.machines {
			if since := &a.served[m][i]; sound && m.reachesAll(majority) {
				*since = min(*since, w.now())
			} else {
				*since = never
			}
		}
	}
}

// servedSince is since when one majority has served a node, or never.
func (a *audit) servedSince(m *machine) time.Duration { return slices.Min(a.served[m]) }

// waited is for how long a node has been served without an agreed beat.
func (a *audit) waited(p *process) time.Duration {
	d := a.w.now() - max(a.servedSince(p.machine), p.agreed)
	if !p.registered {
		d -= a.w.plan.timing.Takeover
	}
	return d
}

func (a *audit) checkRenewals() {
	for _, m := range a.w.machines {
		if p := m.running; p != nil && a.waited(p) > a.w.plan.renewalBound() {
			a.broken(renewalLate, "%s has been served by a sound majority for %v without one; the bound is %v", m, a.waited(p), a.w.plan.renewalBound())
		}
	}
}

func (a *audit) agreed(p *process, c arbiter.Command, sent time.Duration) {
	w := a.w
	switch c.(type) {
	case arbiter.Renew, arbiter.Register:
	default:
		w.log("%s: agreed: %v", p.name, c)
		return
	}
	a.checkRenewals()
	a.measure("beat", a.waited(p))
	if pause := w.now() - p.agreed; p.registered && pause > w.plan.timing.TTL/2 {
		w.log("%s: a beat is agreed after %v, served for %v of them", p.name, pause, max(0, a.waited(p)))
	}
	if t := w.plan.timing; p.registered && a.servedSince(p.machine) <= p.sent && w.now() > p.sent+t.TTL-t.Margin && !p.arbiter {
		w.log("%s: its lease ended though it was served throughout", p.name)
		a.count[lapses]++
	}
	a.count[renewals]++
	p.registered, p.sent, p.agreed = true, sent, w.now()
	for _, m := range w.members {
		if m != p.machine && m.cluster == p.cluster && a.servedSince(m) == never {
			a.behind[m] = w.now()
		}
	}
}

// shot judges a command that cuts a running machine's power. The argument checked is when the
// fencer began its last read of the ledger.
func (a *audit) shot(by *process, m *machine, boot string, checked time.Duration) {
	w, p := a.w, m.running
	w.log("%s shoots %s", by.name, m)
	a.count[shots]++
	if p == nil || p.boot.String() != boot { // a machine that has booted since is no holder
		return
	}
	known := p.registered && p.agreed < checked // the fencer can know of its last beat
	switch {
	case known && checked < p.sent+w.plan.timing.TTL:
		a.broken(shotRenewing, "%s shot %s, which had a beat agreed %v before", by.name, m, w.now()-p.agreed)
	case a.servedSince(m) == never:
	case w.now()-a.behind[m] > w.plan.renewalBound(), known && p.agreed > a.behind[m]:
		a.broken(shotServed, "%s shot %s, which a sound majority has served for %v", by.name, m, w.now()-a.servedSince(m))
	default:
		a.measure("shot", w.now()-a.behind[m])
	}
}

func (a *audit) bound(p *process, group string, epoch uint64) {
	for _, m := range a.w.members {
		if m != p.machine && m.holds(group) {
			a.broken(twoHolders, "%s and %s have the address of %s", p.name, m, group)
		}
	}
	switch was, is := a.epochs[group], (lease{epoch, p.boot}); {
	case is == was:
	case epoch <= was.epoch && !a.w.tally.Excuses(exception.RestoredVoter, a.forgotten != nil):
		a.broken(epochFalls, "%s comes up as %v after %v", group, is, was)
	default:
		a.w.log("%s has %s up, epoch %d", p.name, group, epoch)
		a.count[moves]++
		a.epochs[group] = is
	}
}

func (a *audit) promoted(p *process, group string) {
	if m := a.forgotten; m != nil && m != p.machine && m.holds(group) {
		a.broken(leaseForgotten, "%s promotes %s while the lease of %s runs", p.name, group, m)
	}
	for _, m := range a.w.members {
		if m != p.machine && m.serving[group] {
			a.broken(twoHolders, "%s promotes %s, which runs on %s", p.name, group, m)
		}
	}
}

func (a *audit) leads(p *process, term uint64) {
	switch other := a.leaders[term]; {
	case other == nil:
		a.w.log("%s leads in term %d", p.name, term)
		a.count[elections]++
		a.leaders[term], a.term = p.machine, max(a.term, term)
	case other != p.machine:
		a.broken(twoLeaders, "%s and %s lead in term %d", other, p.name, term)
	}
}

func (a *audit) left(p *process, cause error) {
	a.count[failedDisks]++
	if !p.writeFailed {
		a.broken(leftSound, "%s left, although no write failed: %v", p.name, cause)
	}
}

// raft is the timing of the voters.
func (p plan) raft() raftnode.Timing {
	t, err := raftnode.TimingFor(p.timing.TTL)
	if err != nil {
		panic(err)
	}
	return t.Stretched(p.timing.Heartbeat)
}
