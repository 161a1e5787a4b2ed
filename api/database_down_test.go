package api

import "testing"

func TestAPrimaryWhoseServerIsDownDoesNotWrite(t *testing.T) {
	for up, want := range map[bool]string{
		true:  "db1 writes, alone: no other node has all of its writes",
		false: "nobody writes; db1 wrote last, and its server is down",
	} {
		g := Group{Held: true, Holder: "db1", Database: &Database{Primary: "db1", Nodes: []DatabaseNode{{Node: "db1", Up: up}, {Node: "db2"}}}}
		if got := g.Data(); got != want {
			t.Errorf("with a server that is up=%v: %s", up, got)
		}
	}
}

func TestAStandbyIsNamedOnlyWhileItMayTakeOver(t *testing.T) {
	for may, want := range map[bool]string{
		true:  "db1 writes; db2 has every acknowledged write, and may take over",
		false: "db1 writes; the server of db2 is down or has restarted, so it can't take over now",
	} {
		nodes := []DatabaseNode{{Node: "db1", Up: true}, {Node: "db2", Up: true, MayTakeOver: may}}
		g := Group{Held: true, Holder: "db1", Database: &Database{Primary: "db1", Standby: "db2", Nodes: nodes}}
		if got := g.Data(); got != want || g.HasStandby() != may {
			t.Errorf("paired %v: %s", g.HasStandby(), got)
		}
	}
}

func TestTheStandbysLineSaysWhatIsProved(t *testing.T) {
	for want, row := range map[string]struct {
		standby    DatabaseNode
		noFailover string
	}{
		"db2 has every acknowledged write, and may take over":                          {standby: DatabaseNode{MayTakeOver: true, Complete: true}},
		"db2 has every acknowledged write, but no failover is possible now: no quorum": {DatabaseNode{MayTakeOver: true, Complete: true}, "no quorum"},
		"db2 has every acknowledged write, but can't take over now: on standby":        {standby: DatabaseNode{Complete: true, Why: "on standby"}},
		"db2 can't take over now: 40 s behind":                                         {standby: DatabaseNode{Why: "40 s behind"}},
	} {
		row.standby.Node, row.standby.Up = "db2", true
		d := &Database{Primary: "db1", Standby: "db2", NoFailover: row.noFailover, Nodes: []DatabaseNode{{Node: "db1", Up: true}, row.standby}}
		if got := (Group{Held: true, Holder: "db1", Database: d}).Data(); got != "db1 writes; "+want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestAnOpenServerThatTakesNoWritesIsNoPrimary(t *testing.T) {
	nodes := []DatabaseNode{{Node: "db1", Up: true}, {Node: "db2", Up: true, MayTakeOver: true}}
	g := Group{Held: true, Holder: "db1", Database: &Database{Primary: "db1", Standby: "db2", Nodes: nodes, NoWrites: Problem{What: "the disk is full"}}}
	if got := g.Data(); got != "nobody writes; the disk is full" || g.HasStandby() {
		t.Errorf("paired %v: %s", g.HasStandby(), got)
	}
}
