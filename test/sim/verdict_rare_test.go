package sim

import "testing"

// TestRareStatuses plays the histories in which a status or a power-on was once judged wrong.
func TestRareStatuses(t *testing.T) {
	rare := map[string][]uint64{
		"services and databases": {362, 1635},
		"databases":              {2916, 3588},
		"virtual databases":      {4136},
		"databases and blunders": {3442, 3959, 590051},
		"a rollout of lease":     {2147},
	}
	for _, k := range kinds {
		for _, seed := range rare[k.name] {
			if w := run(t, k.mixed(seed), tracer(), stormAndVerdicts); w.Found != "" {
				t.Errorf("%s, %s", k.name, w.report(t))
			}
		}
	}
}
