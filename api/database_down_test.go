package api

import "testing"

func TestAWriterWhoseServerIsDownDoesNotWrite(t *testing.T) {
	for up, want := range map[bool]string{
		true:  "db1 writes, alone: no other node has all of its writes",
		false: "nobody writes; db1 wrote last, and its server is down",
	} {
		g := Group{Held: true, Holder: "db1", Database: &Database{Writer: "db1", Nodes: []DatabaseNode{{Node: "db1", Up: up}, {Node: "db2"}}}}
		if got := g.Data(); got != want {
			t.Errorf("with a server that is up=%v: %s", up, got)
		}
	}
}

func TestAPartnerIsNamedOnlyWhileItMayTakeOver(t *testing.T) {
	for may, want := range map[bool]string{
		true:  "db1 writes; db2 has every acknowledged write, and may take over",
		false: "db1 writes; the server of db2 is down or has restarted, so it can't take over now",
	} {
		nodes := []DatabaseNode{{Node: "db1", Up: true}, {Node: "db2", Up: true, MayTakeOver: may}}
		g := Group{Held: true, Holder: "db1", Database: &Database{Writer: "db1", Partner: "db2", Nodes: nodes}}
		if got := g.Data(); got != want || g.Paired() != may {
			t.Errorf("paired %v: %s", g.Paired(), got)
		}
	}
}
