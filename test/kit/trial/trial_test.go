package trial

import (
	"slices"
	"testing"
)

// parent counts the failures that reach it.
type parent struct {
	testing.TB
	failures int
}

func (p *parent) Errorf(string, ...any) { p.failures++ }

func TestAFailureEndsOnlyItsTrial(t *testing.T) {
	p := &parent{TB: t}
	var cleaned []int
	bad, good := New(p, "bad", false), New(p, "good", false)
	bad.Cleanup(func() { cleaned = append(cleaned, 1) })
	bad.Cleanup(func() { cleaned = append(cleaned, 2); bad.Fatal("in a clean-up") })
	if bad.Run(func() { bad.Fatal("on purpose"); t.Error("Fatal returned") }) {
		t.Error("a failed trial counts as good")
	}
	bad.End()
	if !good.Run(func() {}) {
		t.Error("the other trial failed, too")
	}
	good.End()
	if p.failures != 1 || !slices.Equal(cleaned, []int{2, 1}) {
		t.Errorf("%d failures and clean-ups %v, want 1 and [2 1]", p.failures, cleaned)
	}
}
