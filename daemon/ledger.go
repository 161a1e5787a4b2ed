package daemon

import (
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
)

// ReconnectingArbiter is an [Arbiter] that nodes need time to reach again after an outage. No node is
// fenced for its silence during that time, see [claim.Outage].
type ReconnectingArbiter interface {
	Arbiter
	// Reconnection returns the fields of [claim.Connection]. It must not block.
	Reconnection() (longest time.Duration, losses uint64)
}

func connectionOf(a Arbiter) (c claim.Connection) {
	if r, is := a.(ReconnectingArbiter); is {
		c.Reconnect, c.Losses = r.Reconnection()
	}
	return c
}

// ledger is what this node has seen of the ledger.
type ledger struct {
	record      arbiter.Record // the newest that came
	known       bool           // one came
	undelivered bool           // the machines have not seen it
	delivered   arbiter.Record // the one that they saw, or skipped, last
	pulses      claim.Pulses
	shared      *claim.Shared // by the machines
	ttl, margin time.Duration
	health      LedgerStatus // as of a second ago, at most
	stoodBy     string       // why this node took no part, by the record that was delivered last
}

// learn takes a record, and notes whose beats changed with it. It reports whether there is news: an
// older record may come late.
func (l *ledger) learn(now time.Duration, r arbiter.Record) (news bool) {
	if l.known && r.Index <= l.record.Index {
		return false
	}
	l.record, l.known, l.undelivered = r, true, true
	l.pulses.Observe(now, r)
	return true
}

// note takes how the ledger is, and logs when a quorum is lost, or is there again.
func (l *ledger) note(is LedgerStatus, log *slog.Logger) {
	was := l.health
	l.health = is
	switch {
	case was.Quorum && !is.Quorum:
		log.Warn("no quorum: no group is claimed, and held addresses go down when the lease ends", "problem", is.whyNoQuorum())
	case is.Quorum && (!was.Quorum || was.Leader != is.Leader):
		log.Info("quorum", "leader", is.Leader)
	}
}

// silentAt is when a node will have stood still for as long as a holder is given.
func (l *ledger) silentAt(node string) time.Duration {
	return l.pulses.SilentAt(node, l.ttl, l.margin)
}

// reconnectsFor is how much longer a silent node may need to reach the ledger after an outage.
func (l *ledger) reconnectsFor(now time.Duration, node string) time.Duration {
	return max(0, l.shared.Outage.HeardBy(l.pulses[node], l.ttl, l.margin)-now)
}

// renews reports whether a node's beat changed within the last ttl.
func (l *ledger) renews(now time.Duration, node string) bool {
	p, known := l.pulses[node]
	return known && now-p.At < l.ttl
}
