package claim

import "time"

// Connection is what a ledger's backend says about the connections of nodes to it.
type Connection struct {
	// Reconnect is the longest time that a node needs to reach the ledger again, once the ledger and
	// the network work.
	Reconnect time.Duration
	// Losses counts how often this node reached none of the ledger's servers. An election is no loss.
	Losses uint64
	// Grace is how long other nodes may be late after this node was cut off or has started. Their
	// switch ports, or their machines, may be slower. It comes from the configuration.
	Grace time.Duration
}

// Outage is the last time that this node came back to the ledger. Other nodes may have lost the
// ledger too, and be slower to come back, so their silence means nothing yet. A node has one. The
// zero value knows of no outage.
type Outage struct {
	// Reloaded says that this process began with a reload, so its node was not away before.
	Reloaded bool

	agreed bool          // a proposal of this process was agreed
	sent   time.Duration // when the newest such proposal was sent
	losses uint64        // as of its answer

	endedAt   time.Duration
	reconnect time.Duration // as of endedAt

	graceFrom time.Duration // the end of the last outage to which [Connection.Grace] applies
	grace     time.Duration // as of graceFrom
}

// Agreed notes that the ledger agreed to a proposal of this node, which was sent at an earlier
// instant. Call it before any machine sees the answer.
func (o *Outage) Agreed(now, sent, ttl time.Duration, c Connection) {
	// An election after a holder's crash is none of these, so it delays no failover.
	started := !o.agreed // this process can't know how long the ledger has been back
	outlasted := now-o.sent > ttl
	cutOff := c.Losses != o.losses && now-o.sent > RenewInterval(ttl)*3/2
	if started || outlasted || cutOff {
		o.endedAt, o.reconnect = now, c.Reconnect
	}
	// A node can be cut off and still reach a server, such as its local etcd. No election explains
	// two ttls without an agreed proposal.
	if cutOff || started && !o.Reloaded || !started && now-o.sent > 2*ttl {
		o.graceFrom, o.grace = now, c.Grace
	}
	o.agreed, o.sent, o.losses = true, max(o.sent, sent), c.Losses
}

// HeardBy is when a living node will have reconnected and beaten. It is 0 for a node that has sent a
// renewal since the outage: if that one falls silent again, it gets no more time than usual. A renewal
// that was merely agreed since then proves nothing, because it may have been queued.
func (o Outage) HeardBy(p Pulse, ttl, margin time.Duration) (by time.Duration) {
	if o.reconnect > 0 && p.QuotedAt <= o.endedAt {
		by = o.endedAt + o.reconnect + RenewInterval(max(ttl, p.Node.TTL())) + margin
	}
	if o.grace > 0 && p.QuotedAt <= o.graceFrom {
		by = max(by, o.graceFrom+o.grace)
	}
	return by
}

// workedUntil reports whether the ledger is known to have worked until a beat before an instant. A
// proposal that rests on a silence needs that, or it could be the first thing agreed after an outage.
func (o Outage) workedUntil(at, ttl time.Duration) bool {
	return !o.agreed || o.sent >= at-RenewInterval(ttl)
}

// Away reports whether a record that arrived at an instant may have been old, because this node was
// without the ledger or had only just come back. The instant must be recent.
func (o Outage) Away(at, ttl time.Duration) bool {
	return !o.agreed || at-o.sent > ttl || at <= o.endedAt+RenewInterval(ttl)/4
}
