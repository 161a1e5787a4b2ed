// Package snapshot defines copies of what the event loop knows at one moment. The status, alerts
// and operators' requests are computed from these alone.
//
// A snapshot is plain values. Its maps and slices are either copies, or are replaced and never
// changed by the loop. So any goroutine may keep and read one, and none may modify it.
//
// There are three sizes, because a node may have thousands of groups. A [Cluster] and a [Group]
// cost the same however many groups there are. A [Snapshot] copies all groups, and is taken only
// for requests, findings and verdicts.
package snapshot

import (
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// Snapshot is the cluster with all of its groups.
type Snapshot struct {
	Cluster     *Cluster
	Groups      []*Group
	Maintenance Maintenance
	// Failures are the last failed starts and stops, by node and group. Silent and fenced peers
	// have none.
	Failures map[string]map[string]lasterror.Last
	// Services are the reports of this node and of the living members, by node and group. The marker
	// in each has the state of the addresses.
	Services map[string]map[string]service.Report
	// Own are the reported problems of this node's files, ledger and other parts, up to a second old.
	Own []api.Problem
	// Tracker says whether a newer one of those is reported.
	Tracker problem.Tracker

	byName map[string]*Group
}

// New returns a snapshot of these groups.
func New(cl *Cluster, groups ...*Group) *Snapshot {
	s := &Snapshot{Cluster: cl, Groups: groups, byName: make(map[string]*Group, len(groups))}
	for _, g := range groups {
		s.byName[g.Name] = g
	}
	return s
}

// Group returns the group of that name, or nil.
func (s *Snapshot) Group(name string) *Group { return s.byName[name] }

// Maintenance is the ledger's maintenance, and when it ends by this node's clock.
type Maintenance struct {
	Entry arbiter.Maintenance
	Until time.Duration
}

// Active reports whether automatic fences are suspended.
func (m Maintenance) Active(now time.Duration) bool { return m.Entry.On && now < m.Until }

// Local is what a node knows about itself, apart from its groups.
type Local struct {
	ClusterName, Version string
	File                 api.Configuration
	FileProblems         []api.Problem
	Certificates         []api.Certificate
	Alarms               []api.Problem
	Ended                api.Problem         // why this boot may do nothing more; zero while it may
	Watchdog             *claim.WatchdogView // nil without a watchdog
	External             []api.Problem       // of the balancer, and of other parts outside of the daemon
}
