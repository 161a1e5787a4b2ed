package fsm

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/feed"
	"github.com/solevip/solevip/raftnode/internal/proposal"
)

func newMachine(node string, version int, f *feed.Feed, fail func(error)) *Machine {
	return New(Options{Node: node, Version: version, Feed: f, Fail: fail, TenantChanged: func(string) {}})
}

const newer = arbiter.Version + 1

func boot(node string) arbiter.Boot {
	return arbiter.Boot{Node: node, Kernel: "kernel-" + node, Incarnation: "incarnation-" + node}
}

func entry(t *testing.T, index uint64, items ...proposal.Item) *raft.Log {
	t.Helper()
	b, err := proposal.EncodeEntry(items...)
	if err != nil {
		t.Fatal(err)
	}
	return &raft.Log{Index: index, Data: b}
}

func in(cluster string, c arbiter.Command) proposal.Item {
	return proposal.Item{Tenant: cluster, Command: arbiter.Encode(c)}
}

func failOn(t *testing.T) func(error) { return func(err error) { t.Errorf("tripped: %v", err) } }

type memSink struct{ bytes.Buffer }

func (*memSink) Close() error { return nil }

func (*memSink) ID() string { return "test" }

func (*memSink) Cancel() error { return nil }

func TestTenantsAreIsolated(t *testing.T) {
	m := newMachine("a", arbiter.Version, openFeed(), failOn(t))
	register, renewal := arbiter.Register{Boot: boot("db1")}, arbiter.Renew{Boot: boot("db1")}
	m.Apply(entry(t, 5, in("shop", register)))
	m.Apply(entry(t, 6, in("bank", register), in("shop", renewal), in("shop", renewal)))
	out := m.Apply(entry(t, 7, in("mail", renewal), in("shop", renewal))).([]proposal.Outcome)

	for cluster, want := range map[string]arbiter.Record{
		"shop":       {Index: 7, Nodes: map[string]arbiter.Node{"db1": {Boot: boot("db1"), Renewals: 4}}},
		"bank":       {Index: 6, Nodes: map[string]arbiter.Node{"db1": {Boot: boot("db1"), Renewals: 1}}},
		"mail":       {Index: 7},
		proposal.Own: {},
	} {
		if d := cmp.Diff(want, m.Record(cluster)); d != "" {
			t.Errorf("%q (-want +got):\n%s", cluster, d)
		}
	}
	if out[0].Refusal == nil || out[0].Refusal.Code != arbiter.Unregistered || out[1].Refusal != nil {
		t.Errorf("outcomes of a batch with one refusal: %+v", out)
	}
}

func TestASnapshotHoldsEveryCluster(t *testing.T) {
	m := newMachine("a", arbiter.Version, openFeed(), failOn(t))
	m.Apply(entry(t, 1, in(proposal.Own, arbiter.Register{Boot: boot("arb1")}), in("shop", arbiter.Register{Boot: boot("db1")})))
	img, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sink := &memSink{}
	if err := img.Persist(sink); err != nil {
		t.Fatal(err)
	}
	other := newMachine("a", arbiter.Version, openFeed(), failOn(t))
	other.Apply(entry(t, 1, in("gone", arbiter.Register{Boot: boot("x")})))
	if err := other.Restore(io.NopCloser(&sink.Buffer)); err != nil {
		t.Fatal(err)
	}
	for _, cluster := range []string{proposal.Own, "shop", "gone"} {
		if d := cmp.Diff(m.Record(cluster), other.Record(cluster)); d != "" {
			t.Errorf("%q (-before +after):\n%s", cluster, d)
		}
	}
}

