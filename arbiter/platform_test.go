package arbiter

import (
	"errors"
	"testing"
)

func TestAPlatformIsRecordedOnceAllNodesAreUpgraded(t *testing.T) {
	a, b := Boot{"a", "k", "i"}, Boot{"b", "k", "i"}
	var r Record
	apply := func(c Command) {
		t.Helper()
		var err error
		if r, err = Apply(r, c); err != nil {
			t.Fatal(err)
		}
	}
	register := func(boot Boot, knows int) {
		t.Helper()
		apply(Register{Boot: boot, Seen: r.Nodes[boot.Node].Renewals, Knows: knows, Nodes: []string{"a", "b"}})
	}
	register(a, withPlatforms)
	if r.AwaitsPlatforms() {
		t.Error("a node that has never registered counts as an older release")
	}
	register(b, withPlatforms-1)
	report := Renew{Boot: a, Platform: Virtual}
	if err := r.Readable(report); !errors.Is(err, ErrNotProposed) || !r.AwaitsPlatforms() {
		t.Errorf("with an older node, a report is readable (%v), or that node is not awaited", err)
	}
	register(b, withPlatforms)
	apply(report)
	apply(Renew{Boot: a})
	if got := r.Nodes["a"].Platform; got != Virtual || r.AwaitsPlatforms() {
		t.Errorf("after the upgrade the platform is %q, and a node is awaited: %t", got, r.AwaitsPlatforms())
	}
}
