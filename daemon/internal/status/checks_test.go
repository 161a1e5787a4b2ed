package status

import (
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/internal/problem"
)

// weighted is what db1 knows while it holds a group with weights, and db2 reports some ranks.
func weighted(own []arbiter.FailedCheck, ranksOfDB2 string, knows int) *snapshot.Snapshot {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")})
	cl, g := snap.Cluster, snap.Group("db")
	in := cl.Record.Groups["db"]
	in.Protection, g.Config.Protection = arbiter.ProtectLease, arbiter.ProtectLease
	cl.Record.Groups["db"], cl.Health.Quorum = in, true
	g.Config.Members, g.Config.Weighted = []string{"db1", "db2"}, true
	g.Machine.Group, g.Serves, g.FailedChecks = in, true, own
	n := cl.Record.Nodes["db2"]
	n.Ranks, n.Knows = ranksOfDB2, knows
	cl.Record.Nodes["db2"] = n
	snapshottest.Renew(cl, time.Second, "db1", "db2", "db3")
	return snap
}

func TestFailedChecks(t *testing.T) {
	type checks = []arbiter.FailedCheck
	nginx := checks{{Name: "nginx", Why: "refused", Weighted: true}}
	disk := checks{{Name: "disk", Why: "full", Weighted: true}}
	replica := checks{{Name: "primary", Why: "healthy replica", Weighted: true, Replica: true}}
	primary := checks{{Name: "reads", Why: "healthy primary", Weighted: true, Primary: true}}
	const ready = "✓ db is up on db1; db2 can take over"
	for _, tt := range []struct {
		name          string
		holder, other checks
		old           bool // db2 runs 0.5.0
		headline      string
		problems      int
		needsForce    bool
	}{
		{name: "all pass", headline: ready},
		{name: "the backup's fails", other: nginx, problems: 1, needsForce: true,
			headline: "! db is up on db1; no failover is possible: the health check 'nginx' fails on db2: refused"},
		{name: "the holder's fails", holder: nginx, problems: 1,
			headline: "! db is up on db1, but the health check 'nginx' fails on db1: refused"},
		{name: "the same fails on both", holder: nginx, other: nginx, problems: 2,
			headline: "! db is up on db1, but the health check 'nginx' fails on db1: refused"},
		{name: "another fails on each", holder: disk, other: nginx, problems: 2, needsForce: true,
			headline: "! db is up on db1; no failover is possible: the health check 'nginx' fails on db2: refused"},
		{name: "the backup has a healthy replica", other: replica, headline: ready, needsForce: true},
		{name: "the holder has one", holder: replica, problems: 1,
			headline: "! db is up on db1, but the health check 'primary' fails on db1: healthy replica"},
		{name: "the backup has a healthy primary", other: primary, headline: ready},
		{name: "the holder serves the readers from it", holder: primary, headline: ready},
		{name: "because the replica is down", holder: primary, problems: 1, needsForce: true,
			other:    checks{{Name: "reads", Why: "refused", Weighted: true}},
			headline: "! db is up on db1; no failover is possible: the health check 'reads' fails on db2: refused"},
		{name: "an old peer only counts", other: nginx, old: true, headline: ready, needsForce: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			failed, knows := map[string]checks{"db": tt.other}, arbiter.Version
			if tt.old {
				failed, knows = nil, arbiter.OldestVersion
			}
			ranks := map[string]arbiter.Rank{"db": {Priority: 1, Failing: len(tt.other)}}
			snap := weighted(tt.holder, arbiter.Ranks(ranks, failed), knows)
			s := Build(snap, &snapshot.Local{}, Details{Ledger: snap.Cluster.Health})
			if got := s.Groups[0].Headline(); got != tt.headline || len(s.Problems) != tt.problems {
				t.Errorf("%q, with the problems %v", got, s.Problems)
			}
			if worse := Forecast(snap, snap.Group("db"))["db2"].WorseChecks; worse.IsZero() == tt.needsForce {
				t.Errorf("a switchover to db2 meets %q", worse)
			}
		})
	}
}

func TestNoCheckMarkStandsAboveADenial(t *testing.T) {
	found := func(code api.Code, node string, denies bool) api.Problem {
		return api.Problem{Code: code, Group: "db", Node: node, ReportedBy: node, What: "x", DeniesFailover: denies}
	}
	for _, tt := range []struct {
		name           string
		own, published api.Problem
		ready, shown   bool
	}{
		{name: "the primary's old warning goes", published: found(problem.NoStandby, "db1", true), ready: true},
		{name: "so does the standby's", published: found(problem.DataDiffer, "db2", true), ready: true},
		{name: "a third member's stays", published: found(problem.DataDiffer, "db3", true), ready: true, shown: true},
		{name: "so does mere advice", published: found(problem.UnsafeSetting, "db2", false), ready: true, shown: true},
		{name: "this node's own is newer than the verdict", own: found(problem.UnsafeSetting, "db2", true),
			published: found(problem.NoStandby, "db1", true), shown: true},
	} {
		findings := &api.Findings{Problems: []api.Problem{tt.published}, Warnings: []string{"x"}}
		s := api.Status{Problems: present(tt.own), Nodes: []api.Machine{{Findings: findings}}, Groups: []api.Group{{
			Name: "db", Database: &api.Database{}, Candidates: []api.Candidate{{Node: "db2", CanTakeOver: true}},
			Verdict: api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"},
		}}}
		reconcile(&s)
		g := s.Groups[0]
		if (g.Verdict.State == api.StateReady) != tt.ready || g.CanTakeOver("db2") != tt.ready {
			t.Errorf("%s: %q, %+v", tt.name, g.Headline(), g.Candidates)
		}
		if (len(findings.Problems) == 1) != tt.shown || len(findings.Warnings) != len(findings.Problems) {
			t.Errorf("%s: %+v", tt.name, findings)
		}
	}
}
