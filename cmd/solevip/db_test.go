package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestDBStatusSaysWhatBlocksTheGroup(t *testing.T) {
	const why = "if no other copy of db1 runs: solevip fence confirm db1"
	var out strings.Builder
	printDatabase(&out, "arb", api.Group{Name: "orders", Blocked: why, Database: &api.Database{Writer: "db1"}})
	if !strings.Contains(out.String(), why) {
		t.Errorf("the command is missing:\n%s", &out)
	}
}

func TestDBExtraNamesWhatWasKept(t *testing.T) {
	found := extraOf(&api.DatabaseServer{Problems: []api.DatabaseProblem{{Text: "data-extra-1", Kept: true}, {Text: "the disk is full"}}})
	if !strings.Contains(found["kept"], "data-extra-1") || found["extra"] != "" {
		t.Errorf("%q", found)
	}
}

func TestOnlyAReplicaIsSafeToStopWithoutTheFile(t *testing.T) {
	for name, row := range map[string]struct {
		holder, writer         string
		quorum, writable, safe bool
	}{
		"another node writes":     {"db2", "db2", true, false, true},
		"it is still open":        {"db2", "db2", true, true, false},
		"it is about to open":     {"db1", "db2", true, false, false},
		"it wrote last":           {"db2", "db1", true, false, false},
		"the ledger is not known": {"db2", "db2", false, false, false},
	} {
		s := api.Status{Node: "db1", Quorum: row.quorum, Groups: []api.Group{{Held: true, Holder: row.holder}}}
		if isReplica(s, &api.Database{Writer: row.writer, Server: &api.DatabaseServer{Up: true, Writable: row.writable}}) != row.safe {
			t.Errorf("%s: want %t", name, row.safe)
		}
	}
}
