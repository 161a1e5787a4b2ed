package arbitertest

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// bulk has two nodes ask for the same hundreds of addresses at once, under different names. Each goes
// to one of them, who is told so.
func bulk(t *testing.T, ledgers map[string]Ledger) {
	const groups = 600
	w := newTwin(t, ledgers)
	boots := []arbiter.Boot{Boot("a"), Boot("b")}
	for _, node := range Nodes {
		w.must(arbiter.Register{Boot: Boot(node), Knows: arbiter.Version, Nodes: Nodes})
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	var wg sync.WaitGroup
	var won atomic.Int64
	for i := range 2 * groups {
		take := arbiter.Take{Group: fmt.Sprint("g", i), Boot: boots[i%2], Protection: arbiter.ProtectLease, Addresses: fmt.Sprintf("10.0.%d.%d", i/500, i/2%250)}
		wg.Go(func() {
			r, err := ledgers[take.Actor()].Propose(ctx, take)
			if g := r.Groups[take.Group]; r.Index == 0 || (err == nil) != (g.Holder == take.Boot) {
				t.Errorf("%v: %v, and the group is %+v", take, err, g)
			} else if err == nil {
				won.Add(1)
			}
		})
	}
	wg.Wait()
	if won.Load() != groups {
		t.Errorf("%d of %d groups were taken", won.Load(), groups)
	}
}
