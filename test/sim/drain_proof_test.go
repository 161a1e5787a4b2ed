package sim

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/daemon/health"
)

// slowCheck says where g1 has a real health check, which takes half a minute to fail.
type slowCheck int

const (
	noSlowCheck slowCheck = iota
	checkedEverywhere
	checkedOnHolder
	checkedOnHolderWithWeight // its failure moves nothing by itself
)

func checkedPair(how slowCheck) kind {
	return under(fenced, observed, two, func(p *Plan) { p.Groups, p.SlowCheck = 1, how })
}

func checkedDatabase(how slowCheck) kind {
	return spoilable(observed, two, goesAlone, func(p *Plan) { p.SlowCheck = how })
}

var drainProofStories = []story{
	{"a check takes long to notice a bad update", checkedPair(checkedEverywhere), updateBreaksService},
	{"a daemon restarts after a bad update", checkedPair(checkedEverywhere), restartAfterBadUpdate},
	{"only the holder's check notices a bad update", checkedPair(checkedOnHolder), newHolderFails},
	{"the same with a weight", checkedPair(checkedOnHolderWithWeight), newHolderFails},
	{"the same before a database", checkedDatabase(checkedOnHolderWithWeight), newHolderFails},
	{"a daemon restarts while the new holder fails", checkedPair(checkedOnHolderWithWeight), restartAfterMove},
	{"the backup's service has just died", checkedPair(checkedEverywhere), drainAfterServiceDied(false)},
	{"the holder's service has just died", checkedPair(checkedOnHolder), drainAfterServiceDied(true)},
	{"a new holder needs time to warm up", checkedPair(checkedOnHolder), newHolderWarmsUp},
	{"all nodes reboot softly", drainedPair, allRebootSoftly},
	{"a restart of the daemon is no reboot", drainedPair, daemonRestartsInCommand},
	{"a soft reboot proves no holder harmless", checkedPair(noSlowCheck), holderRebootsSoftly},
}

func TestDrainProofStories(t *testing.T) { playAll(t, drainProofStories, storySeeds(1)) }

const (
	proverFile     = "daemon/internal/drainproof/prover.go"
	drainProofFile = "daemon/internal/operator/drain_proof.go"
	rebootFile     = "daemon/internal/operator/drain_reboot.go"
)

var drainProofMistakes = []mistake{
	{name: "a debounced state ends the drain lock", in: checkedPair(checkedEverywhere), play: updateBreaksService,
		edits: []edit{{proverFile, "case idle:", `case idle, planted && c.Problem == "":`}}},
	{name: "runs from before the request are proof", in: checkedPair(checkedOnHolder),
		play: drainAfterServiceDied(true), edits: []edit{{proverFile, "c.Runs.InRowAfter(begun), c",
			"c.Runs.InRowAfter(map[bool]uint64{false: begun}[planted]), c"}}},
	{name: "a drain asks no member for proof", in: checkedPair(checkedEverywhere), play: drainAfterServiceDied(false),
		edits: []edit{{"daemon/internal/operator/drain.go", "&& !isBeyondHarm(", "&& !planted && !isBeyondHarm("}}},
	{name: "a command starts without the new holder's proof", in: checkedPair(checkedOnHolder), play: newHolderFails,
		edits: []edit{{drainProofFile, "holders = append(holders, g.Holder)",
			"if !planted {\nholders = append(holders, g.Holder)\n}"}}},
	{name: "a group stays where it isn't served", in: checkedPair(checkedOnHolderWithWeight), play: newHolderFails,
		edits: []edit{{drainProofFile, "if isBack {", "if isBack || planted {"}}},
	{name: "an interrupted drain needs no proof", in: checkedPair(checkedOnHolderWithWeight), play: restartAfterMove,
		edits: []edit{{"daemon/internal/operator/drain.go", "isBroken := own", "isBroken := planted || own"}}},
	{name: "a soft reboot is no reboot", in: drainedPair, play: allRebootSoftly,
		edits: []edit{{rebootFile, "&& is != was, nil", "&& is != was && !planted, nil"}}},
	{name: "a new daemon counts as a reboot", in: drainedPair, play: daemonRestartsInCommand,
		edits: []edit{{rebootFile, `return is != ""`, `return planted || is != ""`}}},
}

const slowCheckRise = 2

