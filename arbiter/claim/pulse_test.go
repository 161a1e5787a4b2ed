package claim_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
)

func TestOnlyARenewalRestartsTheWatch(t *testing.T) {
	first := arbiter.Node{Boot: arbiter.Boot{Node: "a", Kernel: "k1", Incarnation: "i1"}, Renewals: 7, Barred: true}
	for _, row := range []struct {
		name   string
		change func(*arbiter.Node)
		is     claim.Pulse // without the node
	}{
		{"nothing changed", func(*arbiter.Node) {}, claim.Pulse{At: 1, Began: 1, QuotedAt: 1}},
		{"it was unfenced", func(n *arbiter.Node) { n.Barred = false }, claim.Pulse{At: 1, Began: 1, QuotedAt: 1}},
		{"it was declared dead", func(n *arbiter.Node) { n.Fenced = true },
			claim.Pulse{At: 1, Began: 1, QuotedAt: 1, FencedAt: 2}},
		{"it beat", func(n *arbiter.Node) { n.Renewals++ }, claim.Pulse{At: 2, Began: 1, QuotedAt: 1}},
		{"it beat twice", func(n *arbiter.Node) { n.Renewals += 2 }, claim.Pulse{At: 2, Began: 1, QuotedAt: 2}},
		{"two old beats arrived", func(n *arbiter.Node) { n.Renewals, n.Lags = 9, true },
			claim.Pulse{At: 2, Began: 1, QuotedAt: 1}},
		{"it came back", func(n *arbiter.Node) { n.Boot.Kernel, n.Renewals = "k2", 8 },
			claim.Pulse{At: 2, Began: 2, QuotedAt: 1}},
	} {
		t.Run(row.name, func(t *testing.T) {
			row.is.Node = first
			row.change(&row.is.Node)
			pulses := claim.Pulses{}
			for i, n := range []arbiter.Node{first, row.is.Node} {
				pulses.Observe(time.Duration(i+1), arbiter.Record{Nodes: map[string]arbiter.Node{"a": n}})
			}
			if pulses["a"] != row.is {
				t.Errorf("%+v, want %+v", pulses["a"], row.is)
			}
		})
	}
}
