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
