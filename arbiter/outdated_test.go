package arbiter

import (
	"errors"
	"slices"
	"testing"
)

func TestAnOutdatedLedgerGetsNoCommandThatGivesARight(t *testing.T) {
	for version := range OldestVersion {
		for _, c := range []Command{
			Take{}, Intent{}, Clear{}, Order{}, Cycle{}, Witness{}, Move{}, Assign{},
			SetPrimary{}, AddStandby{}, DropStandby{},
			AcceptLoss{}, Trust{}, Detach{}, Seal{}, OutOfService{}, Publish{}, Owe{},
		} {
			if _, err := (Record{Version: version}).Restrict(c); !errors.Is(err, ErrNotProposed) {
				t.Errorf("version %d, %T: %v", version, c, err)
			}
			if _, err := (Record{Version: OldestVersion}).Restrict(c); err != nil {
				t.Error(err)
			}
		}
	}
}

// A daemon stops at a command with a field that it doesn't know.
func TestAnOutdatedLedgerGetsOnlyFieldsOfItsVersion(t *testing.T) {
	a := Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	register := Register{Boot: a, Knows: Version, Machine: "m", UUID: "u", Probes: "p"}
	first := register
	first.First = true
	renewal := Renew{
		Boot: a, Seen: 2, Down: "g", Ineligible: "u", Ranks: "r", Servers: "s", Probes: "p",
		Successors: "h", Machine: "m",
		UUID: "u", Platform: Virtual,
	}
	release := Release{Group: "g", Boot: a, Epoch: 3, Dirty: true, Why: "w", Unclean: "u", MovedTo: "b", Fault: true}
	for _, row := range []struct {
		version int
		c, want Command
	}{
		{0, first, first},
		{1, register, Register{Boot: a, Knows: Version}},
		{2, register, Register{Boot: a, Knows: Version, Machine: "m", UUID: "u"}},
		{3, register, register},
		{2, renewal, Renew{Boot: a, Seen: 2, Down: "g"}},
		{5, renewal, Renew{Boot: a, Seen: 2, Down: "g", Probes: "p"}},
		{1, release, Release{Group: "g", Boot: a, Epoch: 3, Dirty: true}},
		{1, Attest{Target: a}, Attest{Target: a}},
		{2, Succeed{Boot: a}, Succeed{Boot: a}},
	} {
		got, err := Record{Version: row.version}.Restrict(row.c)
		if err != nil || !slices.Equal(Encode(got), Encode(row.want)) {
			t.Errorf("version %d: got %+v, %v; want %+v", row.version, got, err, row.want)
		}
	}
	if _, err := (Record{Version: 1}).Restrict(Succeed{Boot: a}); err == nil {
		t.Error("version 1 gets a command that it doesn't have")
	}
}

func TestAnOutdatedLedgerWaitsOnlyForOlderNodes(t *testing.T) {
	all := []string{"a", "b", "c", "arb"}
	r := register(t, Record{}, "a", Version, all...)
	r = register(t, r, "b", OldestVersion, all...)
	r = register(t, r, "c", OldestVersion-1, all...)
	if got := r.OutdatedNodes(all); !r.Outdated() || !slices.Equal(got, []string{"arb", "c"}) {
		t.Errorf("version %d waits for %v", r.Version, got)
	}
	if r = Imported(r, "id"); r.Outdated() {
		t.Errorf("an import has version %d", r.Version)
	}
}
