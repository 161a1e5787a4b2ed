// Package fsm is the state machine that Raft drives. It decodes committed entries, applies them
// with package arbiter, and keeps one record for the node's own cluster and one for each tenant.
//
// It owns the format of snapshots and the digests of records. It doesn't know who leads, and opens
// no file or connection.
package fsm

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

// Options configure a [Machine]. The machine calls the functions with its lock held.
type Options struct {
	Node    string
	Version int        // the newest version of the ledger that this node knows
	Feed    *feed.Feed // receives the records of the node's own cluster

	// Fail is called when the replica can't go on, and the node must leave the quorum.
	Fail func(error)
	// TenantChanged is called when a tenant has a new record.
	TenantChanged func(cluster string)
	// Marked, if set, sees each applied entry, and reports whether it carries the leader's marks.
	// All replicas sample their records after those entries, so their digests are comparable.
	Marked func(*raft.Log) bool
}

// Machine is one replica of the ledgers. It is safe for concurrent use.
type Machine struct {
	opt     Options
	samples samples
	started time.Time
	applied atomic.Bool // a command was applied since the start

	mu      sync.Mutex
	ledgers map[string]*ledger // by tenant, and [proposal.Own]
	broken  error              // an entry was too new for this release, so no later one is applied
}

// ledger is the state of one cluster, which is isolated from all others.
type ledger struct {
	name    string
	record  arbiter.Record
	renewed map[string]renewalTimes // by node
}

// renewalTimes records when a node's renewals were applied. No grant depends on these times.
type renewalTimes struct {
	last  time.Time
	since time.Time // since then, every gap between renewals was shorter than the node's ttl
}

func (r renewalTimes) with(at time.Time, ttl time.Duration) renewalTimes {
	if at.Sub(r.last) >= ttl {
		return renewalTimes{at, at}
	}
	return renewalTimes{at, r.since}
}

// New returns a machine without records.
func New(o Options) *Machine {
	return &Machine{
		opt: o, started: time.Now(),
		ledgers: map[string]*ledger{proposal.Own: {renewed: map[string]renewalTimes{}}},
	}
}

// Apply implements raft.FSM, and returns a [proposal.Outcome] for each command. A refused command
// advances the index too, because every replica refuses it alike. Each outcome has its cluster's
// record as of the end of the entry, so that one index means one record.
func (m *Machine) Apply(l *raft.Log) any {
	// Decoding is most of the work, so it happens outside the lock.
	items, commands, err := proposal.DecodeEntry(l.Data)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.broken != nil {
		return []proposal.Outcome{{Err: m.broken}}
	}
	if err != nil {
		return m.stop(fmt.Errorf("entry %d of the ledger can't be read by this version (upgrade this node): %w", l.Index, err))
	}
	m.applied.Store(true)
	out := make([]proposal.Outcome, len(items))
	changed, at := map[*ledger]*arbiter.Batch{}, m.timeOf(l)
	inForce := m.ledgers[proposal.Own].record.Version // a command of this entry may raise it
	for i, c := range commands {
		s := m.ledger(items[i].Tenant)
		if changed[s] == nil {
			changed[s] = arbiter.NewBatch(s.record)
		}
		batch := changed[s]
		renewals := batch.Renewals(c.Actor())
		err := batch.Apply(c)
		refusal, refused := errors.AsType[*arbiter.Refusal](err)
		if err != nil && !refused {
			// The only errors of Batch.Apply are refusals.
			panic(fmt.Sprintf("raftnode: apply %v at %d: %v", c, l.Index, err))
		}
		// A tenant can't use a version that some of the arbiters don't know.
		if items[i].Tenant != proposal.Own {
			batch.Limit(inForce)
		} else {
			inForce = batch.Version()
		}
		if node := c.Actor(); batch.Renewals(node) != renewals {
			s.renewed[node] = s.renewed[node].with(at, s.record.Nodes[node].TTL())
		}
		out[i].Refusal = refusal
	}
	for s, batch := range changed {
		s.record = batch.Record()
	}
	if err := m.ledgers[proposal.Own].record.KnownTo(m.opt.Node, m.opt.Version); err != nil {
		return m.stop(err)
	}
	for s := range changed {
		s.record.Index = l.Index
		m.publish(s)
	}
	if m.opt.Marked != nil && m.opt.Marked(l) {
		m.takeSample(l.Index)
	}
	for i := range out {
		out[i].Record = m.ledgers[items[i].Tenant].record
	}
	return out
}

