package claim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Cycler switches on every machine whose power is owed, and nothing else does (restore.go).
//
// It also brings evidence about the last primary of a database, when no node takes the group and so
// no claim does. It reads the power of a silent primary, and power-cycles one that is back with a new
// boot, once. It also frees the lease groups of a former boot that had its promise.
//
// A node has one. It does one thing at a time, beside one attempt for each node to switch it on. Call
// [Cycler.Next] until it returns nil, about once a second and after each [Cycler.Done].
type Cycler struct {
	Self        arbiter.Boot
	TTL, Margin time.Duration
	// Reads names the nodes whose power devices this node has. Cuts names those of them that it can
	// switch on again.
	Reads, Cuts []string

	firstSeen time.Duration  // when it got its first record
	busy      bool           // an action other than [RestorePower] is under way
	announced *arbiter.Cycle // proposed by this process, and not carried out yet
	result    *powerResult   // what the ledger does not have yet
	stops     bool           // the machine that is being read may be shutting down
	watches   map[string]*powerWatch
}

// powerResult is what came of a reading or a cut.
type powerResult struct {
	Fenced
	cut     bool          // by a cycle, whose fence is open
	renewal uint64        // of the target: before a reading, or at the end of a cut
	since   time.Duration // when it came
	again   bool          // the power was read once more, after a renewal that was agreed late
}

// powerWatch is what a [Cycler] remembers of another node.
type powerWatch struct {
	renewal     uint64 // the one after which its power was read
	reads, cuts attempts
	stranded    stopwatch
	restoration
}

// postpone puts off the switch-on, and has the power read before it: the machine may be off by then.
func (w *powerWatch) postpone(now time.Duration) {
	w.retry.failed(now)
	w.reads = attempts{at: w.retry.at}
}

// attempts spaces tries that fail.
type attempts struct {
	count int
	at    time.Duration // of the next one
}

func (a *attempts) failed(now time.Duration) {
	a.count++
	a.at = now + backoff(a.count)
}

// stopwatch measures for how long something has been true without a break.
type stopwatch struct {
	running bool
	since   time.Duration
}

func (s *stopwatch) read(now time.Duration, is bool) time.Duration {
	if !is || !s.running {
		s.since = now
	}
	s.running = is
	return now - s.since
}

// Situation is what a [Cycler] decides by.
type Situation struct {
	Now    time.Duration
	Record arbiter.Record
	Pulses Pulses
	Outage Outage
	// Voters are the nodes that make up the ledger's quorum; none where it is kept elsewhere.
	Voters []string
	// Seats are the ledger's votes, also of an etcd on the nodes' machines.
	Seats []arbiter.Seat
	// Spare names nodes that must not be cut for a reason that the ledger doesn't show.
	Spare []string
	// Ending says that this process is about to end, and begins nothing new.
	Ending bool
	// Ordered names the nodes that this process is switching off for an operator.
	Ordered []string
	// Fencing names the nodes that this process is fencing for a group.
	Fencing []string
	// Verified are the boots that it has then read off twice, while the ledger lacks that proof.
	Verified []arbiter.Boot
}

// ReadPower reads whether a silent node's power is off, and commands nothing. [Fenced] answers it.
type ReadPower struct{ Target arbiter.Boot }

// CutPower carries out a cycle that the ledger agreed to. [Fenced] answers it.
type CutPower struct{ Cycle arbiter.Cycle }

func (ReadPower) action() {}
func (CutPower) action()  {}

func (a ReadPower) String() string { return fmt.Sprintf("read the power of %v", a.Target) }
func (a CutPower) String() string  { return fmt.Sprintf("cut the power of %v", a.Cycle.Target) }

const (
	// resultWaits is for how many takeover times a machine stays off until the ledger has the proof.
	resultWaits = 4
	// standbyWaits is for how many takeover times a cycle waits for a standby that may take over. One
	// is too few, because a standby whose daemon has just restarted begins its own wait later.
	standbyWaits = 2
)

// Next is what to do now, or nil.
func (c *Cycler) Next(s Situation) Action {
	if !s.Record.Current(c.Self) {
		return nil
	}
	if a := c.restoreAny(s); a != nil || c.busy {
		return a
	}
	a := c.decide(s)
	c.busy = a != nil
	return a
}

