// Package sim runs whole clusters in virtual time: the daemons that ship (package daemon), as many
// as the plan has members, and around them a simulated world: a ledger behind a network that
// delays, loses and repeats, clocks that drift, kernels, power devices, watchdogs, hooks, a link
// that carries VRRP, a network for promises, and operators. One seed is one history, always the
// same one. The invariants are checked as it unfolds.
//
// It owns the world and the judgement, and has no copy of anything that it judges. The world is
// kinder than the real one only in what docs/safety.md assumes. Some plans have devices that lie:
// there, one holder can't be had of the boots that they lied about, and what is judged is that such
// a node drops everything, and says so, as soon as it learns of it.
package sim

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/memdir"
	"github.com/solevip/solevip/test/kit/replay"
	"github.com/solevip/solevip/test/sim/exception"
)

// World is one history. One goroutine, the test's, owns it: it acts only while every daemon waits
// for something, so that the order of events doesn't depend on the scheduler.
type World struct {
	plan     Plan
	began    time.Time
	now      time.Duration // true time
	rng      *rand.Rand
	dogs     *rand.Rand // what watchdogs do, apart, so that histories without them stay as they were
	writes   *rand.Rand // what databases and their clients do, apart, too
	peers    *rand.Rand // what becomes of requests and promises, apart, too
	reads    *rand.Rand // what comparisons read, and the differences that they look for, apart, too
	data     []*Data    // the databases behind groups
	queue    queue
	ledger   *Ledger
	nodes    []*Node
	machines map[machineBoot]*Node // by what runs, or ran, on each
	groups   []string
	listing  listing             // what a file that is written now says
	short    bool                // such a file lacks the newcomer
	segments map[string]*Segment // by group
	stormed  bool                // random faults were sown
	calm     bool                // the faults are over
	settles  time.Duration       // when what began in the storm will have ended: hooks, and commands to power devices
	copyEnds time.Duration       // when no late copy of a beat shows in a status any more
	stirred  time.Duration       // until when news may have been held up by the network
	audit    *Audit
	dir      string       // for the run directories
	trace    func(string) // gets each line at once
	lines    []string     // the whole history
	Found    string       // the first violation

	mu    sync.Mutex
	asked []ask         // what daemons have asked for since the world acted last
	poke  chan struct{} // something was asked for

	crashed *Node // to test a verdict

	tally  exception.Tally
	waiver *exception.Exception // see [World.unless]
}

// ask is something that a daemon wants of the world.
type ask struct {
	p          *Process
	kind, what string // those of one instant are served in this order
	do         func()
}

// run plays a history to its end, in virtual time, and returns the world as it is then.
func run(t *testing.T, p Plan, trace func(string), play func(*World)) *World {
	dir := memdir.New(t)
	var w *World
	replay.Run(t, p.Seed, func(t *testing.T) {
		w = newWorld(p, dir, trace)
		w.tally = exception.Tally{History: exception.History{Test: "sim " + t.Name(), Seed: p.Seed}, Log: w.log}
		defer w.end()
		play(w)
	})
	return w
}

func newWorld(p Plan, dir string, trace func(string)) *World {
	w := &World{
		plan: p, listing: p.Listing, began: time.Now(), dir: dir, trace: trace, poke: make(chan struct{}, 1),
		segments: map[string]*Segment{}, machines: map[machineBoot]*Node{},
		rng: rand.New(rand.NewPCG(p.Seed, 2)), dogs: rand.New(rand.NewPCG(p.Seed, 3)), writes: rand.New(rand.NewPCG(p.Seed, 4)),
		peers: rand.New(rand.NewPCG(p.Seed, 6)), reads: rand.New(rand.NewPCG(p.Seed, 97)), short: p.Newcomer,
	}
	w.audit = newAudit(w)
	w.ledger = newLedger(w)
	for i := range p.Groups {
		w.groups = append(w.groups, fmt.Sprintf("g%d", i+1))
	}
	for i := range p.Members {
		w.nodes = append(w.nodes, newNode(w, i))
	}
	if p.Databases {
		w.data = append(w.data, newData(w, w.groups[0]))
	}
	for _, n := range w.nodes {
		w.ledger.know(n)
	}
	if slices.Contains(w.voters(), "arb") {
		third := newNode(w, p.Members)
		third.name, third.runDir = "arb", filepath.Join(dir, "arb")
		w.nodes = append(w.nodes, third)
	}
	for _, n := range w.nodes {
		w.after(w.upTo(2*time.Second), n.boot)
	}
	if p.Voting {
		w.ledger.countVotes()
	}
	return w
}

