package sim

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// Server is the database server behind a group on one node, and its disk. It keeps a log of numbered writes, as
// MariaDB does: a replica acknowledges what it has received, and applies that later. TestContract holds
// it to the promises of the real servers.
type Server struct {
	n        *Node
	data     *Data
	up       bool
	hangs    time.Duration // until this true instant it does nothing, and may go on after it
	runCount int           // how often it has come up
	starts   int
	// checks counts the checks that it has answered.
	checks int
	// unlisted is when the ledger last lacked the id of a copy that solevip made; 0 once all know of it.
	unlisted time.Duration
	// condemned is the copy that an operator has last ordered to be rebuilt.
	condemned string

	disk
	writable bool
	demoted  bool      // by Drain or Demote, which UndoDemote can undo
	waits    bool      // commits end when a replica has them
	commits  []*commit // that wait for a replica
	expected dbstate.Expected
	blunders []*blunder // that are in force
	doubted  int        // how long the log was when a stranger was silenced; 0 once the partner has that

	source       *Server
	lastSource   *Server // also after a restart or a promotion
	acknowledges bool
	refused      bool          // its source came back without the position that it asks for
	session      int           // with its source; whatever was sent in another one is lost
	stuck        time.Duration // until this true instant it applies nothing
	blocked      time.Duration // when a lock began to cause that, so that the server doesn't admit it; or 0
	queried      bool          // a long query blocks replay; the server reports that, and a promotion ends it
	paused       bool          // an administrator has paused replay; Follow, a promotion and a restart end that
	lacksKey     bool          // its rehearsal fails
	drainFails   bool          // the next drain fails at once
	watchedAt    time.Duration // when a planned move began to look at the partner; 0 once it closes

	exits []func() // wake those who watch its process

	stop           atomic.Pointer[dbstate.Stop] // that an operator ordered
	stoppedAt      time.Duration
	recovery       dbstate.Recovery
	ordinary       bool     // it was detached
	startsWritable bool     // as the writer
	operated       *Process // that an operator's command waits for

	upkeep
	sight
	ailing
	refusing
	rivalry
	following
	deposal
	deadEnds
	slotted
	working
	statistics
	compared
	delaying
}

// commit is a write that a client waits for.
type commit struct {
	at     int // how long the log was with it
	began  time.Duration
	answer func(ok bool)
}

func (s *Server) note(format string, args ...any) {
	s.n.w.log("%s: database %s: %s", s.n.name, s.data.group, fmt.Sprintf(format, args...))
}

// works reports whether the server answers.
func (s *Server) works() bool { return s.up && s.n.running && s.n.w.now >= s.hangs }

// runID changes whenever the server may have forgotten what it acknowledged.
func (s *Server) runID() string { return fmt.Sprintf("%d.%d", s.runCount, s.session) }

// begin starts the server: closed, and as a replica without what no other server has.
func (s *Server) begin(replica bool) {
	if s.up || !s.n.running || s.stop.Load() != nil || s.unrewound {
		return
	}
	s.up, s.writable, s.waits, s.hangs, s.source, s.acknowledges = true, false, false, s.n.resumesAt, nil, false
	s.runCount++
	if s.has(slowStart) {
		s.hangs = s.until[slowStart]
	}
	if replica && s.ended < len(s.log) {
		s.note("drops %v, which nobody acknowledged", s.log[s.ended:])
		s.log = s.log[:s.ended:s.ended]
	}
	s.ended = len(s.log)
	for _, r := range s.data.servers {
		if r.source == s && !prefix(slices.Concat(r.log, r.received), s.log) {
			r.refused = true
		}
	}
	s.note("starts, life %s, %d writes", s.runID(), len(s.log))
	if s.n.w.plan.Reconnects && s.lastSource != nil {
		s.acknowledgesTo(s.lastSource)
	}
	if s.startsWritable {
		s.openAlone()
	}
}

// unit is what the machine does with a server that ended, or with its unit when it boots: half of them are enabled. It asks for the
// server's role first, and starts none that it doesn't know.
func (s *Server) unit() {
	w := s.n.w
	if w.writes.IntN(2) == 0 && !s.ordinary {
		return
	}
	s.starts++
	this := s.starts
	w.after(time.Second+time.Duration(w.writes.Int64N(int64(2*time.Second))), func() {
		g, known := s.n.replica.Groups[s.data.group]
		primary := g.Data.Primary == s.n.name
		switch {
		case s.starts != this:
		case s.ordinary:
			s.begin(false)
		case known && s.n.process != nil && !(primary && g.Data.Standby != ""):
			s.begin(!primary)
		}
	})
}

// die is a crash, or kill -9: clients that wait get no answer.
func (s *Server) die(why string) {
	if !s.up {
		return
	}
	s.note("%s; %d commits waited, %d writes were received and not applied", why, len(s.commits), len(s.received))
	s.up, s.writable, s.waits, s.demoted, s.paused = false, false, false, false, false
	for _, wake := range s.exits {
		wake()
	}
	s.exits = nil
	if s.blocked != 0 { // a lock ends with its session
		s.stuck, s.blocked = 0, 0
	}
	for _, c := range s.commits {
		c.answer(false)
	}
	s.commits, s.source, s.doubted = nil, nil, 0
	s.upkeep, s.statistics = upkeep{}, statistics{}
}

// write is a client's. An answer may come much later, or never.
func (s *Server) write(id int, answer func(ok bool)) {
	if !s.works() || !s.writable || s.diskFails() || s.has(backupLock) {
		answer(false)
		return
	}
	s.append(id, answer)
}