func (c *Cycler) restoreAny(s Situation) Action {
	for _, node := range c.Reads {
		if w, renewal := c.watch(node), s.Record.Nodes[node].Renewals; w.renewal != renewal {
			w.renewal, w.reads = renewal, attempts{}
		}
		if a := c.restore(s, node); a != nil {
			return a
		}
	}
	return nil
}

// decide finishes what was begun before it begins anything.
func (c *Cycler) decide(s Situation) Action {
	if s.Record.Outdated() {
		return nil
	}
	c.firstSeen = cmp.Or(c.firstSeen, s.Now)
	if cycle := c.announced; cycle != nil {
		if f, open := s.Record.OpenCycle(cycle.Target.Node); open && f.By == c.Self && f.Target == cycle.Target {
			c.announced, c.result = nil, &powerResult{Fenced: Fenced{Suspect: cycle.Target}, cut: true}
			return CutPower{*cycle}
		}
	}
	if c.result != nil {
		if a := c.report(s); a != nil || c.result != nil {
			return a
		}
	}
	if a, _ := c.abandon(s, c.Self.Node); a != nil {
		return a
	}
	if s.Record.Sealed() { // it agrees to no evidence
		return c.reportRestored()
	}
	for _, node := range c.Reads {
		if a := c.gatherEvidence(s, node); a != nil {
			return a
		}
	}
	if a := c.reportRestored(); a != nil {
		return a
	}
	return c.lapse(s)
}

// gatherEvidence reads or cuts the power of a node for which a database waits. A machine that is owed
// its power is read first, because only then is there evidence.
func (c *Cycler) gatherEvidence(s Situation, node string) Action {
	n, w := s.Record.Nodes[node], c.watch(node)
	silent, restores := c.silent(s, node), w.allowed.running
	suspect, stranded := s.Record.StrandedBy(node)
	waited := w.stranded.read(s.Now, stranded && !silent)
	if a, due := c.abandon(s, node); due && !c.stuck(s, node) {
		return a
	}
	unclaimed := !s.Ending && !s.Record.Maintenance.On && s.Now >= c.expiresAt(s, node)+RenewInterval(c.TTL)
	reads := restores && w.reads.count == 0 || !restores && unclaimed
	standbyHadTurn := waited >= standbyWaits*c.takeover(s, node) || !standbyMayTake(s.Record, node)
	switch {
	case w.attempt != nil || w.report != nil:
	case reads && c.readable(s, node):
		c.result = &powerResult{Fenced: Fenced{Suspect: n.Boot}, renewal: n.Renewals}
		c.stops = restores && !n.Fenced && !c.watched(s, node)
		return ReadPower{n.Boot}
	case s.Now < c.reconnectedBy(s, node): // the proof of a cut would have to wait as long
	case stranded && c.renews(s, node) && standbyHadTurn && s.Now >= w.cuts.at && c.mayCycle(s, node):
		c.announced = &arbiter.Cycle{Boot: c.Self, Target: n.Boot, Suspect: suspect, Seen: n.Cycle.Serial}
		return Propose{*c.announced}
	}
	return nil
}

// readable reports whether it is time to read the power of a silent node. A reading harms no machine
// that is still reconnecting, so it doesn't wait for that.
func (c *Cycler) readable(s Situation, node string) bool {
	return s.Now >= c.expiresAt(s, node) && s.Now >= c.watch(node).reads.at && c.awaited(s, node)
}

// abandon closes the cycle of a member that stands still, so that its target may take groups again,
// or be switched on by another. That is due, with no action yet, while an outage may be the reason.
func (c *Cycler) abandon(s Situation, node string) (a Action, due bool) {
	f, open := s.Record.OpenCycle(node)
	if !open || f.By == c.Self || s.Record.Current(f.By) && !c.silent(s, f.By.Node) {
		return nil, false
	}
	if s.Record.Current(f.By) && !s.Outage.workedUntil(c.silentAt(s, f.By.Node), c.TTL) {
		return nil, true
	}
	return Propose{arbiter.Cycled{
		Boot: c.Self, Target: node, Seen: s.Record.Nodes[node].Cycle.Serial, End: arbiter.CycleAbandoned,
		Rival:  arbiter.Rival{Boot: f.By, Renewals: s.Record.Nodes[f.By.Node].Renewals},
		Detail: f.By.Node + " stopped responding before the power cycle had a result",
	}}, true
}

