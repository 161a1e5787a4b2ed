package doctor

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

// A node that is down, or was never started, keeps an upgrade of the ledger from being finished.
func TestAnUpgradeThatWaitsIsFound(t *testing.T) {
	s := api.Status{Node: "db1", Upgrade: &api.Upgrade{Version: 1, To: 2, WaitsFor: []string{"arb", "db2"}}}
	for _, f := range Daemon(s, "", nil) {
		if f.About == "ledger" && f.Level == Warning && strings.Contains(f.What, "waits for arb, db2") {
			return
		}
	}
	t.Error("nothing is found")
}

// Members that register before the last shared arbiter keep the old version until one registers again.
func TestAnUpgradeThatWaitsForNoNodeIsFound(t *testing.T) {
	s := api.Status{Node: "db1", Upgrade: &api.Upgrade{Version: 1, To: 4}}
	found := Daemon(s, "", nil)
	if !slices.ContainsFunc(found, func(f Finding) bool { return f.Level == Warning && strings.Contains(f.What, "is at version 1") }) {
		t.Errorf("%+v", found)
	}
}