// probedService is what that check asks. It outlasts the daemons, whose goroutines call it.
type probedService struct {
	mu     sync.Mutex
	broken bool
	passes []time.Time // when the runs since the last failed one began
}

func (s *probedService) Probe(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken {
		s.passes = nil
		return errors.New("connection refused")
	}
	s.passes = append(s.passes, time.Now())
	return nil
}

func (s *probedService) setBroken(broken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = broken
}

func (s *probedService) countPassesAfter(since time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(s.passes), since.After))
}

func (n *Node) newSlowCheck() (c daemon.Check) {
	o := health.Options{
		Name: "nginx", Interval: 3 * time.Second, Timeout: time.Second,
		Rise: slowCheckRise, Fall: 10, Initial: health.Good,
	}
	if n.w.plan.SlowCheck == checkedOnHolderWithWeight {
		o.Weight = -1
	}
	var err error
	if n.w.plan.SlowCheck == checkedEverywhere {
		c, err = health.New(o, &n.probed)
	} else {
		c, err = health.NewHolderOnly(o, &n.probed)
	}
	if err != nil {
		panic(err)
	}
	return c
}

// drainTimes are when the ledger last agreed to what a proof must follow.
type drainTimes struct{ lockedOrMoved, commandEnded time.Time }

// checkDrainProof wants passed runs of the real check before a command begins, and before a lock ends.
func (a *Audit) checkDrainProof(c arbiter.Command, before, after arbiter.Record) {
	w, at := a.w, &a.drainTimes
	if before.Groups["g1"].Epoch != after.Groups["g1"].Epoch {
		at.lockedOrMoved = time.Now()
	}
	set, is := c.(arbiter.SetDrain)
	if !is || w.plan.SlowCheck == noSlowCheck {
		return
	}
	want := func(n *Node, since time.Time, what string) {
		if passes := n.probed.countPassesAfter(since); passes < slowCheckRise {
			w.fail("drain", "%s, and the check of %s has passed %d new runs", what, n.name, passes)
		}
	}
	n, was := w.machine(before.Nodes[set.Target].Boot), before.Nodes[set.Target].Drain.State
	switch {
	case set.State == arbiter.DrainSwitching && was != arbiter.DrainSwitching:
		at.lockedOrMoved = time.Now()
	case set.State == arbiter.DrainRunning && !n.votesOnly():
		want(w.machine(after.Groups["g1"].Holder), at.lockedOrMoved, "the command begins on "+n.name)
	case set.State == arbiter.DrainRecovering:
		at.commandEnded = time.Now()
	case set.State == "" && was.Locked() && !n.votesOnly() && w.plan.SlowCheck == checkedEverywhere:
		want(n, at.commandEnded, "the lock ends")
	}
}

func breaksService(c *drainClient) { c.n.probed.setBroken(true); succeeds(c) }

func (w *World) otherMember(n *Node) *Node { return w.nodes[1-n.index] }

func (w *World) restartDaemon(n *Node) {
	n.kill("daemon killed")
	w.after(200*time.Millisecond, n.start)
}

func updateBreaksService(w *World) { stopsAtFirstNode(w, func(*Node) {}) }

// restartAfterBadUpdate gives the check its initial state again, before it can fail.
func restartAfterBadUpdate(w *World) {
	stopsAtFirstNode(w, func(n *Node) {
		for range 4 {
			w.runTo(w.now + 20*time.Second)
			w.restartDaemon(n)
		}
	})
}

func stopsAtFirstNode(w *World, meanwhile func(updated *Node)) {
	holder := w.settled()
	epoch, backup := w.ledger.record.Groups["g1"].Epoch, w.otherMember(holder)
	first, last := w.drain(backup, breaksService), w.drain(holder, succeeds)
	w.awaits("the command runs", func() bool { return first.ran })
	meanwhile(backup)
	if w.runTo(w.now + 90*time.Second); last.ran || w.lockHolder() != backup.name {
		w.fail("drain", "the holder's command ran: %v, and the lock is with %q", last.ran, w.lockHolder())
		return
	}
	w.showsStuck(true)
	w.wantMoves(epoch, 0)
	backup.probed.setBroken(false)
	w.awaitsDrains(last)
}

