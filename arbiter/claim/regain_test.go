package claim

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

func TestCheckSameLedger(t *testing.T) {
	self := arbiter.Boot{Node: "db1", Kernel: "k1", Incarnation: "i1"}
	later := arbiter.Boot{Node: "db1", Kernel: "k2", Incarnation: "i1"}
	known := func() arbiter.Record {
		return arbiter.Record{
			Nodes:  map[string]arbiter.Node{"db1": {Boot: self, Renewals: 7}},
			Groups: map[string]arbiter.Group{"db": {Epoch: 3, Holder: self}, "web": {Epoch: 1}},
		}
	}
	type change func(*arbiter.Record)
	node := func(n arbiter.Node) change { return func(r *arbiter.Record) { r.Nodes["db1"] = n } }
	group := func(name string, g arbiter.Group) change { return func(r *arbiter.Record) { r.Groups[name] = g } }
	for _, row := range []struct {
		name string
		read change
		want string // "" if it is the same ledger
	}{
		{"a lost renewal was agreed", node(arbiter.Node{Boot: self, Renewals: 8}), ""},
		{"another group has moved", group("web", arbiter.Group{Epoch: 2}), ""},
		{"an empty ledger", func(r *arbiter.Record) { *r = arbiter.Record{} }, "doesn't know this boot"},
		{"a backup", node(arbiter.Node{Boot: self, Renewals: 6}), "lacks the last lease renewal"},
		{"an import", func(r *arbiter.Record) { r.Origin.ID = "new" }, "restored or moved"},
		{"a restore", group("web", arbiter.Group{Epoch: 1<<32 + 1}), "restored or moved"},
		{"a clone has registered", node(arbiter.Node{Boot: later, Renewals: 9}), "doesn't know this boot"},
		{"the node was fenced", node(arbiter.Node{Boot: self, Renewals: 7, Fenced: true}), "doesn't know this boot"},
		{"the group was taken", group("db", arbiter.Group{Epoch: 4, Suspect: self}), "doesn't hold db"},
	} {
		read := known()
		row.read(&read)
		err := CheckSameLedger(self, known(), read)
		if (err == nil) != (row.want == "") || err != nil && !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: got %v, want %q", row.name, err, row.want)
		}
	}
}
