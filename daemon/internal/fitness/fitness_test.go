package fitness

import (
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

func TestAssess(t *testing.T) {
	pending, bad := health.Total{Wait: "unknown"}, health.Total{Fault: "no disk"}
	replica := health.Total{Fault: "replica", Manager: "Patroni"}
	cut := func(state vrrp.State, tolerated time.Duration) []snapshot.Router {
		return []snapshot.Router{{VRID: 7, State: state, LinkErr: errors.New("gone"), DownInterval: tolerated}}
	}
	const noLink = "virtual router 7 can't send or receive VRRP adverts: gone"
	for _, tt := range []struct {
		name               string
		facts              Facts
		outOfService, want string
		code               problem.Code
	}{
		{"nothing is wrong", Facts{}, "", "", ""},
		{"a starting node waits for its checks", Facts{Checks: pending}, "", "unknown", problem.ReasonChecksPending},
		{"a started node doesn't wait", Facts{Checks: pending, StartDelay: 1, Started: true}, "", "", ""},
		{"the start delay is not over", Facts{StartDelay: time.Minute}, "", "the start delay of 1m0s is not over", problem.ReasonStartDelay},
		{"a check comes before the database", Facts{Checks: bad, Database: "down", Started: true}, "", "no disk", problem.NodeIneligible},
		{"the database comes before the readers", Facts{Database: "down", Readers: "db2"}, "", "down", problem.NodeIneligible},
		{"a backup has lost its link", Facts{Routers: cut(vrrp.Waiting, time.Second)},
			"", noLink, problem.NodeIneligible},
		{"an active router has just lost it", Facts{Routers: cut(vrrp.Active, time.Second)}, "", "", ""},
		{"and it does not come back", Facts{Routers: cut(vrrp.Active, 0)}, "", noLink, problem.NodeIneligible},
		{"a standby comes before a check", Facts{Checks: bad}, "ann", "db1 is out of service (set by ann)", problem.NodeOutOfService},
		{"a replica must not hold the group", Facts{Checks: replica, Started: true}, "", "replica", problem.NotPromoted},
		{"a replica hides no fault", Facts{Checks: replica, Routers: cut(vrrp.Active, 0)}, "", noLink, problem.NodeIneligible},
		{"a replica waits for its other checks", Facts{Checks: health.Total{Fault: "replica", Manager: "Patroni", Wait: "unknown"}}, "", "unknown", problem.ReasonChecksPending},
		{"a hook hangs", Facts{StuckHook: "sh"}, "ann", "sh of a hook was killed, but hangs in the kernel", problem.ReasonHookHangs},
		{"the next file drops it", Facts{Dropped: true, Checks: bad}, "", "db1 is not a member of the group in the new configuration", problem.ReasonNotAMember},
		{"the file never had it", Facts{Leftover: true, Dropped: true}, "", "db1 is not a member of the group in the configuration", problem.ReasonNotAMember},
	} {
		cl := snapshottest.New(arbiter.Group{}).Cluster
		cl.Record.Nodes["db1"] = arbiter.Node{OutOfService: tt.outOfService}
		if got := Assess(cl, tt.facts); got.What != tt.want || got.Code != tt.code {
			t.Errorf("%s: %q (%s), want %q (%s)", tt.name, got, got.Code, tt.want, tt.code)
		}
	}
}

func TestReadersGoToTheStandby(t *testing.T) {
	for name, row := range map[string]struct {
		data         arbiter.Data
		silent       bool   // the partner
		outOfService string // of the standby
		want         map[string]string
	}{
		"nobody said": {want: map[string]string{"db1": "no primary has been chosen for orders yet", "db2": "no primary has been chosen for orders yet"}},
		"paired": {data: arbiter.Data{Primary: "db1", Standby: "db2"},
			want: map[string]string{"db1": "the read-only VIP of orders belongs on a replica", "db2": ""}},
		"alone": {data: arbiter.Data{Primary: "db1"},
			want: map[string]string{"db1": "", "db2": "db2 has not reported its database state yet"}},
		"its partner is out of service": {data: arbiter.Data{Primary: "db1", Standby: "db2"},
			outOfService: "ann: new disks",
			want:         map[string]string{"db1": ""}},
		"its partner is silent": {data: arbiter.Data{Primary: "db1", Standby: "db2"}, silent: true,
			want: map[string]string{"db1": ""}},
	} {
		for node, want := range row.want {
			record := arbiter.Record{Index: 1, Groups: map[string]arbiter.Group{"orders": {Data: row.data}}, Nodes: map[string]arbiter.Node{"db2": {Boot: arbiter.Boot{Node: "db2"}, OutOfService: row.outOfService}}}
			now := time.Hour
			cl := &snapshot.Cluster{Self: node, Now: now, Record: record, Pulses: claim.Pulses{}, TTL: time.Second, Margin: 100 * time.Millisecond}
			seen := now
			if row.silent {
				seen = now - time.Minute
			}
			cl.Pulses.Observe(seen, record)
			config := &snapshot.GroupConfig{Reads: "orders", Members: []string{"db1", "db2"}}
			if got := ForReaders(cl, &snapshot.Group{Name: "readers", Config: config}, nil); got != want {
				t.Errorf("%s, on %s: %q, want %q", name, node, got, want)
			}
		}
	}
}