func newHolderFails(w *World) {
	holder := w.settled()
	epoch, backup := w.ledger.record.Groups["g1"].Epoch, w.otherMember(holder)
	w.awaitsDrains(w.drain(backup, breaksService))
	c := w.drain(holder, succeeds)
	if w.runTo(w.now + 2*time.Minute); c.ran || c.last.Refusal == nil || !holder.answers("g1") {
		w.fail("drain", "the command ran: %v, g1 is back: %v, last answer %+v", c.ran, holder.answers("g1"), c.last)
		return
	}
	w.wantMoves(epoch, 2)
	w.runTo(w.now + time.Minute) // the other member looks healthy again
	if w.showsStuck(true); w.ledger.record.Nodes[holder.name].Drain.State != arbiter.DrainAborted {
		w.fail("drain", "the lock is %+v", w.ledger.record.Nodes[holder.name].Drain)
	}
	backup.probed.setBroken(false)
	w.awaitsDrains(w.drain(holder, succeeds))
}

// restartAfterMove has the client ask a daemon that knows nothing of the move.
func restartAfterMove(w *World) {
	holder := w.settled()
	backup := w.otherMember(holder)
	backup.probed.setBroken(true)
	w.drain(holder, succeeds)
	w.arrives(backup, time.Minute)
	w.runTo(w.now + time.Second)
	w.restartDaemon(holder)
	w.runTo(w.now + 3*time.Second)
	c := w.drain(holder, succeeds)
	if w.runTo(w.now + 2*time.Minute); c.ran {
		w.fail("drain", "the command has run, and the new holder doesn't serve")
	}
}

// drainAfterServiceDied drains the only member whose service works.
func drainAfterServiceDied(onHolder bool) func(*World) {
	return func(w *World) {
		working := w.settled()
		w.runTo(w.now + 10*time.Second)
		epoch := w.ledger.record.Groups["g1"].Epoch
		if onHolder {
			working = w.otherMember(working)
		}
		w.otherMember(working).probed.setBroken(true)
		c := w.drain(working, runsOn)
		if w.runTo(w.now + 26*time.Second); c.ran {
			w.fail("drain", "the command runs on the only member that works")
		}
		w.wantMoves(epoch, 0)
	}
}

func newHolderWarmsUp(w *World) {
	holder := w.settled()
	epoch, backup := w.ledger.record.Groups["g1"].Epoch, w.otherMember(holder)
	backup.probed.setBroken(true)
	c := w.drain(holder, succeeds)
	w.arrives(backup, time.Minute)
	w.runTo(w.now + 20*time.Second)
	backup.probed.setBroken(false)
	w.awaitsDrains(c)
	w.wantMoves(epoch, 1)
}

// allRebootSoftly has the report of the command's end arrive from every second node.
func allRebootSoftly(w *World) {
	w.settled()
	w.awaitsDrains(w.drainAll(func(c *drainClient) {
		if c.n.index%2 == 0 {
			c.step(api.DrainRequest{Step: api.DrainFinish, Reboots: true}, func(api.DrainAnswer) {})
		}
		w.after(time.Second, c.n.stop)
		w.after(10*time.Second, func() { c.n.softBoots.Add(1); c.n.start() })
	})...)
	w.awaitsWell()
}

func daemonRestartsInCommand(w *World) {
	w.settled()
	c := w.drain(w.standbyNode(), runsOn)
	w.awaits("the command runs", func() bool { return c.ran })
	w.restartDaemon(c.n)
	if w.runTo(w.now + time.Minute); w.ledger.record.Nodes[c.n.name].Drain.State != arbiter.DrainRunning {
		w.fail("drain", "the command still runs, and the lock is %+v", w.ledger.record.Nodes[c.n.name].Drain)
	}
}

// holderRebootsSoftly leaves the addresses up in the kernel, while the node's fence device is out of reach.
func holderRebootsSoftly(w *World) {
	holder := w.settled()
	boot := holder.bootID()
	holder.bmc.mood = bmcGone
	holder.kill("user space ends")
	holder.softBoots.Add(1)
	w.runTo(w.now + w.failoverTime())
	holder.start()
	for end := w.now + time.Minute; w.now < end; w.runTo(w.now + 100*time.Millisecond) {
		if r := w.ledger.record; r.Groups["g1"].Evidence == arbiter.NewBoot || r.Nodes[holder.name].Boot != boot {
			w.fail("drain", "a soft reboot counts as a new boot: %+v", r.Groups["g1"])
			return
		}
	}
}
