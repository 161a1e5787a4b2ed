package sim

import (
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// blunderKind is something that people do to a pair of servers, and that spoils it quietly.
type blunderKind int

const (
	logOff              blunderKind = iota // the writer's commits reach no log
	logOffUnseen                           // the same, and only a heartbeat shows it
	waitOff                                // its commits wait for nobody
	foreignReplica                         // another replica acknowledges them
	timidForeignReplica                    // the same, until it is evicted
	reader                                 // a client reads the log, and acknowledges nothing
	filtered                               // a replica leaves some writes out
	lax                                    // a setting breaks the promise until solevip mends it
	blocked                                // a lock stops the applier
	handMade                               // somebody sets a replica up, and not all rows arrive
	olderBackup                            // the writer returns with the files of some time ago
	olderSnapshot                          // the same, and they have the same id
	emptyDisk
	blunderKinds
)

func (k blunderKind) String() string {
	return [...]string{
		"the log is off", "the log is off, unseen", "the wait is off", "a stranger acknowledges", "a timid stranger acknowledges",
		"a client reads the log", "a filter leaves writes out", "a setting is lax", "a lock stops the applier", "a hand-made replica",
		"an older backup", "an older snapshot", "an empty disk",
	}[k]
}

// blunder is one that is in force. It lasts at least until it could be noticed: nobody can see a
// setting that comes and goes between two looks.
type blunder struct {
	shown        bool // a test write has met it
	kind         blunderKind
	began, until time.Duration
	noticed      bool
	excuses      []int // writes that it put at risk before that
}

// blunder spoils the writer, or a replica, for a while.
func (d *Data) blunder(kind blunderKind, long time.Duration) {
	w, primary := d.w, d.named(d.record.Data.Primary)
	if primary == nil || !primary.works() || !primary.serves() {
		return
	}
	replica := d.named(d.record.Data.Standby)
	if replica == nil {
		replica = d.servers[(primary.n.index+1)%len(d.servers)]
	}
	s := primary
	if kind == filtered || kind == blocked || kind == handMade || kind == lax && w.writes.IntN(2) == 0 {
		s = replica
	}
	s.note("blunder: %v, for %v", kind, long)
	w.audit.Blunders++
	switch kind {
	case blocked:
		if w.now >= s.stuck {
			s.stuck, s.blocked = w.now+long, w.now
		}
	case handMade:
		if d.record.Data.CopyOf(s.n.name) != arbiter.AnyCopy { // the first copy that is seen after an upgrade is trusted
			s.putInPlace(d.drifted(primary), false)
		}
	case olderBackup, olderSnapshot, emptyDisk:
		old := s.older(kind)
		w.after(long, func() {
			if len(old.unlogged) != len(s.unlogged) { // with its old id, nothing would show that it lacks those
				old.copy = d.newCopy()
			}
			if w.now < w.plan.Storm {
				s.putInPlace(old, w.writes.IntN(2) == 0)
			}
		})
	default:
		s.misconfigure(kind, long)
		if (kind == foreignReplica || kind == timidForeignReplica) && w.writes.IntN(2) == 0 {
			d.part(long) // it has the partner's id, and throws that out
		}
	}
}

func (s *Server) misconfigure(kind blunderKind, long time.Duration) {
	now := s.n.w.now
	s.blunders = append(s.blunders, &blunder{kind: kind, began: now, until: now + long})
	s.data.spoiled = s.data.spoiled || kind == logOff || kind == logOffUnseen || kind == filtered
	if kind == waitOff {
		s.unwait()
		s.acks.Asynchronous++
	}
}

func (s *Server) suffersFrom(kinds ...blunderKind) bool {
	return slices.ContainsFunc(s.blunders, func(b *blunder) bool { return slices.Contains(kinds, b.kind) })
}

func (s *Server) endBlunders(kind blunderKind) {
	s.blunders = slices.DeleteFunc(s.blunders, func(b *blunder) bool { return b.kind == kind })
}

// logsNothing reports whether a test write is missing from the log, which shows the blunder to the daemon.
func (s *Server) logsNothing() bool {
	for _, b := range s.blunders {
		b.shown = true
	}
	return s.suffersFrom(logOff, logOffUnseen)
}

// excuse notes that blunders of some kinds put a write at risk.
func (s *Server) excuse(id int, kinds ...blunderKind) {
	for _, b := range s.blunders {
		if !b.noticed && slices.Contains(kinds, b.kind) {
			b.excuses = append(b.excuses, id)
			s.data.excused[id]++
		}
	}
}

// ageBlunders ends the excuses of those that could be noticed, and then the blunders themselves.
// Those of a writer also end when it closes.
func (s *Server) ageBlunders() {
	w := s.n.w
	s.blunders = slices.DeleteFunc(s.blunders, func(b *blunder) bool {
		ofPrimary := b.kind < filtered
		// While commits wait for a standby that doesn't exist, no heartbeat is sent that could show it.
		hidden := b.kind == logOffUnseen && !b.shown && w.plan.Never && s.waits && s.data.record.Data.Standby == ""
		if ofPrimary && !s.serves() || hidden {
			b.began = w.now
		}
		if !b.noticed && b.kind != timidForeignReplica && w.known(max(b.began, s.unwatched)) {
			b.noticed = true
			for _, id := range b.excuses {
				s.data.excused[id]--
			}
		}
		over := ofPrimary && !s.writable || b.noticed && w.now >= b.until && b.kind != lax
		if over {
			s.note("no longer: %v", b.kind)
		}
		return over
	})
}

var conflictingAddress = netip.AddrFrom4([4]byte{10, 0, 9, 9})

// showBlunders adds what a look at the server shows of them.
func (s *Server) showBlunders(state *dbstate.State) {
	s.showSkippedCommit(state)
	s.showDeadEnd(state)
	for _, b := range s.blunders {
		p := dbstate.Problem{Text: b.kind.String()}
		switch b.kind {
		case logOff, filtered:
			p.Breaks, p.Gap = true, true
		case lax:
			p.Breaks, p.Fixable = true, true
		case reader:
			p.Warns = true
		case foreignReplica:
			state.Answering = append(state.Answering, conflictingAddress)
			continue
		default:
			continue
		}
		state.Problems = append(state.Problems, p)
	}
}

// foreignReplicaAnswers has a foreign replica acknowledge the whole log.
func (s *Server) foreignReplicaAnswers() {
	if !s.suffersFrom(foreignReplica, timidForeignReplica) {
		return
	}
	upTo := len(s.log)
	s.n.w.after(100*time.Microsecond, func() {
		if s.suffersFrom(foreignReplica, timidForeignReplica) && s.works() {
			s.end(upTo)
		}
	})
}

// filter leaves half of the clients' writes out of the tables. Heartbeats pass.
func (s *Server) filter(ids []int) {
	if !s.suffersFrom(filtered) {
		return
	}
	for _, id := range ids {
		if _, heartbeat := s.data.heartbeats[id]; !heartbeat && id%2 == 1 {
			s.skipped = append(s.skipped, id)
			s.excuse(id, filtered)
		}
	}
}

// drifted is a copy with the primary's position, and without its newest acknowledged row.
func (d *Data) drifted(primary *Server) disk {
	k := primary.backup()
	k.copy = d.newCopy()
	k.skipped = append(k.skipped, d.acknowledged[max(0, len(d.acknowledged)-1):]...)
	return k
}

// older is what the server will return with.
func (s *Server) older(kind blunderKind) (k disk) {
	if kind != emptyDisk {
		k = s.backup()
	}
	if kind != olderSnapshot {
		k.copy = s.data.newCopy()
	}
	return k
}

// putInPlace gives the server other files while it is down, or its machine is.
func (s *Server) putInPlace(k disk, reboots bool) {
	d, w := s.data, s.n.w
	if reboots && s.n.running {
		s.n.halt("machine crashes")
		w.after(w.between(2*time.Second, 8*time.Second), s.n.bootAfterFault)
	}
	s.die("is stopped")
	s.starts++
	s.note("has other files: %s, %d writes", k.copy, len(k.log))
	s.disk, d.spoiled = k, true
	if g := d.record.Data; g.Primary == s.n.name {
		// Nothing tells files with the same id and the last reported heartbeat from those that count.
		if same := g.Trusts(s.n.name, k.copy); g.Epoch == 0 || same && (d.reported == 0 || d.rows(k)[d.reported]) {
			has := d.rows(k)
			for _, id := range d.acknowledged {
				d.rolledBack[id] = d.rolledBack[id] || !has[id]
			}
		}
	}
	s.unit()
}
