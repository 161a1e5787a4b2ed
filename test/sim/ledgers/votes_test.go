package ledgers

import (
	"bytes"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
)

// Raft has several connections to each peer, so one lost packet lets later messages overtake an
// earlier one. Chance alone rarely finds the orders that matter. Where a cluster runs without TLS,
// the network therefore looks at Raft's messages and picks which are late.

// stream is what was seen of the writes of a connection's end.
type stream struct {
	begun, raft bool
	asked       message // the last request
}

// message is a kind of request of hashicorp/raft, which begins with this number.
type message int

const (
	entries   message = 0
	vote      message = 1
	handOver  message = 3
	heartbeat message = -1 // no entries, and nothing about the log
	unknown   message = -2
)

func (s *stream) note(b []byte) {
	switch {
	case !s.begun:
		s.begun, s.raft, s.asked = true, b[0] == wire.KindRaft, unknown
	case !s.raft || !bytes.Contains(b, []byte("ProtocolVersion")):
		s.asked = unknown
	case bytes.Contains(b, []byte("PrevLogEntry\x00")) && bytes.Contains(b, []byte("LeaderCommitIndex\x00")):
		s.asked = heartbeat
	default:
		s.asked = message(b[0])
	}
}

// lateVotes is the fault in which the next candidate gets its votes late. Of all that others send
// it, only heartbeats are in time.
type lateVotes struct {
	candidate *machine // nil until one asks
}

// inspect returns how long a write is held back.
func (c *conn) inspect(b []byte) time.Duration {
	w := c.p.w
	if c.dialled {
		c.stream.note(b)
	}
	asks := func(c *conn, m message) bool { return c.stream.raft && c.stream.asked == m }
	if asks(c, handOver) {
		w.audit.count[handOvers]++
	}
	v, renewal := w.net.votes, w.plan.timing.Heartbeat
	switch {
	case v == nil:
	case v.candidate == nil && asks(c, vote):
		v.candidate = c.p.machine
		w.log("the votes for %s are late", v.candidate)
		w.audit.count[lateElections]++
		w.changed()
	case c.peer.p.machine != v.candidate:
	case asks(c.peer, vote):
		return between(w.noise, 3*renewal/2, 2*renewal)
	case c.stream.raft && !asks(c, heartbeat) && !asks(c, unknown):
		return 2 * renewal
	}
	return 0
}