// report gives the ledger what came of a reading or a cut, or forgets that. A cut proves something
// only when the boot that was cut has stopped renewing: otherwise the device is another machine's.
func (c *Cycler) report(s Situation) Action {
	e := c.result
	node := e.Suspect.Node
	n, patience := s.Record.Nodes[node], c.takeover(s, node)
	f, open := s.Record.OpenCycle(node)
	if e.cut && e.renewal == 0 && n.Boot == e.Suspect {
		e.renewal = n.Renewals
	}
	interval := RenewInterval(max(c.TTL, n.TTL())) // it must miss two renewals, one of them since the proof
	overAt := max(max(e.since, s.Pulses[node].At+interval)+interval+c.Margin, c.reconnectedBy(s, node))
	last, over := n.Renewals, s.Now >= overAt && s.Outage.workedUntil(overAt, c.TTL)
	if n.Boot.Kernel != e.Suspect.Kernel { // something else has switched it on
		last, over = n.Cycle.Last, true
	}
	late := last == e.renewal+1 && n.Boot == e.Suspect && !e.again // a new leader may agree to it after the cut
	switch age := s.Now - e.since; {
	case age >= resultWaits*patience && !(e.cut && c.outwaits(s, node, age)), e.cut && (!open || f.By != c.Self):
		c.result = nil
		return nil
	case !e.cut:
		return c.witness()
	case !e.Off:
	case !over && (late || s.Pulses[node].At < e.since+patience):
		return nil
	case late:
		e.renewal, e.again = last, true
		return ReadPower{e.Suspect}
	case last == e.renewal:
		return c.witness()
	default:
		e.Off, e.Outcome = false, "unknown"
		e.Detail = fmt.Sprintf("the fence device reports off, but %s kept renewing its lease", node)
		e.Causes = problem.ListFenceCauses(problem.NewFenceCause(0, e.Method, problem.FenceFalseOff, ""))
	}
	causes := string(e.Causes)
	if !e.Commanded {
		return Propose{arbiter.Cycled{
			Boot: c.Self, Target: node, Seen: n.Cycle.Serial, End: arbiter.CycleUntouched, Method: e.Method,
			Detail: e.Detail, Causes: causes,
		}}
	}
	return Propose{arbiter.Report{
		Boot: c.Self, Target: e.Suspect, Method: e.Method, Outcome: e.Outcome, Detail: e.Detail, Causes: causes,
	}}
}

// witness proposes the last reading as evidence.
func (c *Cycler) witness() Action {
	e := c.result
	return Propose{arbiter.Witness{
		Boot: c.Self, Target: e.Suspect, Seen: e.renewal, Method: e.Method, Detail: e.Detail,
	}}
}

// outwaits reports whether an old result is kept, because the ledger is back and the wait after its
// outage is about to end. A ledger that comes and goes doesn't keep the machine off for ever.
func (c *Cycler) outwaits(s Situation, node string, age time.Duration) bool {
	patience, by := c.takeover(s, node), c.reconnectedBy(s, node)
	return by > 0 && s.Now < by+patience && age < (resultWaits+1)*patience+max(s.Outage.reconnect, s.Outage.grace)
}

// Done takes the [Proposed], [Fenced] or [PowerOnResult] that answers the last action. It reports whether
// [Cycler.Next] should be called at once; after a failed proposal it can wait for its usual time.
func (c *Cycler) Done(now time.Duration, e Event) (goOn bool) {
	switch e := e.(type) {
	case PowerOnResult:
		c.restored(now, e)
	case Fenced:
		c.busy = false
		c.fenced(now, e)
	case Proposed:
		c.busy = false
		c.answered(e)
		return e.Err == nil
	}
	return true
}

func (c *Cycler) fenced(now time.Duration, e Fenced) {
	w := c.watch(e.Suspect.Node)
	e.Commanded = e.Commanded || c.result.Commanded
	c.result.Fenced, c.result.since = e, now
	if c.result.cut {
		w.cuts.failed(now)
		w.urgent = e.Off && e.Commanded
		return
	}
	w.reads.failed(now)
	if !e.Off {
		c.result = nil
	}
	if c.stops && e.Outcome == "not-off" { // a switch-on now could find it just off, and undo that unproved
		w.postpone(now)
	}
}

