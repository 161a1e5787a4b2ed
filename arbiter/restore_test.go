package arbiter

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestARestoredLedgerFreesNothingThatMayBeHeld(t *testing.T) {
	a, b := Boot{Node: "a", Kernel: "k1", Incarnation: "i"}, Boot{Node: "b", Kernel: "k2", Incarnation: "i"}
	backup := Record{
		Index: 40, Nodes: map[string]Node{"a": {Boot: a, Renewals: 7}, "b": {Boot: b, Renewals: 9}},
		Groups: map[string]Group{
			"held":    {Epoch: 3, Holder: a, Protection: ProtectLease, Evidence: Released, Next: "b", At: 1},
			"claimed": {Epoch: 4, Holder: a, Suspect: b, Protection: ProtectFence},
			"free":    {Epoch: 5, Previous: "b", Evidence: Released},
		},
		Fences: []Fence{{Target: b, By: a, State: FenceOpen}, {Target: a, By: b, State: FenceOff}},
	}
	backup.Devices = map[string]map[string]Device{"a": {"ipmi 10.1.0.5": {Identity: "uuid-a"}}}
	before := cmp.Diff(Record{}, backup)
	got := Restored(backup, "held", "free", "newer")
	if got.Identities("a")["ipmi 10.1.0.5"] != "uuid-a" {
		t.Error("a fence device could cut another machine from now on, and nobody would notice")
	}
	if cmp.Diff(Record{}, backup) != before {
		t.Error("the backup was changed")
	}
	want := map[string]Group{
		"held":    {Epoch: 3 + 1<<32, Suspect: a, Previous: "a", Protection: ProtectFence},
		"claimed": {Epoch: 4 + 1<<32, Suspect: b, Previous: "a", Protection: ProtectFence},
		"newer":   {Epoch: 1 << 32}, // made after the backup
		"free":    {Epoch: 5 + 1<<32, Suspect: b, Previous: "b", Protection: ProtectFence},
	}
	if diff := cmp.Diff(want, got.Groups); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(backup.Nodes, got.Nodes); diff != "" {
		t.Error(diff)
	}
	if got.Fences[0].State != FenceFailed || got.Fences[1].State != FenceOff {
		t.Errorf("fences %+v", got.Fences)
	}
	// The suspect's own word frees it; expiry doesn't, though it was under lease.
	if _, err := Apply(got, Clear{Group: "held", Boot: b, Epoch: 3 + 1<<32, Suspect: a, Evidence: Expired}); err == nil {
		t.Error("expiry freed a restored group")
	}
	if r, err := Apply(got, Release{Group: "held", Boot: a, Epoch: 3 + 1<<32}); err != nil || !r.Groups["held"].Suspect.IsZero() {
		t.Errorf("%+v, %v", r.Groups["held"], err)
	}
}

func TestARestoredLedgerWaitsForMachinesThatRun(t *testing.T) {
	a, b := Boot{Node: "a", Kernel: "k1", Incarnation: "i"}, Boot{Node: "b", Kernel: "k2", Incarnation: "i"}
	backup := Record{
		Version: 1,
		Nodes:   map[string]Node{"a": {Boot: a, Renewals: 7, Knows: 1}, "b": {Boot: b, Renewals: 9, Knows: 1}},
		Groups:  map[string]Group{"one": {Epoch: 3, Holder: a}, "two": {Epoch: 4, Holder: b}},
	}
	r := Restored(backup, "new").Await("a", "arb")
	waits := func(group string) bool { return r.Awaits(r.Groups[group]) }
	if !waits("one") || waits("two") || waits("new") || backup.Awaits(backup.Groups["one"]) {
		t.Errorf("it waits for a: %v, for b, which has no power: %v, for nobody: %v", waits("one"), waits("two"), waits("new"))
	}
	r, err := Apply(r, Register{Boot: a, Seen: 7, Knows: 1})
	if err != nil || waits("one") {
		t.Errorf("a has registered, and is waited for: %v", err)
	}
}

// A name that was given up has no addresses, and no file has it. Nobody could release it, and until then no group could get an
// address.
func TestARestoredLedgerSuspectsNobodyOfAFormerName(t *testing.T) {
	a := Boot{Node: "a", Kernel: "k1", Incarnation: "i"}
	r := Record{Version: 2}
	for _, c := range []func() Command{
		func() Command { return Register{Boot: a, Knows: 2} },
		func() Command {
			return Take{Group: "old", Boot: a, Protection: ProtectFence, Addresses: "10.0.0.1", Seen: See(r, "old")}
		},
		func() Command { return Release{Group: "old", Boot: a, Epoch: 1} },
		func() Command {
			return Take{Group: "new", Boot: a, Protection: ProtectFence, Addresses: "10.0.0.1", Seen: See(r, "new")}
		},
	} {
		var err error
		if r, err = Apply(r, c()); err != nil {
			t.Fatal(err)
		}
	}
	restored := Restored(r, "new")
	if g := restored.Groups["old"]; !g.Idle() || len(restored.Unrecorded()) > 0 {
		t.Errorf("old: %+v", g)
	}
	first := Record{Nodes: r.Nodes, Groups: map[string]Group{"old": {Epoch: 1, Previous: "a", Evidence: Released}}}
	if g := Restored(first, "new").Groups["old"]; !g.Idle() {
		t.Errorf("old, in version 1: %+v", g)
	}
	if restored.Groups["new"].Suspect != a {
		t.Errorf("new: %+v", restored.Groups["new"])
	}
}
