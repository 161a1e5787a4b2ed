package arbiter

import "testing"

func TestAForkOutlastsFurtherFailovers(t *testing.T) {
	for version, want := range map[int]string{withUnfenced - 1: "", withUnfenced: "a to b"} {
		r := Record{Version: version, Nodes: map[string]Node{}, Groups: map[string]Group{"db": {Protection: ProtectFence, Data: Data{Primary: "a"}}}}
		for _, node := range []string{"a", "b", "c"} {
			r.Nodes[node] = Node{Boot: Boot{Node: node, Kernel: "1", Incarnation: "1"}, Servers: Servers(map[string]Served{"db": {RunID: "1"}})}
		}
		must := func(next Record, err error) {
			t.Helper()
			if r = next; err != nil {
				t.Fatal(err)
			}
		}
		serve := func(primary, standby string) {
			g := r.Groups["db"]
			g.Holder, g.Epoch = r.Nodes[primary].Boot, g.Epoch+1
			must(SetPrimary{Group: "db", Boot: g.Holder, Epoch: g.Epoch, RunID: "1", Position: g.Data.Primary + " to " + primary}.apply(r.withGroup("db", g)))
			must(AddStandby{Group: "db", Boot: g.Holder, Epoch: g.Epoch, Standby: standby, RunID: "1", Seen: g.Data.Serial + 1}.apply(r))
		}
		serve("a", "b")
		serve("b", "c")
		serve("c", "b")
		serve("b", "c")
		if got := r.Groups["db"].Data.Fork("a"); got != want {
			t.Errorf("version %d: the fork is %q, want %q", version, got, want)
		}
		if serve("c", "a"); r.Groups["db"].Data.Fork("a") != "" {
			t.Errorf("version %d: a complete standby still has a fork", version)
		}
	}
}