// publish announces a cluster's new record. The caller holds the lock.
func (m *Machine) publish(s *ledger) {
	if s.name == proposal.Own {
		m.opt.Feed.Agreed(s.record)
	} else {
		m.opt.TenantChanged(s.name)
	}
}

// stop ends this replica, because it can't follow the others. The caller holds the lock.
func (m *Machine) stop(why error) []proposal.Outcome {
	m.broken = why
	m.opt.Fail(why)
	return []proposal.Outcome{{Err: why}}
}

// timeOf returns the time of an entry's renewals. That is the present, except for an entry that is
// replayed after a restart: then it is the time at which the leader appended it.
func (m *Machine) timeOf(l *raft.Log) time.Time {
	if !l.AppendedAt.IsZero() && l.AppendedAt.Before(m.started) {
		return l.AppendedAt
	}
	return time.Now()
}

// ledger returns a cluster's state, and creates it on first use. The caller holds the lock.
func (m *Machine) ledger(name string) *ledger {
	s := m.ledgers[name]
	if s == nil {
		s = &ledger{name: name, renewed: map[string]renewalTimes{}}
		m.ledgers[name] = s
	}
	return s
}

// Own returns the record of the node's own cluster.
func (m *Machine) Own() arbiter.Record { return m.Record(proposal.Own) }

// Record returns the record of a tenant, or of [proposal.Own].
func (m *Machine) Record(name string) arbiter.Record {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ledger(name).record
}

// HasApplied reports whether the machine has applied a command since it was created.
func (m *Machine) HasApplied() bool { return m.applied.Load() }

// Lease reports whether a node is a holder or a suspect, and since when it has renewed in time.
func (m *Machine) Lease(cluster, node string) (holds bool, since time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.ledger(cluster)
	n, renewed := s.record.Nodes[node], s.renewed[node]
	return s.record.Involves(n.Boot), renewed.with(time.Now(), n.TTL()).since
}

// HasTenants reports whether another cluster has a ledger here.
func (m *Machine) HasTenants() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name := range m.ledgers {
		if name != proposal.Own {
			return true
		}
	}
	return false
}

// Tenant is the state of another cluster.
type Tenant struct {
	Cluster     string
	Record      arbiter.Record
	LastRenewal map[string]time.Time // lacks the nodes without an applied renewal since the start
}

// Tenants returns the tenants that have a record, sorted by name.
func (m *Machine) Tenants() (all []Tenant) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range m.tenantNames() {
		t := Tenant{name, m.ledgers[name].record, map[string]time.Time{}}
		for node, renewed := range m.ledgers[name].renewed {
			t.LastRenewal[node] = renewed.last
		}
		all = append(all, t)
	}
	return all
}

// tenantNames returns the sorted names of the tenants with a record. The caller holds the lock.
func (m *Machine) tenantNames() (names []string) {
	for name, s := range m.ledgers {
		if name != proposal.Own && s.record.Index > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// takeSample keeps the records as they are after an entry. The caller holds the lock.
func (m *Machine) takeSample(index uint64) {
	x := sample{index: index, own: m.ledgers[proposal.Own].record}
	if names := m.tenantNames(); len(names) > 0 {
		x.name = names[index%uint64(len(names))]
		x.tenant = m.ledgers[x.name].record
	}
	m.samples.add(x)
}

// Digests returns the digests of the newest samples, by index.
func (m *Machine) Digests() map[uint64]string { return m.samples.digests() }
