package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/test/sim/exception"
)

// As on MariaDB and MySQL, any replica's acknowledgement ends a commit, and a former standby
// reconnects by itself. The simulated driver shuts such rivals out as [dbstate.Expected] asks.

// rivalry is a server's part in the replacement of a standby.
type rivalry struct {
	shutOut   []*Server     // these can't connect to it, even after a restart
	linkCut   time.Duration // until this true instant it doesn't reach its source
	muteUntil time.Duration // until this true instant it receives, and its acknowledgements are lost

	stallBegan, stallSeen time.Duration // of its standby
	replacing             replacing
	unreplicated          time.Duration // when it last received from no source, or its daemon could not report that
}

// replacing is a replacement that a primary has begun.
type replacing struct {
	by     *Process // nil once it has ended
	from   string
	since  time.Duration // commits have waited no longer than from this instant
	failed bool          // the step that drops the standby from the ledger has failed
}

// rivals returns the members that may acknowledge beside the nominee or standby.
func (d *statements) rivals() (out []*Server) {
	standby := cmp.Or(d.nominee, d.s.expected.Standby.Node)
	for _, m := range d.s.expected.MayAcknowledge {
		if standby != "" && m.Node != standby {
			out = append(out, d.s.data.named(m.Node))
		}
	}
	return out
}

// shutOutRivals begins the proof of a nominee.
func (d *statements) shutOutRivals(nominee dbstate.Peer) {
	d.nominee, d.s.data.proving, d.proofs = nominee.Node, nominee.Node, d.proofs+1
	for _, r := range d.rivals() {
		if !slices.Contains(d.s.shutOut, r) {
			d.s.note("shuts %s out", r.n.name)
			d.s.shutOut = append(d.s.shutOut, r)
		}
	}
}

// endProof keeps the rivals out for as long as the real drivers give the ledger to name the nominee.
func (d *statements) endProof(err error) {
	if err != nil {
		d.nominee = ""
	}
	this := d.proofs
	d.s.n.w.after(10*time.Second, func() {
		if d.proofs == this {
			d.nominee = ""
		}
	})
}

func (d *statements) letInDue() []dbstate.Task {
	if d.s.writable && slices.ContainsFunc(d.s.shutOut, func(r *Server) bool { return !slices.Contains(d.rivals(), r) }) {
		return []dbstate.Task{dbstate.LetMembersIn}
	}
	return nil
}

// letIn admits the members that are no longer rivals. A deposed primary admits none.
func (d *statements) letIn() {
	d.s.shutOut = slices.DeleteFunc(d.s.shutOut, func(r *Server) bool {
		stays := d.s.expected.Deposed || slices.Contains(d.rivals(), r)
		if !stays {
			d.s.note("lets %s in", r.n.name)
		}
		return !stays
	})
}

func (s *Server) reaches(source *Server) bool {
	return !s.data.parted && s.n.w.now >= s.linkCut && !slices.Contains(source.shutOut, s)
}

// judgeAcknowledgement is the invariant that only the ledger's standby ends commits, if it names one.
func (s *Server) judgeAcknowledgement(by *Server, upTo int) {
	standby := s.data.record.Data.Standby
	promoted := by.source == nil && s.data.record.Data.Primary == by.n.name && prefix(s.log[:min(upTo, len(s.log))], by.log)
	ends := len(s.commits) > 0 && s.commits[0].at <= upTo
	if ends && standby != "" && standby != by.n.name && !s.n.w.excused(exception.LateAcknowledgement, promoted) {
		s.n.w.fail("one standby", "%s ends a commit of %s, and the ledger names %s", by.n.name, s.n.name, standby)
	}
}

// stallMemory is how long a daemon may take to see that a stall is over.
const stallMemory = 3 * time.Second

// observeStall notes after each event since when a primary may consider its standby silent.
func (s *Server) observeStall() {
	if !s.connected() || !s.watched() {
		s.unreplicated = s.n.w.now
	}
	if !s.writable {
		s.replacing.by = nil
		return
	}
	const normal = 50 * time.Millisecond
	now, standby := s.n.w.now, s.data.named(s.data.record.Data.Standby)
	waitsSince := now
	if len(s.commits) > 0 {
		waitsSince = s.commits[0].began
	}
	if now > waitsSince+normal || s.heldUp > 0 || standby != nil && !(standby.connected() && standby.acknowledges) {
		if now > s.stallSeen+stallMemory {
			s.stallBegan = waitsSince
		}
		s.stallSeen = now
	}
}

func (s *Server) beginsReplacement(by *Process) {
	s.replacing = replacing{by: by, from: s.data.record.Data.Standby, since: s.n.w.now}
	if s.n.w.now <= s.stallSeen+stallMemory {
		s.replacing.since = s.stallBegan
	}
}

// noteReplacement takes a command that the ledger has agreed.
func (d *Data) noteReplacement(c arbiter.Command) {
	if c, is := c.(arbiter.AddStandby); is {
		r := &d.named(c.Boot.Node).replacing
		if r.by != nil && r.from != c.Standby {
			d.w.audit.Replaced++
		}
		r.by = nil
	}
}

// judgeDisableSync checks that replacing the standby leaves no commit with only one copy before
// alone_after has passed.
func (s *Server) judgeDisableSync(by *Process) {
	const inexact = 200 * time.Millisecond // clocks drift, and the daemon polls
	w, r := s.n.w, s.replacing
	s.replacing.by = nil
	if r.by != by || !s.waits || !w.plan.Never && w.now >= r.since+w.plan.aloneAfter()-inexact {
		return
	}
	standby := s.data.named(r.from)
	others := slices.DeleteFunc(slices.Clone(s.data.servers), func(o *Server) bool { return o == s || o == standby })
	stopped := func(o *Server) bool { return o != nil && o.stoppedAt > r.since-stopHeard }
	replicates := func(o *Server) bool { return w.now > o.unreplicated+stallMemory }
	noSpare := !slices.ContainsFunc(others, replicates)
	switch {
	case w.excused(exception.NextStandbyStopped, slices.ContainsFunc(others, stopped)):
	case w.excused(exception.LastStandbyStopped, r.failed && stopped(standby) && noSpare):
	default:
		w.fail("two copies", "%s stops waiting for a replacement of %s after %v", s.n.name, r.from, w.now-r.since)
	}
}

func (p Plan) aloneAfter() time.Duration { return cmp.Or(p.AloneAfter, 2*time.Second) }

// reported returns the server's facts as the ledger has them.
func (s *Server) reported() proof.Facts {
	served, _ := s.n.w.ledger.record.Nodes[s.n.name].Server(s.data.group)
	facts, _ := proof.Parse(served.Facts)
	return facts
}
