package sim

import (
	"fmt"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/sim/exception"
)

// The judgement of failovers without a power fence. A deposed primary may stay writable, so G7 is
// about what it acknowledges. Every other server is judged as under fence.

const (
	byExpiry           situation = "a primary is deposed by the end of its lease"
	byDetachment       situation = "a primary is deposed after a failed fence"
	twoWritable        situation = "commits wait on a deposed primary while its successor is writable"
	acknowledgedLate   situation = "a deposed primary acknowledges a write"
	resumedWithAddress situation = "a deposed primary resumes with its address up"
	otherGroupWaits    situation = "another group still waits for the fence of a deposed primary"
	suspectedAgain     situation = "accept-loss makes a deposed primary the suspect again"
	termsChanged       situation = "a holder changes the protection in force"
)

var unfencedSituations = []situation{byExpiry, byDetachment, twoWritable, acknowledgedLate, resumedWithAddress, otherGroupWaits, suspectedAgain, termsChanged}

// succession is what the judgement knows of a database's unfenced failovers.
type succession struct {
	promoted  *Server                 // that was made writable last
	tried     []arbiter.Boot          // that began to fence the present suspect
	onDeposal func(successor *Server) // is called once
}

// deposal is a server's part in them.
type deposal struct {
	deposed  bool // it was cleared without evidence that it stopped, and was not promoted since
	consents bool // the file of its node allowed that, at its last take or change of protection
}

// beforeUnfenced is the last version of the ledger in which a database needs a power fence.
const beforeUnfenced = 4

// agreedUnfenced judges a command that changed the ledger.
func (d *Data) agreedUnfenced(from *Process, c arbiter.Command, before, after arbiter.Record) {
	a, was, is := d.w.audit, before.Groups[d.group], after.Groups[d.group]
	if after.Version <= beforeUnfenced && (is.Protection == leased || is.Accept.Takes(arbiter.StandbyDetached)) {
		d.w.fail("upgrade", "after %q, version %d of the ledger has %+v", c, after.Version, is)
	}
	switch c := c.(type) {
	case arbiter.Take:
		if c.Group == d.group {
			d.on(from.n).consents = !from.file.powerFence
		}
	case arbiter.Assign:
		if c.Group == d.group && c.Protection != "" {
			a.met[termsChanged]++
			d.on(from.n).consents = !from.file.powerFence
		}
	case arbiter.Clear:
		if c.Group == d.group && leavesRunning(c) {
			d.deposes(c, before, after)
		}
	case arbiter.AcceptLoss:
		a.meets(suspectedAgain, is.Suspect != was.Suspect)
	case arbiter.SetPrimary:
		s := d.on(from.n)
		if s.deposed = false; was.Data.Epoch == 0 { // an accepted loss lasts until the former primary has stopped
			d.giveUp(s)
		}
	}
	if f, open := after.OpenFence(is.Suspect.Node); open {
		d.tried = append(d.tried, f.By)
	} else if is.Suspect.IsZero() {
		d.tried = nil
	}
}

// leavesRunning reports whether the suspect is cleared without being declared dead.
func leavesRunning(c arbiter.Clear) bool {
	return c.Evidence == arbiter.Expired || c.Evidence == arbiter.StandbyDetached
}

// deposes judges such evidence. [Audit.cleared] checks that the addresses are down.
func (d *Data) deposes(c arbiter.Clear, before, after arbiter.Record) {
	w, data := d.w, before.Groups[d.group].Data
	suspect, successor := d.named(c.Suspect.Node), d.named(c.Boot.Node)
	isPrimary, detached := data.Primary == suspect.n.name, c.Evidence == arbiter.StandbyDetached
	open, _ := before.OpenFence(c.Suspect.Node)
	switch {
	case !suspect.consents || !successor.consents:
		w.fail("G2", "%q is agreed, and the file of one of them asked for a power fence", c)
	case data.Epoch == 0:
		w.fail("G2", "%q is agreed after an operator chose the primary", c)
	case (isPrimary || detached) && (!isPrimary || data.Standby != c.Boot.Node):
		w.fail("G2", "%q is agreed; the primary is %s, and the standby %q", c, data.Primary, data.Standby)
	case detached && (!slices.Contains(d.tried, c.Boot) || open.By == c.Boot && open.Group == c.Group && !failedBefore(before, c)):
		w.fail("G2", "%q is agreed, and no fence has failed", c)
	case detached && d.leaseRuns(c.Suspect):
		w.fail("G2", "%q is agreed before the end of that lease", c)
	case after.Nodes[c.Suspect.Node].Fenced != before.Nodes[c.Suspect.Node].Fenced:
		w.fail("G2", "%q has declared that boot dead", c)
	}
	for _, other := range w.groups[1:] {
		g := after.Groups[other]
		if w.audit.meets(otherGroupWaits, detached && g.Suspect == c.Suspect); g != before.Groups[other] {
			w.fail("G2", "%q has changed %s", c, other)
		}
	}
	if !isPrimary {
		return
	}
	suspect.deposed = true
	w.audit.Deposed++
	w.audit.meets(byDetachment, detached)
	w.audit.meets(byExpiry, !detached)
	if then := d.onDeposal; then != nil {
		d.onDeposal = nil
		then(successor)
	}
}

// leaseRuns reports whether a boot has a lease of the group, of any epoch, by its own clock.
func (d *Data) leaseRuns(b arbiter.Boot) bool {
	n := d.w.machine(b)
	for l, until := range d.w.audit.leases {
		if l.boot == b && l.group == d.group && n.read() < until {
			return n.runs(b) && !d.w.excused(exception.ClockStoodStill, n.mayOverrun())
		}
	}
	return false
}

// failedBefore reports whether the ledger has a failed fence of the suspect.
func failedBefore(r arbiter.Record, c arbiter.Clear) bool {
	return slices.ContainsFunc(r.Fences, func(f arbiter.Fence) bool {
		return f.State == arbiter.FenceFailed && f.By == c.Boot && f.Target == c.Suspect
	})
}

// judgeLateAnswer is the invariant that a former primary acknowledges nothing that its successor
// lacks. Until there is a successor, [Data.becameWritable] will check that.
func (d *Data) judgeLateAnswer(by *Server, id int) {
	d.w.audit.meets(acknowledgedLate, by.deposed)
	if next := d.promoted; by.deposed && next != by && !d.rows(next.disk)[id] {
		d.w.fail("G7", "the deposed primary %s acknowledges write %d, which %s lacks", by.n.name, id, next.n.name)
	}
}

// observeDeposed notes what a deposed primary that is still writable goes through.
func (s *Server) observeDeposed() {
	a, next := s.n.w.audit, s.data.promoted
	a.meets(twoWritable, next != s && next.writable && len(s.commits) > 0)
	a.meets(resumedWithAddress, s.n.answers(s.data.group))
}

// unwellUnfenced is what is still wrong some time after the last fault, or "". The holder's file must
// be in force, and every former primary a replica.
func (d *Data) unwellUnfenced(holder *Node) string {
	protection, accept := holder.process.terms(d.group)
	if d.record.Protection != protection || d.record.Accept != accept {
		return fmt.Sprintf("the file of %s has protection %s and accept %q, and the ledger has %+v", holder.name, protection, accept, d.record)
	}
	for _, s := range d.servers {
		if s.deposed && (s.source != d.on(holder) || !s.connected()) {
			return fmt.Sprintf("the former primary %s does not replicate from %s", s.n.name, holder.name)
		}
	}
	return ""
}
