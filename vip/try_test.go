package vip

import (
	"testing"

	"github.com/solevip/solevip/test/kit/tier"
)

func TestTryingTheGuardChangesNothing(t *testing.T) {
	tier.Lab(t)
	s := newStage(t) // what it needs, Try does
	before := s.run("nft", "list", "ruleset")
	owned, err := Try()
	if err != nil {
		t.Error(err)
	}
	if after := s.run("nft", "list", "ruleset"); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
	if k := s.kernel(); owned != k.guard.Owned() {
		t.Errorf("owned %t when tried, and %t in earnest", owned, k.guard.Owned())
	}
}