// storm lets the faults pass, heals everything, and sees that every group is held and stays held.
func (w *World) storm() {
	w.stormed = true
	w.sowFaults()
	w.sowPaths()
	w.sowItemFaults()
	w.sowAbsences()
	w.sowWeights()
	if w.plan.Moves {
		w.sowMove()
	}
	w.runTo(w.plan.Storm)
	w.heal()
	for well := 0; w.Found == "" && w.now < w.plan.Storm+recovery && well < 5; well++ {
		w.runTo(w.now + time.Second)
		if w.audit.unwell() != "" || w.now < w.settles {
			well = -1
		}
	}
	w.finishEditsAfterRest()
	w.failBackAfterRest()
	w.settleDifferences()
	w.audit.recovered()
	resets, calls := w.audit.Resets, w.audit.itemCalls
	w.runTo(w.now + quiet)
	if w.audit.Resets > resets {
		w.fail("G3", "a watchdog reset a machine when nothing was wrong any more")
	}
	if w.audit.itemCalls > calls {
		w.fail("restart", "an item was started or stopped when nothing was wrong any more")
	}
	w.audit.quiet()
}

// What is granted after the last fault, at most: a back-off at its longest, a boot, and a
// take-over; and then a while in which nothing may move any more.
const (
	recovery = 55 * time.Second
	quiet    = 12 * time.Second
)

// runTo acts until an instant, or until something is found.
func (w *World) runTo(end time.Duration) {
	w.queue.add(end, func() {})
	for w.Found == "" && w.act() && w.now < end {
	}
}

// act does one thing: what daemons asked for, or what is due, or nothing until there is something.
func (w *World) act() bool {
	synctest.Wait()
	w.now = time.Since(w.began)
	if w.serve() {
		return true
	}
	next, ok := w.queue.first()
	switch {
	case !ok:
		return false
	case next.at > w.now:
		w.sleep(next.at - w.now)
		return true
	}
	w.queue.next()
	next.do()
	w.audit.check()
	return true
}

func (w *World) sleep(d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-w.poke:
	}
}

// serve does what was asked for, and reports whether anything was.
func (w *World) serve() bool {
	w.mu.Lock()
	asked := w.asked
	w.asked = nil
	w.mu.Unlock()
	slices.SortStableFunc(asked, func(a, b ask) int {
		if a.p != b.p {
			return a.p.n.index - b.p.n.index
		}
		if c := strings.Compare(a.kind, b.kind); c != 0 {
			return c
		}
		return strings.Compare(a.what, b.what)
	})
	for _, a := range asked {
		a.p.carry(a.do)
	}
	return len(asked) > 0
}

func (w *World) ask(a ask) {
	w.mu.Lock()
	w.asked = append(w.asked, a)
	w.mu.Unlock()
	select {
	case w.poke <- struct{}{}:
	default:
	}
}

// end kills what still runs, so that nothing outlives the history.
func (w *World) end() {
	for _, n := range w.nodes {
		n.kill("")
	}
	time.Sleep(time.Minute) // a daemon that was already stopping notices its end only at its next timer
}

func (w *World) after(d time.Duration, do func()) { w.queue.add(w.now+max(d, 0), do) }

// fail notes the first violation of an invariant.
func (w *World) fail(rule, format string, args ...any) {
	if w.Found == "" && !w.excused(w.waiver, w.waiver != nil) {
		w.Found = fmt.Sprintf("%s at %v: %s", rule, w.now, fmt.Sprintf(format, args...))
		w.log("VIOLATION of %s", w.Found)
	}
}

func (w *World) log(format string, args ...any) {
	line := fmt.Sprintf("%12.6f  ", time.Since(w.began).Seconds()) + fmt.Sprintf(format, args...)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lines = append(w.lines, line)
	if w.trace != nil {
		w.trace(line)
	}
}

// machine is the one that a boot is, or was, of.
func (w *World) machine(b arbiter.Boot) *Node { return w.machines[machineBootOf(b)] }

// upTo is a random duration below a limit.
func (w *World) upTo(limit time.Duration) time.Duration {
	if limit <= 0 {
		return 0
	}
	return time.Duration(w.rng.Int64N(int64(limit)))
}

func (w *World) between(low, high time.Duration) time.Duration { return low + w.upTo(high-low) }

// chance is true in so many cases of a hundred.
func (w *World) chance(percent float64) bool { return w.rng.Float64()*100 < percent }
