package tenant

import (
	"math/rand/v2"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// sentKeepalive is a keepalive's body, and the stream on which it was sent.
type sentKeepalive struct {
	stream uint64
	body   wire.Beacon
}

// sendKeepalive sends a keepalive with the newest record. It returns whether this arbiter leads,
// and the time until the next keepalive. With many nodes, an unchanged body is left out, and a
// recent answer counts as a keepalive.
func (s *session) sendKeepalive(stream uint64) (leads bool, next time.Duration) {
	body := s.server.backend.Keepalive()
	if s.replies.Lean() { // an older release would mistake rare keepalives for silence
		body.Every = s.server.load.keepaliveInterval() << s.server.LoadLevel()
	}
	// An election makes all keepalives due at once. The jitter spreads them out again.
	next = body.Every - rand.N(body.Every/4+1)
	_, at := s.replies.LastSent()
	silent := time.Since(at)
	switch current := (sentKeepalive{stream, body}); {
	case current != s.lastKeepalive || body.Every == 0:
		s.lastKeepalive = current
		s.push(stream, body, s.record())
	case silent < next/2:
		s.sendRecord(stream)
		next -= silent
	default:
		s.push(stream, nil, s.record())
	}
	return body.Leads, next
}

// sendRecord pushes the newest record between two keepalives, unless it can wait.
func (s *session) sendRecord(stream uint64) {
	switch r := s.record(); {
	case s.canWait(r):
	case s.replies.Lean():
		s.push(stream, nil, r)
	default:
		s.push(stream, s.server.backend.Keepalive(), r)
	}
}

func (s *session) record() arbiter.Record { return s.server.backend.Record(s.caller.Tenant) }

func (s *session) push(stream uint64, body any, r arbiter.Record) {
	_ = s.replies.Push(stream, body, r) // a failure closes the connection, which ends the session
}

// canWait reports whether an answer or a keepalive will deliver a record soon enough. The delay is
// safe: a take quotes the holder's beat, so a node that sees a beat late takes over late, never
// early.
func (s *session) canWait(r arbiter.Record) bool {
	sent, _ := s.replies.LastSent()
	if r.Index <= sent.Index {
		return true
	}
	pending := s.replies.Pending() > 0
	busy := s.server.LoadLevel() > wire.Calm || s.server.rounds.slow.Load()
	manyNodes := s.server.load.manyNodes()
	if !pending && !busy && !manyNodes {
		return false
	}
	if !wire.OnlyRenewalsBetween(sent, r) {
		return false
	}
	var ownRenewal, otherRenewal, holderRenewal bool
	for name, n := range r.Nodes {
		if n.Renewals != sent.Nodes[name].Renewals {
			ownRenewal = ownRenewal || name == s.caller.Node
			otherRenewal = otherRenewal || name != s.caller.Node
			holderRenewal = holderRenewal || !busy && r.Involves(n.Boot)
		}
	}
	if ownRenewal {
		// If the node has no request pending, the beat came from a clone of it.
		return pending && (busy || !otherRenewal)
	}
	if holderRenewal {
		return false // the wait before a failover starts when the node sees this beat
	}
	return busy || manyNodes
}
