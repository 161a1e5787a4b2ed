package claim

import (
	"time"

	"github.com/solevip/solevip/arbiter"
)

// driftPercent is by how much the rates of two machines' clocks may differ (docs/safety.md).
const driftPercent = 1

// RenewInterval is how long a node waits between two renewals of its lease.
func RenewInterval(ttl time.Duration) time.Duration { return ttl / 4 }

// Takeover is how long a challenger must watch a holder stand still: the TTL as the fastest
// allowed clock counts it, and the margin.
func Takeover(ttl, margin time.Duration) time.Duration {
	return ttl + ttl*driftPercent/100 + margin
}

// TakeoverFrom is how long a node must be watched to stand still: its beats may be good for longer
// than ours, as when the ttl in the file was changed and it was not started with that yet.
func TakeoverFrom(n arbiter.Node, ttl, margin time.Duration) time.Duration {
	return Takeover(max(ttl, n.TTL()), margin)
}

// Pulse is a node as the ledger has it, and what this node saw of its beats, on its own clock.
type Pulse struct {
	Node  arbiter.Node  `json:"Node"`
	At    time.Duration `json:"At"`    // when its beat changed last
	Began time.Duration `json:"Began"` // when its boot was seen first
	// QuotedAt is when this node first saw the newest count that a renewal has quoted. That renewal was
	// sent after the count existed, whereas the one at At may have been under way for long.
	QuotedAt time.Duration `json:"QuotedAt"`
	// PromisedAt is when this node gave it a promise last, or 0.
	PromisedAt time.Duration `json:"PromisedAt"`
	// PromisedUp is how many groups it had up then; only the status reads it.
	PromisedUp int `json:"PromisedUp"`
	// FencedAt is when its boot was first seen to be fenced; only the status reads it.
	FencedAt time.Duration `json:"FencedAt"`
}

// Observe takes the node as a newer record has it. Only a beat restarts the watch: nothing else
// in a record renews a lease, so nothing else is a sign of life.
func (p *Pulse) Observe(now time.Duration, n arbiter.Node) {
	switch {
	case n.Lags || n.Renewals <= p.Node.Renewals:
	case n.Renewals == p.Node.Renewals+1:
		p.QuotedAt = p.At
	default: // this node has skipped the record with the quoted count
		p.QuotedAt = now
	}
	if p.hasRenewed(n) {
		p.At = now
	}
	if p.Node.Boot != n.Boot {
		p.Began = now
	}
	if n.Fenced && !p.Node.Fenced {
		p.FencedAt = now
	}
	p.Node = n
}

// hasRenewed reports whether n, from a newer record, shows that the node has renewed since.
func (p Pulse) hasRenewed(n arbiter.Node) bool {
	return p.Node.Boot != n.Boot || p.Node.Renewals != n.Renewals
}

// SilentAt is when the node will have stood still for as long as a holder is given.
func (p Pulse) SilentAt(ttl, margin time.Duration) time.Duration {
	return p.At + TakeoverFrom(p.Node, ttl, margin)
}

// Pulses are those of all nodes, by name. They are the one answer to the question since when a node
// is silent.
type Pulses map[string]Pulse

// Observe takes a newer record, and reports whether anybody has beaten.
func (p Pulses) Observe(now time.Duration, r arbiter.Record) (renewed bool) {
	return p.observe(now, r, nil)
}

// observe dates each beat by when the node first saw it, as far as shared knows.
func (p Pulses) observe(now time.Duration, r arbiter.Record, shared *Shared) (renewed bool) {
	for name, n := range r.Nodes {
		seen, known := p[name]
		if known && seen.Node == n {
			continue
		}
		renewed = renewed || seen.hasRenewed(n)
		seen.Observe(shared.seenAt(now, r, name), n)
		p[name] = seen
	}
	return renewed
}

// SilentAt is when a node will have stood still for as long as a holder is given.
func (p Pulses) SilentAt(node string, ttl, margin time.Duration) time.Duration {
	return p[node].SilentAt(ttl, margin)
}
