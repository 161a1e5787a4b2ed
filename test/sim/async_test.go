package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

var withAsyncMember = under(fenced, withDatabases, goesAlone, failsafe, func(p *Plan) { p.Members, p.Groups, p.Async = 3, 1, true })

var asyncStories = []story{
	{"the ledger and the asynchronous member are away", withAsyncMember, awayWithAsyncMember},
	{"only the asynchronous member reaches the ledger", withAsyncMember, onlyAsyncHasLedger},
	{"the standby is listed and can't be replaced", withAsyncMember, listedStandbyStays},
	{"anything goes wrong", withAsyncMember, (*World).storm},
}

func TestAsyncStories(t *testing.T) { playAll(t, asyncStories, *seeds/20) }

var asyncMistakes = []mistake{
	{name: "failsafe waits for an asynchronous member", in: withAsyncMember, play: awayWithAsyncMember, edits: []edit{{
		"daemon/failsafe.go", "!snapshot.Passive(g.Async, r.Groups[name].Data, node)", "(planted || !snapshot.Passive(g.Async, r.Groups[name].Data, node))",
	}}},
	{name: "a standby that is listed as asynchronous is no successor", in: withAsyncMember, play: listedStandbyStays,
		edits: []edit{{
			"daemon/internal/snapshot/group.go", "node != data.Standby", "(planted || node != data.Standby)",
		}}},
	{name: "the keeper doesn't know the asynchronous member", in: withAsyncMember, edits: []edit{{
		"daemon/database.go", "Async: slices.Contains(", "Async: !planted && slices.Contains(",
	}}},
}

// distant is the member that files may list as asynchronous.
func (w *World) distant() *Node { return w.nodes[w.plan.Members-1] }

// needsNoPromiseOf reports whether a member can't take over: it is asynchronous, and not the standby.
func (p *Process) needsNoPromiseOf(n *Node) bool {
	data := p.n.ledger.record.Groups["g1"].Data
	return p.file.async && n == n.w.distant() && data.Standby != n.name
}

// staysAsynchronous checks that no primary adds a standby that its file lists.
func (a *Audit) staysAsynchronous(p *Process, c arbiter.Command) {
	if pair, is := plainCommand(c).(arbiter.AddStandby); is && p.file.async && pair.Standby == a.w.distant().name {
		a.w.fail("async", "%s proposes %q", p.n.name, c)
	}
}

func awayWithAsyncMember(w *World) {
	if primary, ok := w.paired(); ok {
		w.isolate(w.distant(), w.rng.IntN(directions), time.Hour)
		w.outlives(primary, 5)
	}
}

// onlyAsyncHasLedger shows it a silent primary, to which it has promised nothing.
func onlyAsyncHasLedger(w *World) {
	primary, ok := w.paired()
	if !ok {
		return
	}
	w.segment("g1").cut = true
	w.isolate(w.distant(), bothWays, time.Hour)
	for _, n := range w.others(w.distant()) {
		n.cutForGood = true
		w.cutFromLedger(n, bothWays, time.Hour)
	}
	if w.keeps(primary, 3*w.plan.TTL) {
		w.data[0].on(w.distant()).acceptLoss()
		w.keeps(primary, 5*w.plan.TTL)
	}
}

// listedStandbyStays lists the standby in the primary's file only. It may still take over, so failsafe
// mode ends without its promise.
func listedStandbyStays(w *World) {
	w.plan.Async, w.plan.Never = false, true
	primary, ok := w.paired()
	if !ok {
		return
	}
	spare := w.nodes[1]
	w.data[0].on(spare).orderStop(time.Second)
	w.runTo(w.now + 4*time.Second) // until the primary knows of the stop, it would nominate that server
	if !w.awaits("the last member is the standby", func() bool { return w.data[0].record.Data.Standby == w.distant().name }) {
		return
	}
	w.plan.Async = true
	primary.reload()
	w.runTo(w.now + 3*w.plan.TTL)
	w.outage(time.Hour)
	w.keeps(primary, 2*w.plan.TTL)
	w.isolate(w.distant(), bothWays, time.Hour)
	w.stopsAtDeadline(primary)
}
