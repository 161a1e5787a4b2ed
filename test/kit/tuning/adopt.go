package tuning

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
)

// Adopt copies the primary's settings, and restarts the standby. Exactly the settings in left must
// then differ, and the plan must have named them. It returns the steps.
func Adopt(t *testing.T, standby, primary database.Installer, restart func(), left string) []database.Step {
	t.Helper()
	wanted, _ := Differing(t, standby, primary)
	plan, err := standby.PlanAdoption(t.Context(), wanted)
	for _, step := range plan.Steps {
		err = errors.Join(err, step.Do(t.Context()))
	}
	if err != nil || strings.Join(slices.Sorted(maps.Keys(plan.Manual)), " ") != left {
		t.Errorf("left out: %q, %v; want %s", plan.Manual, err, left)
	}
	restart()
	if _, names := Differing(t, standby, primary); names != left {
		t.Errorf("after a restart these differ: %s; want %s", names, left)
	}
	return plan.Steps
}
