package database

import (
	"time"

	"github.com/solevip/solevip/internal/db/proof"
	"github.com/solevip/solevip/internal/problem"
)

// ailment is why a writer's heartbeat doesn't end.
type ailment int

const (
	noAilment   ailment = iota // also where nothing is known
	behindLock                 // this and the next two move nothing
	behindQueue                // of clients' work
	behindPartner
	onStorage // from here on another server does better
	onServer
	heartbeatsFail
	staysClosed
	silent
	gone
)

// isOwn reports whether the cause lies in this node's storage or server.
func (a ailment) isOwn() bool { return a >= onStorage }

// code is that of the problem which the ailment is, or "" where another one says it.
func (a ailment) code() problem.Code {
	switch a {
	case behindLock, behindQueue:
		return problem.WritesHeldUp
	case onStorage, onServer, heartbeatsFail:
		return problem.WritesHang
	}
	return ""
}

// String is a sentence about the writer's node.
func (a ailment) String() string {
	return [...]string{
		"", "the heartbeat write is waiting for a lock", "the heartbeat write is queued behind client transactions", "the heartbeat write is waiting for the synchronous standby",
		"database commits are waiting for storage", "commits hang in the database server", "heartbeat writes to the database fail",
		"the database server doesn't become writable", "the database server is not responding", "the database server is down",
	}[a]
}

// slowHeartbeat is how long a heartbeat may take before the keeper asks what it waits for.
const slowHeartbeat = proof.Fresh - proof.Every

// ailmentOf explains a writer's look. The order matters: a wait that is no fault of this node
// excuses a full disk, and a heartbeat that gave up.
func ailmentOf(s State, heartbeat time.Duration, failing bool) ailment {
	switch on, late := s.Stall.On, heartbeat > slowHeartbeat || failing; {
	case !s.Up && (s.Process == ProcessGone || s.Exiting):
		return gone
	case !s.Up && s.Process == ProcessRuns:
		return silent
	case !s.Up:
		return noAilment
	case !s.Writable:
		return staysClosed
	case on == OnLock:
		return behindLock
	case on == OnPartner:
		return behindPartner
	case late && (on == OnStorage || s.FullDisk != ""):
		return onStorage
	case on == OnQueue:
		return behindQueue
	case failing:
		return heartbeatsFail
	case late && on == OnServer:
		return onServer
	}
	return noAilment
}

// vitals are what the looks have shown of a server over time. The keeper's lock guards them.
type vitals struct {
	answered State         // the last look that got an answer; zero once the process was gone
	asked    time.Duration // when the last look began
	advanced time.Duration // when a replica last received or applied something
	ended    time.Duration // when a commit was last seen to end on the open server
	fed      bool          // the partner receives commits from a server that answers no look
	unseen   time.Duration // until when such a server may have committed without the partner reporting it
	crammed  bool          // only heartbeats commit, on a disk without any room; those don't count

	// These are about a writer that holds the group.
	ailment ailment
	ailing  time.Duration // since when the cause is this node's own
	waiting time.Duration // since when there is any cause
	cutOff  time.Duration // when the ledger was last away
	noted   time.Duration // when those were last brought up to date
}

// look takes the state that a look found.
func (v *vitals) look(now time.Duration, s State) {
	was := v.answered
	switch {
	case !s.Up && s.Process == ProcessGone:
		v.answered = State{}
	case !s.Up:
	case s.Writable && was.Writable && s.Commits != "" && was.Commits != "" && s.Commits != was.Commits:
		v.answered = s
		v.commit(now)
	case !s.Writable && was.Up && (s.Position != was.Position || s.Received != was.Received):
		v.answered, v.advanced = s, now
	default:
		v.answered = s
	}
}

// commit notes that one has ended.
func (v *vitals) commit(now time.Duration) {
	if !v.crammed {
		v.ended = now
	}
}

// commitsEnd reports whether a commit has ended a moment ago.
func (v *vitals) commitsEnd(now time.Duration) bool {
	return v.ended != 0 && now-v.ended <= proof.Fresh
}

// lookOverdue is after how long the last look no longer counts.
const lookOverdue = lookEvery + lookWithin

