package claim

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A copy of a machine, or of its state, has the boot of the original, and the ledger can't tell the two apart. But our beat moves
// without us then. So a daemon that finds itself in the ledger as somebody who may have something up, and has nothing up, listens before it
// speaks. And one that is registered counts.

// maxStrange is how many of our beats in a row may come with more in between than this process proposed. A process that was killed may leave
// commands under way, and a network may deliver some late. A copy goes on, and a false alarm would cost an outage.
const maxStrange = 8

// twin is what tells of another daemon with our boot.
type twin struct {
	spoke    bool          // our registration may raise the beat
	movedAt  time.Duration // when our beat moved before we registered
	moves    int
	strange  int
	renewals uint64 // our count in the ledger, at our last agreed renewal
	made     int    // what may have raised it since
	underway int    // what was proposed and has no answer yet
	late     int    // what had its answer while our newest beat was under way: it may come behind it
	slow     bool   // the answer to our last beat was late, or never came
	found    bool
}

// listens is until when a daemon that has nothing up waits for the beat of a copy.
func (s *Session) listens() time.Duration {
	return s.pulse.At + 2*RenewInterval(max(s.ttl, s.former().TTL())) + s.margin
}

// mayBeCopy reports whether the ledger knows our boot, and this process has nothing of what that
// boot holds. An incarnation that was made in this network namespace, where no other daemon of the
// node runs, is no copy's. To listen would only have a peer take this machine for dead.
func (s *Session) mayBeCopy() bool {
	known := s.Exclusive && s.self.Space() != ""
	return !s.registered && s.Anew && !known && !s.twin.spoke && s.former().Boot == s.self && s.rec.Involves(s.self)
}

// noteMove takes a change of our own node in the ledger.
func (s *Session) noteMove(now time.Duration, was arbiter.Node) {
	if t := &s.twin; s.mayBeCopy() && was.Boot == s.self && now-t.movedAt >= RenewInterval(s.ttl)/2 {
		t.movedAt = now
		t.moves++
		t.found = t.found || t.moves > 1 // the first may be what our former process had under way
	}
}

// Made notes that a command was given to the ledger, by the session or a machine, and Answered that its outcome is known, or given up.
func (s *Session) Made(c arbiter.Command) {
	if !raises(c) {
		return
	}
	s.twin.made++
	s.twin.underway++
	if _, isRenewal := c.(arbiter.Renew); isRenewal {
		s.twin.late = 0
	}
}

// Answered is the end of what [Session.Made] began.
func (s *Session) Answered(c arbiter.Command) {
	if raises(c) {
		s.twin.underway--
		s.twin.late++
	}
}

// raises reports whether a command that is agreed raises its node's beat.
func raises(c arbiter.Command) bool {
	switch c.(type) {
	case arbiter.Register, arbiter.Renew, arbiter.Arm, arbiter.Take, arbiter.Succeed:
		return true
	}
	return false
}

// count compares the ledger's count of our renewals, as of the one just agreed, with the commands
// that this process proposed. If an answer is late or lost, the ledger's client sends the renewal
// again, and both may be agreed. So a renewal counts only if it and the previous one were answered
// promptly.
func (s *Session) count(renewals uint64, took time.Duration) {
	t := &s.twin
	if t.made == 0 { // nobody says what the machines propose
		return
	}
	was := t.slow
	t.slow = took > s.soon()
	switch {
	case was || t.slow:
	case t.renewals > 0 && renewals > t.renewals+uint64(t.made):
		t.strange++
	default:
		t.strange = 0
	}
	t.renewals, t.made = renewals, t.underway+t.late-1 // without that very beat
	t.found = t.found || t.strange >= maxStrange
}

// soon is within how long an answer comes to a beat that was sent once. No client of the ledger tries again so early, unless a
// connection breaks.
func (s *Session) soon() time.Duration { return RenewInterval(s.ttl) / 5 }

// Copied reports whether another daemon has our boot.
func (s *Session) Copied() bool { return s.twin.found }

// Mute reports whether a command must not be given to the ledger, because another daemon has our boot, or may have: what we have down, the
// other may have up.
func (s *Session) Mute(c arbiter.Command) bool {
	_, register := c.(arbiter.Register)
	return s.twin.found || s.Anew && !s.registered && !register && s.former().Boot == s.self
}

func (s *Session) whyCopied() problem.Problem {
	return problem.Problem{
		Code: problem.NodeCopied, Node: s.self.Node,
		What:   fmt.Sprintf("a second daemon is renewing the lease of %s: the machine, or its state directory, was cloned", s.self.Node),
		Remedy: "stop one of the two, then restart solevip",
	}
}
