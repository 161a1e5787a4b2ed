package ledger

import (
	"cmp"
	"log/slog"
	"maps"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// Tracker is what this node has seen of the ledger. Only the event loop uses it.
type Tracker struct {
	state       snapshot.Cluster // its maps are replaced and never changed, so snapshots can share them
	shared      *claim.Shared
	failsafe    *claim.Failsafe
	undelivered bool           // the machines have not seen the newest record
	delivered   arbiter.Record // the last one that they saw or skipped
	electing    bool           // the last check of the health found no leader, and was ignored
}

// NewTracker returns a tracker that has seen nothing. config has the configuration's fields set.
func NewTracker(config snapshot.Cluster) *Tracker {
	shared := &claim.Shared{Pulses: claim.Pulses{}}
	return &Tracker{state: config, shared: shared, failsafe: claim.NewFailsafe(config.Boot, "", config.TTL, config.Margin, shared)}
}

// Failsafe is the machine that renews this node's lease without the ledger.
func (t *Tracker) Failsafe() *claim.Failsafe { return t.failsafe }

// Promise gives a holder this node's promise, or says why not.
func (t *Tracker) Promise(now time.Duration, req claim.PromiseRequest) (refusal string) {
	refusal = t.shared.Promise(now, t.state.Record, req, t.state.TTL, t.state.Margin)
	t.state.Pulses = maps.Clone(t.shared.Pulses)
	return refusal
}

// Shared is the state that all machines of the node share. The tracker keeps it up to date.
func (t *Tracker) Shared() *claim.Shared { return t.shared }

// Record is the newest record.
func (t *Tracker) Record() arbiter.Record { return t.state.Record }

// Snapshot returns a copy of the state, without fence paths. It takes constant time.
func (t *Tracker) Snapshot(now time.Duration) *snapshot.Cluster {
	cl := t.state
	cl.Now, cl.Outage, cl.Renewal = now, t.shared.Outage, t.failsafe.View(now)
	return &cl
}

// Learn takes a record, and notes which beats changed with it. It returns false for an old record
// that arrives late.
func (t *Tracker) Learn(now time.Duration, r arbiter.Record) (isNew bool) {
	if t.state.Known && r.Index <= t.state.Record.Index {
		return false
	}
	t.state.Record, t.state.Known, t.undelivered = r, true, true
	t.state.NoteReturns(now, r)
	t.state.Checks = t.state.Checks.After(now, r)
	t.shared.Pulses.Observe(now, r)
	t.state.Pulses = maps.Clone(t.shared.Pulses)
	return true
}

// Deliver marks the newest record as handed to the machines, and returns the one that they had
// before. It returns false if they already have the newest.
func (t *Tracker) Deliver() (previous arbiter.Record, isNew bool) {
	previous, isNew = t.delivered, t.undelivered
	t.delivered, t.undelivered = t.state.Record, false
	return previous, isNew
}

// Agreed notes that a proposal was agreed, which may end an outage of the ledger.
func (t *Tracker) Agreed(now, sent time.Duration, c claim.Connection) {
	t.shared.Outage.Agreed(now, sent, t.state.TTL, c)
}

// SetHealth stores the ledger's health. It logs the loss and the return of a quorum, and a new
// leader. A single check without a leader is no loss: each transfer of the leadership has such a moment.
func (t *Tracker) SetHealth(is snapshot.Health, log *slog.Logger) {
	if len(is.Seats) > 0 { // a backend may not know them just when they matter
		t.shared.Seats = is.Seats
	}
	was := t.state.Health
	t.electing = !t.electing && was.Quorum && was.Leader != "" && !is.Quorum && is.Leader == ""
	if t.electing {
		return
	}
	t.state.Health = is
	why := cmp.Or(is.WhyNoQuorum(), "no Raft leader is known")
	switch {
	case was.Quorum && !is.Quorum && t.state.Arbiter:
		log.Warn("no quorum: this arbiter is not in contact with a majority of the nodes", "problem", why)
	case was.Quorum && !is.Quorum && !t.holdsGroup():
		log.Warn("no quorum: this node can't take over until the quorum is back", "problem", why)
	case was.Quorum && !is.Quorum && t.state.Record.Nodes[t.state.Self].Successors != "":
		log.Warn("no quorum: this node keeps its groups only if the other members respond (failsafe mode); otherwise they go down when the lease expires", "problem", why)
	case was.Quorum && !is.Quorum:
		log.Warn("no quorum: this node's groups go down when the lease expires", "problem", why)
	case is.Quorum && !was.Quorum:
		log.Info("quorum reached", "leader", is.Leader)
	case is.Quorum && was.Leader != is.Leader:
		log.Info("new Raft leader elected; this is not a failover", "leader", is.Leader)
	}
}

func (t *Tracker) holdsGroup() bool {
	for _, g := range t.state.Record.Groups {
		if g.Holder.Node == t.state.Self {
			return true
		}
	}
	return false
}

// MaintenanceTimer counts a maintenance down on this node's clock, because the ledger has no clock.
// The zero value knows of no maintenance.
type MaintenanceTimer struct {
	state  snapshot.Maintenance
	ending bool // the end is being proposed
}

// Snapshot returns the maintenance that was seen last.
func (m *MaintenanceTimer) Snapshot() snapshot.Maintenance { return m.state }

// See takes a record's maintenance, and reports whether one began or ended.
func (m *MaintenanceTimer) See(now time.Duration, is arbiter.Maintenance, log *slog.Logger) (changed bool) {
	if is.Serial == m.state.Entry.Serial {
		return false
	}
	switch {
	case is.On:
		log.Warn("maintenance: automatic fencing is paused", "operator", is.Operator, "reason", is.Reason, "for", is.For())
	case m.state.Entry.Serial != 0: // else it ended before this daemon began
		log.Warn("the maintenance is over", "operator", is.Operator)
	}
	m.state, m.ending = snapshot.Maintenance{Entry: is, Until: now + is.For()}, false
	return true
}

// Expire returns the command that ends a maintenance whose time is up. Without it, a node that
// starts later would count the time again. Expire returns no second command until
// [MaintenanceTimer.Answered] is called.
func (m *MaintenanceTimer) Expire(now time.Duration, self string) (end arbiter.Maintain, due bool) {
	if !m.state.Entry.On || now < m.state.Until || m.ending {
		return end, false
	}
	m.ending = true
	return arbiter.Maintain{Node: self, Seen: m.state.Entry.Serial, Operator: problem.MaintenanceExpired}, true
}

// Answered notes that the proposal of the end has finished, with whatever result.
func (m *MaintenanceTimer) Answered() { m.ending = false }
