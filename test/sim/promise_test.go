package sim

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/sim/exception"
)

// The judgement of "may take over", and of the writes that are lost.

// losses are the acknowledged writes that may be missing.
type losses struct {
	// excused counts by write the blunders that put it at risk, and that no daemon had two heartbeats
	// to report.
	excused map[int]int
	// rolledBack has the writes that a primary lost with a snapshot which nothing tells from its data.
	rolledBack map[int]bool

	givenUp  []int // by an operator
	reported int   // the newest heartbeat of which the ledger must know
	spoiled  bool  // somebody gave cause to doubt a copy
}

func newLosses() losses { return losses{excused: map[int]int{}, rolledBack: map[int]bool{}} }

// mayLose reports whether an exception covers the loss of an acknowledged write.
func (l *losses) mayLose(id int, excused excuser) bool {
	return excused(exception.RecentSnapshot, l.rolledBack[id]) ||
		excused(exception.UnsafeReplication, l.excused[id] > 0)
}

// window is two heartbeats, within which a change must show.
func (w *World) window() time.Duration {
	if w.prompt() {
		return 2*time.Second + 50*time.Millisecond // and its way through the ledger
	}
	return 4 * time.Second // a statement may take a second, and a message a third of one
}

// known reports whether every daemon had the time to learn of what happened at an instant.
func (w *World) known(at time.Duration) bool { return w.now > max(at, w.stirred)+w.window() }

// watched reports whether the server's daemon can see it, and report that.
func (s *Server) watched() bool {
	p := s.n.process
	return s.works() && p != nil && !p.paused && !p.stopping && p.ended == "" && s.n.quorum.Load()
}

// serves reports whether the server is the writer that clients reach.
func (s *Server) serves() bool {
	g := &s.data.record
	return s.writable && g.Data.Primary == s.n.name && g.Data.Epoch == g.Epoch && s.n.answers(s.data.group)
}

// observe notes after each event what the judgement must know of the past.
func (s *Server) observe() {
	now := s.n.w.now
	if !s.watched() {
		s.unwatched = now
	}
	s.ageBlunders()
	s.judgeEviction()
	s.observeAilments()
	s.observeStall()
	switch {
	case s.unlisted == 0:
	case !s.data.record.Data.Trusts(s.n.name, s.copy):
		s.unlisted = now
	case s.n.w.known(s.unlisted):
		s.unlisted = 0
	}
	if s.whyUnable() == "" {
		s.able = now
	}
	if s.runs() {
		s.ran = now
	}
	if s.data.record.Data.Standby != s.n.name {
		s.unnamed = now
	}
}

// runs reports whether both the server and its daemon run.
func (s *Server) runs() bool {
	p := s.n.process
	return p != nil && !p.paused && s.works()
}

// unableSince is when the server lost the ability to take over. The ledger may name a partner that
// has just stopped: that one was never able, and its stop is the change that must show. So it is once the
// writer is gone: a stuck applier no longer counts then.
func (s *Server) unableSince() time.Duration {
	d := &s.data.record.Data
	if d.Standby == s.n.name && (s.ran < s.unnamed || !s.runs() && !s.data.named(d.Primary).serves()) {
		return s.ran
	}
	return s.able
}

// blockedShows is how much later than other changes a lock on the applier may show. The server
// admits nothing, and a busy one may be late with a heartbeat.
const blockedShows = 2 * time.Second

// whyUnable says why the server could not take over now, whatever its data; or "". Once the writer
// is gone, the ledger's partner stays entitled for as long as it is there.
func (s *Server) whyUnable() string {
	d, now := &s.data.record.Data, s.n.w.now
	if d.Standby != s.n.name {
		return "the ledger doesn't name it"
	}
	switch primary := s.data.named(d.Primary); {
	case !s.runs():
		return "it doesn't run"
	case d.RunID != s.runID():
		return "its server has restarted"
	case !primary.serves() || !primary.watched():
		return ""
	case s.barred:
		return "it waits to be unfenced"
	case now < s.stuck && (s.blocked == 0 || now > s.blocked+blockedShows):
		return "it applies nothing"
	case s.suffersFrom(filtered, lax) || primary.suffersFrom(logOff, logOffUnseen, foreignReplica, lax) ||
		!primary.waits || primary.doubted != 0:
		return "a blunder breaks the promise"
	}
	return ""
}