// note takes the ailment of this moment. One that isn't known neither begins nor ends a stall.
func (v *vitals) note(now time.Duration, a ailment) {
	if now-v.noted > lookOverdue { // this process was held up, and saw nothing meanwhile
		v.ailing, v.waiting = 0, 0
	}
	v.ailment, v.noted = a, now
	if a == silent && v.ailing == 0 { // the look has waited in vain
		v.ailing = max(v.asked, now-lookEvery)
	}
	if a != noAilment || v.commitsEnd(now) {
		since(&v.ailing, now, a.isOwn())
	}
	since(&v.waiting, now, a != noAilment)
}

// stalled is how long no commit has ended because of this node's storage or server.
func (v *vitals) stalled(now time.Duration) time.Duration {
	if !v.ailment.isOwn() || v.fed && v.ailment == silent {
		return 0
	}
	return now - max(v.ailing, v.ended)
}

// noteAilment brings the vitals of a writer up to date. It is called with the lock.
func (k *Keeper) noteAilment(now time.Duration) {
	g, s, v := k.standing, k.report.State, &k.vitals
	if g.Data.Writer != g.Self || k.serves == 0 && !k.promoting || k.report.Stop.Ordered {
		v.ailment, v.ailing, v.waiting = noAilment, 0, 0
		return
	}
	if now-k.report.At > lookOverdue { // a look can hang on the server's disk
		s = State{Process: ProcessRuns}
	}
	if g.CutOff {
		v.cutOff = now
	}
	if s.LockedOut { // the server has responded, so an earlier stall is over
		v.ailing = 0
	}
	// The partner may see commits end on a server that is too busy for looks. Its word is that old.
	m, _ := g.member(g.Data.Partner)
	if !s.Up && !s.Hangs && k.serves != 0 && g.witnessFails(v.fed) {
		v.unseen = now - lookEvery
	}
	if v.fed = !s.Up && !s.Hangs && m.Alive && g.side(m.Node).Fed; v.fed {
		v.ended = max(v.ended, now-proof.Standstill-proof.Every/2)
	}
	crammed := v.crammed && s.FullDisk != ""
	if crammed && k.beating.fresh(now) { // a heartbeat that ends waits for nothing
		s.Stall = Stall{}
	}
	v.note(now, ailmentOf(s, k.beating.underWay(now), k.beating.fails() || crammed))
}

// witnessFails reports whether the partner can't say that commits have stopped: it is away, or it
// received them until its link broke.
func (g Standing) witnessFails(wasFed bool) bool {
	m, paired := g.member(g.Data.Partner)
	p := g.side(m.Node)
	return paired && (!m.Alive || p.Reports && !p.Up || wasFed && !p.Receiving)
}

// hindrance says for people what the open server's heartbeat waits for. It is called with the lock.
func (k *Keeper) hindrance(now time.Duration) (problem.Code, string) {
	a := k.vitals.ailment
	if k.beating.fresh(now) && !k.vitals.crammed || a.code() == "" {
		return "", ""
	}
	code, text := a.code(), a.String()
	if a.isOwn() && k.vitals.commitsEnd(now) {
		code, text = problem.WritesHeldUp, "the heartbeat write is slow; client commits still succeed"
	}
	if detail := k.report.Stall.Detail; detail != "" {
		text += " (" + detail + ")"
	}
	return code, text
}

// vitalProblems name a wait or a silence that has outlasted the tolerance. It is called with
// the lock.
func (k *Keeper) vitalProblems(now time.Duration) []Problem {
	r, v := k.report, &k.vitals
	code, text := k.hindrance(now)
	switch {
	case r.Stop.Ordered || k.yield.why != "":
		return nil
	case !r.Up && r.Process == ProcessRuns && now-k.memory.down >= k.tolerance():
		p := Problem{
			Code: problem.ServerSilent, Text: "the database server is running but not responding; solevip doesn't kill it", Warns: true,
			Remedy: "read the server's log: the server may be recovering, or overloaded",
		}
		if k.kill != "" {
			p.Remedy, p.Command = p.Remedy+". If it hangs, kill it, and solevip starts it again", k.kill
		}
		return []Problem{p}
	case code == "" || v.waiting == 0 || now-v.waiting < k.tolerance():
		return nil
	case code == problem.WritesHeldUp:
		return []Problem{{Code: code, Text: text, Remedy: "this causes no failover; wait, or terminate the blocking session", Warns: true}}
	}
	return []Problem{{Code: code, Text: text, Remedy: "no standby can take over, so repair the disk or the server there", Warns: true}}
}
