package drain

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestADrainWaitsForWeightedChecksThatFailOrArePending(t *testing.T) {
	s := api.Status{Groups: []api.Group{{Checks: []api.Check{
		{Name: "fails", State: "bad", Weight: -50, Failing: true},
		{Name: "rises", State: "bad", Weight: -50, Pending: true},
		{Name: "finds the primary", State: "bad", Weight: -50, Primary: true},
		{Name: "has no weight", State: "bad", Failing: true},
	}}}}
	if got := FailingChecks(s); !slices.Equal(got, []string{"fails", "rises"}) {
		t.Errorf("got %q", got)
	}
}
