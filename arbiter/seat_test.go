package arbiter

import "testing"

func TestQuorumWithout(t *testing.T) {
	on := func(node string) Seat { return Seat{Node: node, Reached: true} }
	behindA := Seat{Reached: true, Through: "a"}
	for name, row := range map[string]struct {
		seats []Seat
		want  bool
	}{
		"two of three are left":             {[]Seat{on("a"), on("b"), on("arb")}, true},
		"the arbiter is not reached":        {[]Seat{on("a"), on("b"), {Node: "arb"}}, false},
		"half is no majority":               {[]Seat{on("a"), on("b"), on("c"), {}}, false},
		"two votes share the machine":       {[]Seat{on("a"), on("a"), on("b")}, false},
		"the only endpoint is there":        {[]Seat{behindA, behindA, behindA}, false},
		"one arbiter relays for the others": {[]Seat{on(""), {}, {}}, true},
	} {
		if got := QuorumWithout(row.seats, "a"); got != row.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
