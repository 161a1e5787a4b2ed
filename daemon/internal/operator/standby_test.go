package operator

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/database/proof"
)

// threeMembers has the primary db1, its standby db2, and a healthy db3 that change may spoil.
func threeMembers(change func(*proof.Facts, *arbiter.Node)) *snapshot.Snapshot {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1"), Data: arbiter.Data{Primary: "db1", Epoch: 1, Standby: "db2", RunID: "1"}})
	for name, n := range snap.Cluster.Record.Nodes {
		f := proof.Facts{Up: true, Source: "db1", Receiving: true, Applying: true, Applied: 50, Received: 50}
		if name == "db3" {
			change(&f, &n)
		}
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "1", Facts: f.String()}})
		snap.Cluster.Record.Nodes[name] = n
	}
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2", "db3")
	return snap
}

func TestTheStandbyIsReplacedOnlyForATargetThatCanTakeOver(t *testing.T) {
	for refusal, change := range map[string]func(*proof.Facts, *arbiter.Node){
		"":                  func(*proof.Facts, *arbiter.Node) {},
		"out of service":    func(_ *proof.Facts, n *arbiter.Node) { n.OutOfService = "root" },
		"not responding":    func(f *proof.Facts, _ *arbiter.Node) { f.Up = false },
		"not replicating":   func(f *proof.Facts, _ *arbiter.Node) { f.Receiving = false },
		"has not received":  func(f *proof.Facts, _ *arbiter.Node) { f.Received = 40 },
		"replay is busy":    func(f *proof.Facts, _ *arbiter.Node) { f.Lagging = true },
		"abort the backup":  func(f *proof.Facts, _ *arbiter.Node) { f.Backup = "session 7" },
		"lacks a slot":      func(f *proof.Facts, _ *arbiter.Node) { f.Loses = "it lacks a slot" },
		"own configuration": func(f *proof.Facts, _ *arbiter.Node) { f.Async = true },
	} {
		snap := threeMembers(change)
		m, err := planMove(snap, snap.Group("db"), api.SwitchoverRequest{Group: "db", To: "db3"})
		if m.replaces != (refusal == "") || (err == nil) != m.replaces || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("want the refusal %q; replaces: %v, error: %v", refusal, m.replaces, err)
		}
	}
}

// deafLoop records the requests for a standby, which no primary follows.
type deafLoop struct {
	fixedLoop
	wanted []string
}

func (l *deafLoop) WantStandby(_ context.Context, _, node string) error {
	l.wanted = append(l.wanted, node)
	return nil
}

func TestARequestForAStandbyEndsWithItsSwitchover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loop := &deafLoop{fixedLoop: fixedLoop{snap: threeMembers(func(*proof.Facts, *arbiter.Node) {})}}
		_, err := (&Moves{Self: "db1", Loop: loop}).Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db3"})
		if err == nil || !strings.Contains(err.Error(), "did not become") || !slices.Equal(loop.wanted, []string{"db3", ""}) {
			t.Errorf("requested %q, and returned %v", loop.wanted, err)
		}
	})
}

func TestAListedStandbyIsATargetWhileItKeepsItsRole(t *testing.T) {
	snap := threeMembers(func(*proof.Facts, *arbiter.Node) {})
	g := snap.Group("db")
	g.Config.Async = []string{"db2", "db3"}
	for asked, want := range map[string]string{"": "db2", "db2": "db2", "db3": ""} {
		if _, to, err := chooseTarget(snap.Cluster, g, nil, asked); to != want {
			t.Errorf("asked for %q: %q, %v", asked, to, err)
		}
	}
}
