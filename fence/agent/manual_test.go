package agent

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// listedUnder returns the agents in the lists below a heading of docs/fencing.md. The manual
// shortens all but the first name of a list, as in "fence_apc, _cdu".
func listedUnder(t *testing.T, heading string) []string {
	t.Helper()
	manual, err := os.ReadFile("../../docs/fencing.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(manual), "\n### "+heading+"\n")
	if !found {
		t.Fatalf("docs/fencing.md has no heading %q", heading)
	}
	section, _, _ = strings.Cut(section, "\n#")
	var names []string
	for _, word := range strings.Fields(strings.ReplaceAll(section, ",", " ")) {
		if short := strings.TrimPrefix(word, "fence"); strings.HasPrefix(short, "_") {
			names = append(names, "fence"+short)
		}
	}
	return names
}

// TestTheManualListsEveryAgent compares the manual's two lists with the agents that are believed,
// and with those that aren't.
func TestTheManualListsEveryAgent(t *testing.T) {
	for heading, doubted := range map[string]bool{"Agents that are believed": false, "Agents that may guess": true} {
		listed := listedUnder(t, heading)
		for name, w := range worths {
			if (w.doubt != "") == doubted && !slices.Contains(listed, name) {
				t.Errorf("docs/fencing.md doesn't list %s under %q", name, heading)
			}
		}
		for _, name := range listed {
			if w, known := worths[name]; !known || (w.doubt != "") != doubted {
				t.Errorf("docs/fencing.md wrongly lists %s under %q", name, heading)
			}
		}
	}
}