func TestAnEntryOfANewerVersionStopsTheReplica(t *testing.T) {
	var failed error
	m := newMachine("a", arbiter.Version, feed.New(), func(err error) { failed = err })
	good := entry(t, 0, in(proposal.Own, arbiter.Register{Boot: boot("a")})).Data
	m.Apply(&raft.Log{Index: 3, Data: good})
	before := m.Own()
	m.Apply(&raft.Log{Index: 4, Data: []byte(`[{"command":{"kind":"teleport","body":{}}}]`)})
	if failed == nil || !strings.Contains(failed.Error(), "upgrade this node") {
		t.Errorf("failure: %v", failed)
	}
	if out := m.Apply(&raft.Log{Index: 5, Data: good}).([]proposal.Outcome)[0]; out.Err == nil {
		t.Error("an entry after one that can't be read was applied")
	}
	if got := m.Own(); got.Index != before.Index {
		t.Errorf("the record went from %d to %d", before.Index, got.Index)
	}
	if _, err := m.Snapshot(); err == nil {
		t.Error("a replica that stopped wrote a snapshot")
	}
}

// An older node may replay a newer ledger from its own disk, without a peer that refuses it.
func TestAReplicaStopsWhereANewerVersionComesIntoForce(t *testing.T) {
	var failed []error
	machineOf := func(knows int) *Machine {
		return newMachine("a", knows, openFeed(), func(err error) { failed = append(failed, err) })
	}
	log := entry(t, 1, in(proposal.Own, arbiter.Register{Boot: boot("a"), Knows: newer, Nodes: []string{"a"}}))
	upgraded, old := machineOf(newer), machineOf(arbiter.Version)
	upgraded.Apply(log)
	if old.Apply(log); len(failed) != 1 || old.Own().Index != 0 {
		t.Errorf("failures %v, at %d", failed, old.Own().Index)
	}
	img, err := upgraded.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sink := &memSink{}
	if err := img.Persist(sink); err != nil {
		t.Fatal(err)
	}
	if err := machineOf(arbiter.Version).Restore(io.NopCloser(&sink.Buffer)); err == nil || len(failed) != 2 {
		t.Errorf("restored: %v, failures %v", err, failed)
	}
	if slices.ContainsFunc(failed, func(err error) bool {
		return !strings.Contains(err.Error(), fmt.Sprintf("a only supports version %d: upgrade that node", arbiter.Version))
	}) {
		t.Errorf("failures %v", failed)
	}
}

func TestATenantUsesNoVersionThatItsArbitersDoNotKnow(t *testing.T) {
	m := newMachine("arb", newer, openFeed(), failOn(t))
	register := in("shop", arbiter.Register{Boot: boot("db1"), Knows: newer + 1, Nodes: []string{"db1"}})
	m.Apply(entry(t, 1, register))
	if v := m.Record("shop").Version; v != 0 {
		t.Errorf("version %d is in force before the arbiters have registered theirs", v)
	}
	m.Apply(entry(t, 2, in(proposal.Own, arbiter.Register{Boot: boot("arb"), Knows: newer, Nodes: []string{"arb"}}), register))
	if v := m.Record("shop").Version; v != newer {
		t.Errorf("version %d is in force, the arbiters know %d", v, newer)
	}
}

func TestTenantsListsThoseWithARecordAndTheirLastRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine("a", arbiter.Version, openFeed(), failOn(t))
		register, then := arbiter.Register{Boot: boot("db1")}, time.Now()
		m.Apply(entry(t, 1, in("shop", register), in(proposal.Own, register), in("bank", register)))
		m.Record("only asked for")
		time.Sleep(time.Second)
		m.Apply(entry(t, 2, in("shop", arbiter.Renew{Boot: boot("db1")})))
		var got []string
		for _, x := range m.Tenants() {
			got = append(got, fmt.Sprint(x.Cluster, " ", x.LastRenewal["db1"].Sub(then)))
		}
		if !slices.Equal(got, []string{"bank 0s", "shop 1s"}) {
			t.Error(got)
		}
	})
}

func TestTheSnapshotOfAnEarlierReleaseIsRestored(t *testing.T) {
	m := newMachine("a", arbiter.Version, openFeed(), failOn(t))
	err := m.Restore(io.NopCloser(strings.NewReader(`{"format":2,"spaces":{"":{"index":4},"shop":{"index":5}}}`)))
	if err != nil || m.Own().Index != 4 || m.Record("shop").Index != 5 {
		t.Errorf("%+v, %+v, %v", m.Own(), m.Record("shop"), err)
	}
}

func openFeed() *feed.Feed {
	f := feed.New()
	f.Confirmed(arbiter.Record{})
	return f
}
