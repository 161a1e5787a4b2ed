package arbiter

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

// Replicas of an older release apply one command at a time, so a batch must give the same record
// and the same refusals. It must also leave every record alone that it was given or has returned.
func TestABatchIsItsCommandsOneByOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r, boots := Record{}, 0
		draw := func() Command { return anyCommand(t, r) }
		for _, n := range []string{"a", "b", "c"} {
			r, _ = Apply(r, Register{Boot: Boot{Node: n, Kernel: "k", Incarnation: "i"}})
		}
		if rapid.Bool().Draw(t, "with addresses") {
			if rapid.Bool().Draw(t, "one was taken without") {
				r, _ = Apply(r, Take{Group: "g", Boot: r.Nodes["a"].Boot, Protection: ProtectFence})
			}
			r.Version, draw = withAddresses, func() Command { return randomCommand(t, r, &boots) }
		}
		batch := NewBatch(r)
		for range 8 {
			before := batch.Record()
			was := image(before)
			for range rapid.IntRange(1, 20).Draw(t, "length") {
				c := draw()
				next, want := Apply(r, c)
				if got := batch.Apply(c); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%v: %v, want %v", c, got, want)
				}
				r = next
			}
			if got := batch.Record(); image(got) != image(r) {
				t.Fatalf("-one by one +batch:\n%s", cmp.Diff(r, got))
			}
			if image(before) != was {
				t.Fatal("a record changed after it was returned")
			}
		}
	})
}

// takeOver has one node take so many groups, and another one take them from it and fence it.
func takeOver(tb testing.TB, groups int) {
	a, b := Boot{Node: "a", Kernel: "k", Incarnation: "i"}, Boot{Node: "b", Kernel: "k", Incarnation: "i"}
	batch := NewBatch(Record{Version: withAddresses, Nodes: map[string]Node{"a": {Boot: a}, "b": {Boot: b}}})
	apply := func(c Command) {
		if err := batch.Apply(c); err != nil {
			tb.Fatal(err)
		}
	}
	for _, taker := range []Boot{a, b} {
		r := batch.Record()
		for i := range groups {
			name := fmt.Sprint("g", i)
			apply(Take{Group: name, Boot: taker, Protection: ProtectFence, Addresses: fmt.Sprintf("10.0.%d.%d", i/250, i%250), Seen: See(r, name)})
		}
	}
	apply(Intent{Group: "g0", Boot: b, Epoch: 2, Suspect: a})
	apply(Clear{Boot: b, Suspect: a, Evidence: PowerOffVerified})
	if r := batch.Record(); len(r.HeldBy(b)) != groups || r.Involves(a) {
		tb.Fatalf("%v holds %d of %d groups", b, len(r.HeldBy(b)), groups)
	}
}

func TestATakeOverGrowsWithTheNumberOfGroups(t *testing.T) {
	few := testing.AllocsPerRun(1, func() { takeOver(t, 100) })
	many := testing.AllocsPerRun(1, func() { takeOver(t, 800) })
	if many > 10*few {
		t.Errorf("8 times the groups need %.0f times the allocations", many/few)
	}
}

func BenchmarkTakeOver(b *testing.B) {
	for _, groups := range []int{1000, 4000} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			for b.Loop() {
				takeOver(b, groups)
			}
		})
	}
}

func TestIsDownFindsWhatDownLists(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[ab-]{1,3}`)
		groups, one := rapid.SliceOf(name).Draw(t, "down"), name.Draw(t, "asked")
		n := Node{Down: Down(slices.Clone(groups)...)}
		for _, g := range append(slices.Clone(groups), one) {
			if n.IsDown(g) != slices.Contains(groups, g) {
				t.Fatalf("%q in %q: %v", g, n.Down, n.IsDown(g))
			}
		}
	})
}

// An upgrade leaves many groups without addresses, and so does a file in which all are renamed.
func TestABatchLooksAtFewOfTheGroupsWithoutAddresses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := Boot{Node: "a", Kernel: "k", Incarnation: "i"}
		r := Record{Version: withAddresses, Nodes: map[string]Node{"a": {Boot: a}}, Groups: map[string]Group{}}
		upTo := func(n int) int { return rapid.IntRange(0, n).Draw(t, "number") }
		for i, held := 0, upTo(6); i < 20; i++ {
			g := Group{Epoch: uint64(upTo(50) + 1), Previous: "b"}
			if i < held {
				g.Holder = a
			}
			r.Groups[fmt.Sprint(i)] = g
		}
		batch := NewBatch(r)
		for range 60 {
			name, address := fmt.Sprint(upTo(30)), fmt.Sprint("10.0.0.", upTo(30))
			c := []Command{
				Take{Group: name, Boot: a, Protection: ProtectLease, Addresses: address, Seen: See(r, name)},
				Assign{
					Group: name, Boot: a, Epoch: r.Groups[name].Epoch, Seen: r.Nodes["a"].Renewals, Addresses: address,
				},
				Release{Group: name, Boot: a, Epoch: r.Groups[name].Epoch},
			}[upTo(2)]
			if names := batch.concerned(c); names == nil || len(names) > 8 && len(names) > 8+len(batch.index.byIP[address]) {
				t.Fatalf("%v looks at %q", c, names)
			}
			next, want := Apply(r, c)
			if r = next; fmt.Sprint(batch.Apply(c)) != fmt.Sprint(want) || !maps.Equal(batch.Record().Groups, r.Groups) {
				t.Fatalf("%v, want %v; -one by one +batch:\n%s", c, want, cmp.Diff(r, batch.Record()))
			}
		}
	})
}

// Whether a fence is still under way depends on its own group, which the intent doesn't name.
func TestAnIntentInABatchLeavesTheFenceOfAnotherGroupOpen(t *testing.T) {
	a, b := Boot{Node: "a", Kernel: "k", Incarnation: "i"}, Boot{Node: "b", Kernel: "k", Incarnation: "i"}
	taken := Group{Epoch: 2, Holder: b, Suspect: a, Protection: ProtectFence}
	batch := NewBatch(Record{Nodes: map[string]Node{"a": {Boot: a}, "b": {Boot: b}}, Groups: map[string]Group{"db": taken, "web": taken}})
	if err := batch.Apply(Intent{Group: "db", Boot: b, Epoch: 2, Suspect: a}); err != nil {
		t.Fatal(err)
	}
	err := batch.Apply(Intent{Group: "web", Boot: b, Epoch: 2, Suspect: a})
	if open, _ := batch.Record().OpenFence("a"); RefusedAs(err) != Busy || open.Group != "db" {
		t.Errorf("the second intent came to %v, and the open fence is for %q", err, open.Group)
	}
}
