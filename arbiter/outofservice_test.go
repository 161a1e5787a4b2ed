package arbiter

import "testing"

func TestOutOfServiceOutlivesTheBoot(t *testing.T) {
	boot := func(kernel string) Boot { return Boot{Node: "db1", Kernel: kernel, Incarnation: "i"} }
	r := Record{}
	do := func(c Command, want Code) {
		t.Helper()
		next, err := Apply(r, c)
		if RefusedAs(err) != want {
			t.Fatalf("%v: %v, want %q", c, err, want)
		}
		r = next
	}
	do(Register{Boot: boot("k1"), Knows: Version, First: true}, "")
	do(OutOfService{Node: "db2", Target: "db1", On: true}, Unacceptable) // nobody asked for it
	do(OutOfService{Node: "db2", Target: "db3", On: true, Operator: "ann"}, Unacceptable)
	do(OutOfService{Node: "db2", Target: "db1", On: true, Operator: "ann", Reason: "new disks"}, "")
	do(OutOfService{Node: "db2", Target: "db1", On: true, Operator: "ann"}, Unacceptable)
	do(Register{Boot: boot("k2"), Seen: r.Nodes["db1"].Renewals, Knows: Version}, "")
	if is := r.Nodes["db1"].OutOfService; is != "ann: new disks" {
		t.Errorf("after a reboot: %q", is)
	}
	do(OutOfService{Node: "db1", Target: "db1", Operator: "bob"}, "")
	if is := r.Nodes["db1"].OutOfService; is != "" {
		t.Errorf("online: %q", is)
	}
}

func TestTheDrainLock(t *testing.T) {
	boot := func(node, kernel string) Boot { return Boot{Node: node, Kernel: kernel, Incarnation: "i"} }
	r := Record{}
	do := func(c Command, want Code, holder string) {
		t.Helper()
		next, err := Apply(r, c)
		if is, _ := next.DrainLock(); RefusedAs(err) != want || is != holder {
			t.Fatalf("%v: %v, and the lock is with %q; want %q and %q", c, err, is, want, holder)
		}
		r = next
	}
	do(Register{Boot: boot("a", "k1"), Knows: Version, First: true}, "", "")
	do(Register{Boot: boot("b", "k1"), Knows: Version}, "", "")
	do(SetDrain{Node: "c", Target: "c", State: DrainRunning}, Unacceptable, "")
	do(SetDrain{Node: "b", Target: "a", State: DrainRunning}, Unacceptable, "")
	do(SetDrain{Node: "a", Target: "a", State: DrainRunning, Reason: "two\nlines"}, "", "a")
	do(SetDrain{Node: "b", Target: "b", State: DrainWaiting}, "", "a")
	do(SetDrain{Node: "b", Target: "b", Seen: 1, State: DrainSwitching}, Busy, "a")
	do(Register{Boot: boot("a", "k2"), Seen: r.Nodes["a"].Renewals, Knows: Version}, "", "a")
	if d := r.Nodes["a"].Drain; d != (Drain{Serial: 1, State: DrainRunning, Kernel: "k1", Reason: "two lines"}) {
		t.Errorf("after a reboot: %+v", d)
	}
	do(Take{Boot: boot("a", "k2"), Group: "web", Protection: ProtectLease, Addresses: "10.0.0.1"}, "", "a")
	if holder, _ := Restored(r).DrainLock(); holder != "a" {
		t.Errorf("in a restored ledger, the lock is with %q", holder)
	}
	do(SetDrain{Node: "b", Target: "a", Seen: 1}, "", "")
	do(SetDrain{Node: "a", Target: "a", State: DrainRunning}, Stale, "") // a late copy
	do(SetDrain{Node: "b", Target: "b", Seen: 1, State: DrainSwitching}, "", "b")
}

func TestOutOfServiceEndsOwedPower(t *testing.T) {
	owed := PowerCycle{By: "b", Owed: true, Cut: PowerCut{Then: ThenOn}}
	cycle := Fence{Target: Boot{Node: "a"}, By: Boot{Node: "b"}, State: FenceOpen}
	for _, row := range []struct {
		name    string
		version int
		fences  []Fence
		refused Code
		owed    bool
	}{
		{"after a fence", Version, nil, "", false},
		{"beside a node of the previous release", OldestVersion, nil, "", true},
		{"during a power cycle", Version, []Fence{cycle}, Busy, true},
	} {
		r := Record{Version: row.version, Nodes: map[string]Node{"a": {Cycle: owed}}, Fences: row.fences}
		r, err := Apply(r, OutOfService{Node: "b", Target: "a", On: true, Operator: "ann"})
		if RefusedAs(err) != row.refused || r.Nodes["a"].Cycle.Owed != row.owed {
			t.Errorf("%s: %v, %+v", row.name, err, r.Nodes["a"].Cycle)
		}
	}
}
