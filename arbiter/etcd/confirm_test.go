package etcd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// What the backup says to be armed may have been stopped since, so it proves nothing of a suspect.
func TestAConfirmedLedgerTellsOfNoWatchdog(t *testing.T) {
	a := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	now := &view{etcd: 1, rev: 7, record: arbiter.Record{
		Nodes:  map[string]arbiter.Node{"a": {Boot: a, Renewals: 5, Watchdog: arbiter.Watchdog{Device: "iTCO_wdt", TimeoutMS: 1000, Hard: true}}},
		Groups: map[string]arbiter.Group{"db": {Epoch: 1, Holder: a}},
	}}
	got := confirmed(empty(1, 0), now, meta{Op: "x"}).puts[nodeKey("a")]
	if got == "" || strings.Contains(got, "iTCO") {
		t.Errorf("the node stays as it was: %q", got)
	}
}

// No file has a former name any more, so no node could release it. And a group that the backup is too old to know gets no epoch twice.
func TestAConfirmedLedgerGoesByTheFile(t *testing.T) {
	a := arbiter.Boot{Node: "a", Kernel: "k", Incarnation: "i"}
	now := &view{etcd: 1, rev: 7, record: arbiter.Record{
		Version: 2, Nodes: map[string]arbiter.Node{"a": {Boot: a, Renewals: 5}},
		Groups: map[string]arbiter.Group{"old": {Epoch: 1, Previous: "a"}, "new": {Epoch: 2, Previous: "a", Addresses: "10.0.0.1"}},
	}}
	groups := map[string]arbiter.Group{}
	for key, text := range confirmed(empty(1, 0), now, meta{Op: "x"}, "new", "newer").puts {
		if name, is := strings.CutPrefix(key, groupPrefix); is {
			var g groupValue
			if err := json.Unmarshal([]byte(text), &g); err != nil {
				t.Fatal(err)
			}
			groups[name] = g.Group
		}
	}
	if !groups["old"].Idle() {
		t.Errorf("a former name: %+v", groups["old"])
	}
	if groups["new"].Suspect != a {
		t.Errorf("nobody is suspected of what a had last: %+v", groups["new"])
	}
	if groups["newer"].Epoch <= 2 {
		t.Errorf("a group that is not in the backup: %+v", groups["newer"])
	}
}
