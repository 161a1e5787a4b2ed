package etcd

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

func takes(node string, from, to int) (cmds []arbiter.Command) {
	for i := from; i < to; i++ {
		cmds = append(cmds, arbiter.Take{Group: fmt.Sprintf("g%04d", i), Boot: arbitertest.Boot(node), Protection: arbiter.ProtectLease})
	}
	return cmds
}

func TestSpansCoverEveryName(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	some := func() (names []string) {
		for letter := 'a'; letter <= 'z'; letter++ {
			if random.IntN(2) == 0 {
				names = append(names, string(letter))
			}
		}
		return names
	}
	for range 1000 {
		names, all, most := some(), some(), 1+random.IntN(14)
		spans := cover(names, all, most)
		for _, name := range slices.Concat(names, all) {
			in, needed := slices.ContainsFunc(spans, func(s span) bool { return s.first <= name && name <= s.last }), slices.Contains(names, name)
			if len(spans) > most || needed && !in || in && !needed && len(spans) < most {
				t.Fatalf("%v of %v in at most %d: %v is wrong about %s", names, all, most, spans, name)
			}
		}
	}
}

// spansOnEtcd has another node take one group between a batch's read and its transaction.
func spansOnEtcd(t *testing.T, e *members) {
	for between, wantDone := range map[int]bool{9: true, 10: false, 50: false, 109: false, 110: true} {
		ls := newCluster(t, e, longTTL, "a", "b")
		for node, l := range ls {
			must(t, l, arbiter.Register{Boot: arbitertest.Boot(node)})
		}
		base, cmds := ls["a"].lastExact(), takes("a", 10, 110)
		next, _ := applyAll(base.record, cmds)
		must(t, ls["b"], takes("b", between, between+1)[0])
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_, done, err := ls["a"].commit(ctx, transaction{base, needsOfAll(base.record, cmds), base.difference(next, "op"), "op"}, new(error))
		cancel()
		if err != nil || done != wantDone {
			t.Errorf("groups 10 to 109, after %d changed: done %v, %v", between, done, err)
		}
	}
}
