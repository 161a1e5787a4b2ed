package arbiter

import "testing"

func TestAShotStandsWhileItsReasonDoes(t *testing.T) {
	boot := func(node, kernel string) Boot { return Boot{Node: node, Kernel: kernel, Incarnation: "i"} }
	db1, db2 := boot("db1", "k"), boot("db2", "k")
	intent := Intent{Group: "db", Boot: db2, Epoch: 2, Suspect: db1}
	order := Order{Boot: db2, Target: db1, Operator: "ann"}
	for _, row := range []struct {
		name          string
		alter         func(*Record)
		intent, order bool
	}{
		{"nothing has happened", func(*Record) {}, true, true},
		{"the suspect released, or came back with a new boot", func(r *Record) { r.Groups["db"] = Group{Epoch: 2, Holder: db2} }, false, true},
		{"another node took the group", func(r *Record) { r.Groups["db"] = Group{Epoch: 3, Holder: boot("db3", "k"), Suspect: db1} }, false, true},
		{"the fencer took it once more", func(r *Record) { r.Groups["db"] = Group{Epoch: 4, Holder: db2, Suspect: db1} }, false, true},
		{"the order has a result", func(r *Record) { r.Fences[0].State = FenceFailed }, true, false},
		{"another node is admitting it", func(r *Record) { r.Fences[0].By = boot("db3", "k") }, true, false},
		{"it is a later boot's", func(r *Record) { r.Fences[0].Target = boot("db1", "l") }, true, false},
		{"it is for a group", func(r *Record) { r.Fences[0].Group = "db" }, true, false},
		{"the fencer was declared dead", func(r *Record) {
			r.Nodes["db2"], r.Groups["db"] = Node{Boot: db2, Fenced: true}, Group{Epoch: 2, Suspect: db1}
		}, false, false},
	} {
		r := Record{
			Nodes:  map[string]Node{"db1": {Boot: db1}, "db2": {Boot: db2}},
			Groups: map[string]Group{"db": {Epoch: 2, Holder: db2, Suspect: db1}},
			Fences: []Fence{{Target: db1, By: db2, State: FenceOpen}},
		}
		row.alter(&r)
		if i, o := intent.Stands(r), order.Stands(r); i != row.intent || o != row.order {
			t.Errorf("%s: intent %v, order %v", row.name, i, o)
		}
	}
}