func (s *Server) append(id int, answer func(ok bool)) {
	if s.suffersFrom(logOff, logOffUnseen) {
		s.unlogged = append(s.unlogged, id)
		answer(true)
		return
	}
	s.execute(id)
	s.log = append(s.log, id)
	s.foreignReplicaAnswers()
	for _, r := range s.replicas() {
		r.fetch()
	}
	if s.waits {
		s.commits = append(s.commits, &commit{len(s.log), s.n.w.now, answer})
		return
	}
	s.ended = len(s.log)
	answer(true)
}

// unwait lets every commit end.
func (s *Server) unwait() {
	s.waits, s.doubted = false, 0
	s.end(len(s.log))
}

// end answers the commits up to a place in the log.
func (s *Server) end(upTo int) {
	s.ended = max(s.ended, upTo)
	for len(s.commits) > 0 && s.commits[0].at <= upTo {
		c := s.commits[0]
		s.commits = s.commits[1:]
		s.data.longestWait = max(s.data.longestWait, s.n.w.now-c.began)
		c.answer(true)
	}
}

// replicas are those that receive from this server, by name.
func (s *Server) replicas() (out []*Server) {
	for _, r := range s.data.servers {
		if r.source == s && r.connected() {
			out = append(out, r)
		}
	}
	return out
}

func (s *Server) connected() bool {
	return s.works() && s.source != nil && !s.refused && !s.lacksLogOf(s.source) && s.source.up && s.source.n.running && s.reaches(s.source) && !s.source.has(diskHangs)
}

// follow makes it a replica. What was received before, and not applied, is thrown away, unless it
// still receives from that source.
func (s *Server) follow(source *Server, acknowledges bool) (errant []int) {
	if s.paused {
		s.paused = false
		s.apply(s.session, s.runCount)
	}
	if s.source == source && s.connected() {
		if s.acknowledges != acknowledges {
			s.note("acknowledges: %v", acknowledges)
			s.acknowledges = acknowledges
			s.fetch()
		}
		return nil
	}
	if s.n.w.plan.AcksFirst && s.source != source && s.connected() {
		s.acknowledgesTo(s.source)
	}
	if source != nil && !prefix(s.log, source.log) && !s.rewind(source) && !s.skipsHeartbeats(source) {
		return s.log
	}
	s.lastSource = source
	s.received, s.source, s.acknowledges, s.refused = nil, source, acknowledges, false
	s.session++
	s.writable, s.demoted, s.shutOut = false, false, nil
	if source != nil {
		s.note("follows %s, acknowledges: %v, life %s", source.n.name, acknowledges, s.runID())
		s.poll(s.session)
	}
	return nil
}

func prefix(some, all []int) bool {
	return len(some) <= len(all) && slices.Equal(some, all[:len(some)])
}

// poll keeps a replica going, whatever was lost on the way.
func (s *Server) poll(session int) {
	if !s.up || s.session != session || s.source == nil {
		return
	}
	s.fetch()
	s.n.w.after(min(s.data.ease(), 2)*200*time.Millisecond, func() { s.poll(session) })
}

// fetch has the source send what the replica lacks by now. It is acknowledged when it is received, and applied later.
func (s *Server) fetch() {
	w, source, session, runCount := s.n.w, s.source, s.session, s.runCount
	if !s.connected() || !source.works() || s.diskFails() || w.now < s.data.bulk {
		return
	}
	sent, sourceRun := source.log, source.runCount
	w.after(s.data.wire(), func() {
		if !s.connected() || s.session != session || s.runCount != runCount {
			return
		}
		if have := len(s.log) + len(s.received); have < len(sent) {
			s.received = append(s.received, sent[have:]...)
			w.after(s.data.wire(), func() { s.apply(session, runCount) })
		}
		if s.acknowledges {
			w.after(s.data.wire(), func() {
				if s.session == session && source.runCount == sourceRun && source.works() && source.waits &&
					s.reaches(source) && w.now >= max(source.acksLostUntil, s.muteUntil) {
					source.judgeAcknowledgement(s, len(sent))
					source.end(len(sent))
					if len(sent) >= source.doubted {
						source.doubted = 0
					}
				}
			})
		}
	})
}

// apply commits what was received.
func (s *Server) apply(session, runCount int) {
	switch w := s.n.w; {
	case !s.up || s.runCount != runCount || s.session != session || s.queried || s.paused:
	case w.now < max(s.stuck, s.hangs):
		w.after(max(s.stuck, s.hangs)-w.now, func() { s.apply(session, runCount) })
	case s.delay > 0:
		s.applyDue()
	default:
		s.applyAll()
	}
}

func (s *Server) applyAll() {
	s.filter(s.received)
	s.execute(s.received...)
	s.log = append(s.log, s.received...)
	s.received, s.ended = nil, len(s.log)
}

// wire is how long a message takes between two servers.
func (d *Data) wire() time.Duration {
	if d.w.now < d.slow {
		return 300*time.Millisecond + time.Duration(d.w.writes.Int64N(int64(600*time.Millisecond)))
	}
	return d.w.hop()
}

// hop is how long something takes between two servers, or within one: sometimes a second.
func (w *World) hop() time.Duration {
	if w.prompt() || w.writes.Float64() < 0.97 {
		return 200*time.Microsecond + time.Duration(w.writes.Int64N(int64(3*time.Millisecond)))
	}
	return time.Duration(w.writes.Int64N(int64(time.Second)))
}
