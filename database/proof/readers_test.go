package proof

import (
	"cmp"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

func TestLagsForReaders(t *testing.T) {
	writes := Facts{Up: true, Writable: true, Data: "d", Applied: 100}
	at := func(applied uint64) string { return Facts{Up: true, Data: "d", Applied: applied}.String() }
	for name, row := range map[string]struct {
		primary          Facts
		standby          string
		noLimit, silent  bool
		runID, copies    string // the ledger's values, if they differ from the server's
		leaves, staysOff bool   // the readers, when they are on the partner, and when they are on the writer
	}{
		"caught up":                {primary: writes, standby: at(99)},
		"ahead of an older report": {primary: writes, standby: at(101)},
		"at half the limit":        {primary: writes, standby: at(85)},
		"above half the limit":     {primary: writes, standby: at(84), staysOff: true},
		"at the limit":             {primary: writes, standby: at(70), staysOff: true},
		"above the limit":          {primary: writes, standby: at(69), leaves: true, staysOff: true},
		"no limit":                 {primary: writes, standby: at(1), noLimit: true},
		"it has restarted": {primary: writes, standby: at(99), runID: "earlier", leaves: true,
			staysOff: true},
		"it has a backup on trial": {primary: writes, standby: at(99), copies: "db1=c", noLimit: true, leaves: true, staysOff: true},
		"its server is down":       {primary: writes, standby: Facts{}.String(), leaves: true, staysOff: true},
		"it applied no heartbeat": {primary: writes, standby: Facts{Up: true}.String(), leaves: true,
			staysOff: true},
		"its daemon reports nothing": {primary: writes, staysOff: true},
		"the primary is silent":      {primary: writes, standby: at(1), silent: true},
		"the primary is closed":      {primary: Facts{Up: true, Data: "d", Applied: 100}, standby: at(1)},
	} {
		node := func(facts string) arbiter.Node {
			return arbiter.Node{Servers: arbiter.Servers(map[string]arbiter.Served{"orders": {RunID: "l", Facts: facts}})}
		}
		k := Known{
			Record: arbiter.Record{
				Groups: map[string]arbiter.Group{"orders": {Data: arbiter.Data{Primary: "db1", Standby: "db2", RunID: cmp.Or(row.runID, "l"), Copies: row.copies}}},
				Nodes:  map[string]arbiter.Node{"db1": node(row.primary.String()), "db2": node(row.standby)},
			},
			Group: "orders", Fresh: func(string) bool { return true }, Alive: func(string) bool { return !row.silent },
		}
		limit := 30 * time.Second
		if row.noLimit {
			limit = 0
		}
		if leaves, staysOff := k.LagsForReaders(limit, false), k.LagsForReaders(limit, true); leaves != row.leaves || staysOff != row.staysOff {
			t.Errorf("%s: readers leave the standby: %v, want %v; stay on the primary: %v, want %v", name, leaves,
				row.leaves, staysOff, row.staysOff)
		}
	}
}

func TestReadersMoveOnlyToANomineeThatSuitsThem(t *testing.T) {
	for name, row := range map[string]struct {
		standby, outOfService, silent, want string
		applied                             uint64
	}{
		"the standby is dropped":        {applied: 99, want: "db3"},
		"the standby is out of service": {standby: "db2", outOfService: "db2", applied: 99, want: "db3"},
		"the standby may yet stay":      {standby: "db2", applied: 99},
		"the nominee is out of service": {outOfService: "db3", applied: 99},
		"the nominee exceeds max_lag":   {applied: 94},
		"the nominee is silent":         {silent: "db3", applied: 99},
		"the primary is silent":         {silent: "db1", applied: 99},
	} {
		k := Known{
			Record: arbiter.Record{
				Groups: map[string]arbiter.Group{"orders": {Data: arbiter.Data{Primary: "db1", Standby: row.standby}}},
				Nodes:  map[string]arbiter.Node{row.outOfService: {OutOfService: "root"}},
			},
			Group: "orders", Newer: map[string]arbiter.Served{
				"db1": {Facts: Facts{Up: true, Waits: true, Applied: 100, Nominee: "db3"}.String()},
				"db3": {Facts: Facts{Up: true, Applying: true, Applied: row.applied}.String()},
			},
		}
		k.Alive = func(node string) bool { return node != row.silent }
		k.Obstacle = func(node string) string { return k.Record.Nodes[node].OutOfService }
		if got := k.NextForReaders(5 * time.Second); got != row.want {
			t.Errorf("%s: %q", name, got)
		}
	}
}