// answered forgets what the ledger agreed to or refused. An announcement stays while it may have
// been agreed: the record shows that.
func (c *Cycler) answered(e Proposed) {
	refused := arbiter.RefusedAs(e.Err) != ""
	if e.Err != nil && !refused {
		return
	}
	c.reported(e.Command, refused)
	switch cmd := e.Command.(type) {
	case arbiter.Witness:
		if overtaken := refused && e.Record.Nodes[cmd.Target.Node].Renewals != cmd.Seen; !overtaken || !c.result.cut {
			c.result = nil
		}
	case arbiter.Report:
		c.result = nil
	case arbiter.Cycled:
		if cmd.End == arbiter.CycleUntouched {
			c.result = nil
		}
	}
}

// awaited reports whether a database waits for a boot of a node, and no other node claims it.
func (c *Cycler) awaited(s Situation, node string) bool {
	if f, open := s.Record.OpenFence(node); open && s.Record.Current(f.By) && !c.silent(s, f.By.Node) {
		return false
	}
	for _, g := range s.Record.Groups {
		if g.Data.Known() && (g.Holder.Node == node || g.Suspect.Node == node && g.Holder.IsZero()) {
			return true
		}
	}
	return false
}

// renews reports whether a node was seen to renew its lease lately, and not merely found in the ledger.
func (c *Cycler) renews(s Situation, node string) bool {
	p := s.Pulses[node]
	return p.At > p.Began && s.Now < p.At+2*RenewInterval(max(c.TTL, p.Node.TTL()))
}

// standbyMayTake reports whether a stranded primary has a standby that may yet take over, and then
// fences it by a claim. One whose server is not up may come back with every write.
func standbyMayTake(r arbiter.Record, node string) bool {
	for name, g := range r.Groups {
		if standby := g.Data.Standby; g.Suspect.Node == node && standby != "" && r.Stranded(g) {
			if server, _ := r.Nodes[standby].Server(name); server.RunID == "" || server.RunID == g.Data.RunID {
				return true
			}
		}
	}
	return false
}

// mayCycle reports whether nothing speaks against cutting a stranded primary's power.
func (c *Cycler) mayCycle(s Situation, node string) bool {
	r := s.Record
	_, busy := r.OpenFence(node)
	_, isFenced := r.OpenFence(c.Self.Node)
	alive := 0
	for _, voter := range s.Voters {
		if voter != node && c.renews(s, voter) {
			alive++
		}
	}
	quorum := len(s.Voters) == 0 || 2*alive > len(s.Voters) // without one the proof could not be agreed
	return quorum && !s.Ending && !busy && !isFenced && !c.watch(node).owed.Owed && WhyNoCycle(r, node) == "" &&
		slices.Contains(c.Cuts, node) && !slices.Contains(s.Spare, node) && c.MayCut(s) && !c.awaitsPromise(s, node)
}

// MayCut reports whether this node's own renewals are agreed, so that nobody takes its cycle for
// abandoned: for the last check right before the command, beside [arbiter.Cycle.Stands].
func (c *Cycler) MayCut(s Situation) bool { return s.Now < s.Pulses[c.Self.Node].At+c.TTL/2 }

// IsFencing reports whether this process is still working on an open fence that its boot began.
func (c *Cycler) IsFencing(open arbiter.Fence) bool {
	announced := c.announced != nil && c.announced.Target == open.Target
	return open.Operator == "" && (announced || c.result != nil && c.result.cut)
}

func (c *Cycler) watch(node string) *powerWatch {
	if c.watches == nil {
		c.watches = map[string]*powerWatch{}
	}
	if c.watches[node] == nil {
		c.watches[node] = &powerWatch{}
	}
	return c.watches[node]
}

func (c *Cycler) takeover(s Situation, node string) time.Duration {
	return TakeoverFrom(s.Record.Nodes[node], c.TTL, c.Margin)
}

func (c *Cycler) expiresAt(s Situation, node string) time.Duration {
	return s.Pulses[node].ExpiresAt(c.TTL, c.Margin)
}

func (c *Cycler) silentAt(s Situation, node string) time.Duration {
	return max(c.expiresAt(s, node), c.reconnectedBy(s, node))
}

func (c *Cycler) reconnectedBy(s Situation, node string) time.Duration {
	return s.Outage.HeardBy(s.Pulses[node], c.TTL, c.Margin)
}

func (c *Cycler) silent(s Situation, node string) bool { return s.Now >= c.silentAt(s, node) }
