package app

import (
	"strings"
	"testing"
)

func TestAMachineFindsItsNode(t *testing.T) {
	for _, row := range []struct{ name, host, nodes, want string }{
		{"both full", "db1.example.com", "db2.example.com db1.example.com", "db1.example.com"},
		{"the node has no domain", "db1.example.com", "db1 db2", "db1"},
		{"the machine has no domain", "db1", "db1.example.com db10.example.com", "db1.example.com"},
		{"full names in another case", "DB1.Example.com", "db1.EXAMPLE.com", "db1.EXAMPLE.com"},
		{"a short node in another case", "db1.example.com", "DB1", "DB1"},
		{"a short machine in another case", "DB1", "db1.example.com", "db1.example.com"},
		{"a final dot", "db1.example.com.", "db1.example.com", "db1.example.com"},
		{"domains tell namesakes apart", "db1.west.example.com", "db1.east.example.com db1.west.example.com", "db1.west.example.com"},
		{"the exact short name comes first", "db1.example.com", "db1.example.com db1", "db1"},
		{"then the full name", "db1.example.com", "DB1 db1.example.com", "db1.example.com"},
		{"a short machine prefers a short node", "db1", "db1.example.com DB1", "DB1"},
		{"another domain is another machine", "db1.example.net", "db1.example.com", "db1.example.net"},
		{"no nodes are known", "db1.example.com", "", "db1"},
	} {
		if got, err := nodeOfHost(row.host, strings.Fields(row.nodes)); got != row.want || err != nil {
			t.Errorf("%s: %q (%v), want %q", row.name, got, err, row.want)
		}
	}
}

func TestAHostNameThatFitsSeveralNodesIsRefused(t *testing.T) {
	got, err := nodeOfHost("db1", []string{"db1.east.example.com", "db2", "db1.west.example.com"})
	if err == nil || !strings.Contains(err.Error(), "fits several nodes: db1.east.example.com, db1.west.example.com") {
		t.Errorf("%q (%v)", got, err)
	}
}