// judgeStatus is the promise: a node of which a status says that it may take over has every
// acknowledged write, and could open, unless that changed within the last two heartbeats.
func (s *Server) judgeStatus() {
	d, w := s.data, s.n.w
	if !s.says(s.n.name).Outdated {
		s.outdated = 0
	} else if s.outdated == 0 {
		s.outdated = w.now
	}
	for _, o := range d.servers {
		said := s.says(o.n.name)
		if !d.spoiled && (said.Outdated && !d.lostExcused(o) ||
			said.Untrusted && said.Up && !w.excused(exception.NewCopyNotListedYet, o.unlisted != 0)) {
			w.fail("promise", "%s doubts the data of %s without cause: %s", s.n.name, o.n.name, said.Why)
		}
		if !said.MayTakeOver || o.n.name == s.status.Primary {
			continue
		}
		w.audit.Promised++
		if why := o.whyUnable(); why != "" {
			if since := o.unableSince(); w.known(since) {
				w.fail("promise", "%s says that %s may take over, and since %v %s", s.n.name, o.n.name, since, why)
			}
		} else if lacks := d.lost(o.disk, o.received...); len(lacks) > 0 {
			w.fail("promise", "%s says that %s may take over, which lacks the acknowledged write %d", s.n.name, o.n.name, lacks[0])
		}
	}
}

// lacking are the acknowledged writes that a disk lacks without an excuse.
func (d *Data) lacking(k disk, received ...int) []int {
	return d.lackingExcept(uncounted, k, received)
}

// lost is [Data.lacking] for a check, so it counts the exceptions.
func (d *Data) lost(k disk, received ...int) []int { return d.lackingExcept(d.w.excused, k, received) }

func (d *Data) lackingExcept(excused excuser, k disk, received []int) (out []int) {
	has := d.rows(k, received...)
	for _, id := range d.acknowledged {
		if !has[id] && !d.mayLose(id, excused) {
			out = append(out, id)
		}
	}
	return out
}

// lostExcused reports whether a server lacks a write that a blunder acknowledged in its stead.
func (d *Data) lostExcused(s *Server) bool {
	has := d.rows(s.disk, s.received...)
	return slices.ContainsFunc(d.acknowledged, func(id int) bool { return !has[id] && d.mayLose(id, uncounted) })
}

// keepOnly forgets the acknowledged writes that a server lacks, and returns them.
func (d *Data) keepOnly(s *Server) (lost []int) {
	has := d.rows(s.disk)
	d.acknowledged = slices.DeleteFunc(d.acknowledged, func(id int) bool {
		if !has[id] {
			lost = append(lost, id)
		}
		return !has[id]
	})
	return lost
}

// giveUp forgets what a server lacks that an operator has chosen with db accept-loss.
func (d *Data) giveUp(s *Server) {
	if lost := d.keepOnly(s); d.w.excused(exception.AcceptedLoss, len(lost) > 0) {
		d.givenUp = append(d.givenUp, lost...)
	}
}

// committed notes a heartbeat, of which the ledger will know unless something comes between.
func (s *Server) committed(heartbeat int) {
	d, w, at := s.data, s.n.w, s.n.w.now
	if !w.plan.Blunders {
		return
	}
	epoch := d.record.Data.Epoch
	w.after(w.window(), func() {
		if max(s.unwatched, w.stirred) < at && d.record.Data.Epoch == epoch {
			d.reported = heartbeat
		}
	})
}

// agreed notes how the ledger has the group after a command. A new partner has every write.
func (d *Data) agreed(c arbiter.Command, after arbiter.Record) {
	if d.governs(after) {
		d.record = after.Groups[d.group]
	}
	for _, s := range d.servers {
		s.barred = after.Nodes[s.n.name].Barred
	}
	d.noteReplacement(c)
	d.judgeComparison(c)
	d.judgeDifferences(c)
	switch c := c.(type) {
	case arbiter.AcceptLoss:
		d.w.audit.LossAccepted++
		d.giveUp(d.named(c.To))
		d.reported, d.spoiled = 0, true
	case arbiter.Detach: // anybody may write to an ordinary replica
		d.spoiled = true
	case arbiter.AddStandby:
		s := d.named(c.Standby)
		if !s.up || s.runID() != c.RunID { // the ledger lets it take over only in that life
			return
		}
		if lacks := d.lost(s.disk, s.received...); len(lacks) > 0 {
			d.w.fail("G7", "the ledger names %s as the standby, which lacks the acknowledged write %d", c.Standby,
				lacks[0])
		}
	}
}

// cuts is that a server removes no acknowledged write by itself, even after an operator gave that up.
func (d *Data) cuts(s *Server, tail []int) {
	d.w.audit.Rewound++
	for _, id := range tail {
		if (slices.Contains(d.acknowledged, id) || slices.Contains(d.givenUp, id)) && !d.mayLose(id, d.w.excused) {
			d.w.fail("kept", "%s cuts off write %d, which was acknowledged", s.n.name, id)
		}
	}
}

// replaces is that no copy of a writer that lacks acknowledged writes replaces data that have them.
func (d *Data) replaces(s *Server, by *parcel) {
	d.w.audit.Rebuilt++
	has := d.rows(s.disk)
	if i := slices.IndexFunc(by.Lacks, func(id int) bool { return has[id] }); i >= 0 {
		d.w.fail("kept", "%s has the acknowledged write %d, and gets a copy from a primary that lacks it", s.n.name,
			by.Lacks[i])
	}
}
