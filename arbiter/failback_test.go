package arbiter

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestFailbackCommands(t *testing.T) {
	boot := func(node string) Boot { return Boot{Node: node, Kernel: "k", Incarnation: "i"} }
	move := func(to string, pins bool) Command {
		m := Move{Node: "a", Group: "web", Epoch: 1, To: to}
		if pins {
			m.Pin.Node = to
		}
		return m
	}
	take := func(node string) Command {
		return Take{Group: "web", Boot: boot(node), Protection: ProtectFence, Addresses: "10.0.0.1", Seen: Sight{Epoch: 1}}
	}
	failback := Move{Node: "a", Group: "web", Epoch: 1, To: "a", Failback: FailbackRequest{Serial: 1, Returns: 1, At: 7}}
	pin := SetPin{Node: "a", Group: "web", Epoch: 1, Pin: Pin{Node: "b"}}
	release := Release{Group: "web", Boot: boot("b"), Epoch: 1}
	for _, tt := range []struct {
		name     string
		commands []Command
		refused  Code // the last one
		pinned   string
	}{
		{"a failback is agreed", []Command{failback}, "", ""},
		{"its late copy is not", []Command{failback, move("", false), failback}, Stale, ""},
		{"a pin overtakes it", []Command{pin, failback}, Stale, "b"},
		{"so does a switchover", []Command{move("c", true), failback}, Busy, ""},
		{"and a maintenance", []Command{Maintain{Node: "a", On: true, ForMS: 1, Operator: "ann", Reason: "x"}, failback}, Busy, ""},
		{"a switchover pins its target", []Command{move("c", true), release, take("c")}, "", "c"},
		{"not a node that takes the group instead", []Command{move("c", true), release, take("a")}, "", ""},
		{"a cancelled switchover pins nothing", []Command{move("c", true), move("", false), release, take("c")}, "", ""},
		{"and keeps the earlier pin", []Command{pin, move("c", true), move("", false)}, "", "b"},
		{"a holder that comes back stays pinned", []Command{pin, release, take("b")}, "", "b"},
		{"another holder ends the pin", []Command{pin, release, take("c")}, "", ""},
		{"only the holder can be pinned", []Command{SetPin{Node: "a", Group: "web", Epoch: 1, Pin: Pin{Node: "c"}}}, Stale, ""},
	} {
		r := Record{Version: Version, Nodes: map[string]Node{}, Groups: map[string]Group{"web": {Epoch: 1, Holder: boot("b"), Addresses: "10.0.0.1"}}}
		for _, node := range []string{"a", "b", "c"} {
			r.Nodes[node] = Node{Boot: boot(node), Renewals: 1}
		}
		var err error
		for _, c := range tt.commands {
			if err != nil {
				t.Fatalf("%s: before %v: %v", tt.name, c, err)
			}
			r, err = Apply(r, c)
		}
		if got := r.Groups["web"].Failback.Pin.Node; RefusedAs(err) != tt.refused || got != tt.pinned {
			t.Errorf("%s: %v, pinned to %q; want %q and %q", tt.name, err, got, tt.refused, tt.pinned)
		}
	}
}

func FuzzRanks(f *testing.F) {
	f.Add(uint8(150), 1, int64(1_800_000_000_000), "db1 is\tbehind\nby 2 s")
	f.Add(uint8(1), 0, int64(0), strings.Repeat("ü", 400))
	f.Fuzz(func(t *testing.T, priority uint8, failing int, due int64, why string) {
		Node{Ranks: "web\t" + why}.Rank("web") // any text must be harmless
		want := Rank{Priority: priority, Failing: failing, Due: due, Why: Brief(why)}
		ranks := map[string]Rank{
			"a": {Priority: 1}, "we": {Priority: 9}, "web-2": {Priority: 3}, "web": {priority, failing, due, why},
		}
		failed := []FailedCheck{
			{Name: Brief(why), Why: Brief(why), Weighted: true}, {Name: "b", Replica: true}, {Name: "c", Primary: true},
		}
		n := Node{Ranks: Ranks(ranks, map[string][]FailedCheck{"b": failed[1:], "web": failed, "web-2": failed[1:]})}
		if got := n.FailedChecks("web"); !slices.Equal(got, failed) || n.FailedChecks("we") != nil {
			t.Errorf("%+v, want %+v", got, failed)
		}
		if got, reported := n.Rank("web"); !reported || got != want || !utf8.ValidString(n.Ranks) {
			t.Errorf("%q is read as %+v, want %+v", n.Ranks, got, want)
		}
	})
}

func TestOnlyALedgerThatKnowsFailoversGetsOne(t *testing.T) {
	for _, request := range []FailbackRequest{{Serial: 1, Failover: true}, {Serial: 1, Bounces: 1}} {
		move := Move{Node: "a", Group: "web", To: "a", Failback: request}
		if (Record{Version: OldestVersion}).Readable(move) == nil || (Record{Version: Version}).Readable(move) != nil {
			t.Errorf("%+v should need version %d", request, withFailovers)
		}
	}
}

func TestManyFailedChecksFitIntoABeat(t *testing.T) {
	report := func(name string) Node {
		checks := slices.Repeat([]FailedCheck{{Name: name, Why: "connection refused", Weighted: true}}, 64)
		checks[0].Replica = true
		failed := map[string][]FailedCheck{}
		for i := range 1000 {
			failed[fmt.Sprintf("web%03d", i)] = checks
		}
		n := Node{Ranks: Ranks(nil, failed)}
		if len(n.Ranks) > 140<<10 {
			t.Errorf("with names of %d bytes, the text has %d", len(name), len(n.Ranks))
		}
		return n
	}
	report(strings.Repeat("x", maxWhy))
	n := report("http http://127.0.0.1:8080/healthz")
	if first, last := n.FailedChecks("web000"), n.FailedChecks("web999"); len(first) != 64 || len(last) != 1 {
		t.Errorf("the first group reports %d checks, and the last one %d", len(first), len(last))
	} else if last[0].Replica {
		t.Error("a healthy replica hides the checks that fail")
	}
}
