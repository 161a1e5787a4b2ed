package confdiff

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/arbiter"
)

func settings() map[string]string {
	return map[string]string{
		"ledger.ttl": "3s", "cluster.nodes.db1": "member 10.0.0.5",
		"groups.mysql.protection": "fence", "groups.mysql.instances.1": "vrid 50 10.0.0.100/24",
		"groups.nfs.protection": "fence", "groups.nfs.priority.db1": "200",
	}
}

func TestDifferencesAreTold(t *testing.T) {
	long := strings.Repeat("10.0.0.100/24,", 20)
	for name, tt := range map[string]struct {
		mine, their map[string]string // laid over the facts; "" takes a key away
		want        []string
	}{
		"the same file": {},
		"another value": {their: map[string]string{"ledger.ttl": "5s"}, want: []string{"ledger.ttl is 3s on db1 and 5s on db2"}},
		"a node only here": {
			mine: map[string]string{"cluster.nodes.db3": "member 10.0.0.7"}, want: []string{"cluster.nodes.db3 is only on db1"},
		},
		"a whole group only there is one line": {
			mine: map[string]string{"groups.nfs.protection": "", "groups.nfs.priority.db1": ""}, want: []string{"groups.nfs is only on db2"},
		},
		"a key of a group": {
			their: map[string]string{"groups.nfs.priority.db1": ""}, want: []string{"groups.nfs.priority.db1 is only on db1"},
		},
		"a long value differs somewhere": {
			mine: map[string]string{"groups.mysql.instances.1": long}, their: map[string]string{"groups.mysql.instances.1": long + "x"},
			want: []string{"groups.mysql.instances[0] differs"},
		},
		"a group is named like a key": {
			mine: map[string]string{"groups.instances.instances.1": long}, their: map[string]string{"groups.instances.instances.1": long + "x"},
			want: []string{"groups.instances.instances[0] differs"},
		},
		"a long value is the same": {
			mine: map[string]string{"groups.mysql.instances.1": long}, their: map[string]string{"groups.mysql.instances.1": long},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := differences(over(tt.mine), "db1", "db2", Encode(over(tt.their)))
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

func over(changes map[string]string) map[string]string {
	out := settings()
	maps.Copy(out, changes)
	maps.DeleteFunc(out, func(_, v string) bool { return v == "" })
	return out
}

// A large file is told in less detail, and compared in the detail that the other node told.
func TestALargeFileIsToldInLessDetail(t *testing.T) {
	for _, tt := range []struct {
		groups       int
		detail, want string
	}{
		{1, "all", "groups.g0.protection is fence on db1 and lease on db2"},
		{40, "groups", "groups.g0 differs"},
		{400, "sum", "groups differs"},
	} {
		mine, their := settings(), settings()
		for i := range tt.groups {
			for _, m := range []map[string]string{mine, their} {
				m[fmt.Sprintf("groups.g%d.protection", i)] = "fence"
				m[fmt.Sprintf("groups.g%d.instances.1", i)] = "vrid 50 v3 1s multicast 10.0.0.100/24"
			}
		}
		their["groups.g0.protection"] = "lease"
		text := Encode(their)
		if len(text) > maxText || !strings.HasPrefix(text, "detail "+tt.detail+"\n") {
			t.Errorf("%d groups: %d bytes, %.20q", tt.groups, len(text), text)
		}
		if diff := cmp.Diff([]string{tt.want}, differences(mine, "db1", "db2", text)); diff != "" {
			t.Errorf("%d groups: %s", tt.groups, diff)
		}
		if got := differences(mine, "db1", "db2", Encode(mine)); len(got) > 0 {
			t.Errorf("%d groups, the same file: %q", tt.groups, got)
		}
	}
}

func TestSamePriorities(t *testing.T) {
	other := settings()
	other["groups.nfs.priority.db1"], other["groups.mysql.protection"] = "100", "lease"
	if ours, theirs := Encode(settings()), Encode(other); SamePriorities(ours, theirs, "nfs") || !SamePriorities(ours, theirs, "mysql") {
		t.Error("only the priorities of nfs differ")
	}
	if SamePriorities(encodeAt(settings(), "sum"), encodeAt(other, "sum"), "mysql") {
		t.Error("folded summaries that differ may differ in any priority")
	}
}

func TestATextThatIsNotUnderstoodSaysNothing(t *testing.T) {
	for _, text := range []string{"", "detail none\n", "detail newer\nx y\n", "nonsense"} {
		if got := differences(settings(), "db1", "db2", text); got != nil {
			t.Errorf("%q: %q", text, got)
		}
	}
}

func TestNodesWithAnotherFileAreNamed(t *testing.T) {
	same := Encode(settings())
	other := Encode(over(map[string]string{"ledger.ttl": "5s"}))
	check := Checker{settings(), map[string]compared{}}
	nodes := []string{"db1", "db2", "db3"}
	for _, tt := range []struct {
		name  string
		nodes map[string]arbiter.Node
		want  int
	}{
		{"nobody has registered", nil, 0},
		{"one has another file", map[string]arbiter.Node{"db2": {Shared: other}, "db3": {Shared: same}}, 1},
		{"it still has", map[string]arbiter.Node{"db2": {Shared: other}, "db3": {Shared: same}}, 1},
		{"a dead node's file doesn't matter", map[string]arbiter.Node{"db2": {Shared: other, Fenced: true}}, 0},
		{"now it has this node's", map[string]arbiter.Node{"db2": {Shared: same}}, 0},
		{"this node is not compared with itself", map[string]arbiter.Node{"db1": {Shared: other}}, 0},
	} {
		if got := check.Problems("db1", nodes, arbiter.Record{Nodes: tt.nodes}); len(got) != tt.want {
			t.Errorf("%s: %q", tt.name, got)
		}
	}
}
