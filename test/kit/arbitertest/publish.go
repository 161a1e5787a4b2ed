package arbitertest

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/arbiter"
)

// published fills the history beyond its bound. Then all nodes append to it at once, and no change
// may get lost.
func published(t *testing.T, ledgers map[string]Ledger) {
	w := newTwin(t, ledgers)
	for _, node := range Nodes {
		w.must(arbiter.Register{Boot: Boot(node), Knows: arbiter.Version, Nodes: Nodes})
	}
	for _, node := range Nodes { // the answer shows each node that the version is in force
		w.must(arbiter.Renew{Boot: Boot(node)})
	}
	long := strings.Repeat("ü", 140)
	for epoch := range uint64(20) {
		node := Nodes[int(epoch)%len(Nodes)]
		c := arbiter.Publish{Node: node, Findings: long[:2*(epoch%4)], History: arbiter.HistoryOf(arbiter.Change{Epoch: epoch, Why: long, Failure: long})}
		w.must(c)
		w.refused(arbiter.Stale, c)
	}
	w.read()

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var wg sync.WaitGroup
	for _, node := range Nodes {
		wg.Go(func() {
			if _, err := ledgers[node].Propose(ctx, arbiter.Publish{Node: node, History: arbiter.HistoryOf(arbiter.Change{To: node, Why: "at once"})}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if r, err := ledgers[Nodes[0]].Read(ctx); err != nil || strings.Count(string(r.History), "at once") != len(Nodes) {
		t.Errorf("%v; the history is:\n%s", err, r.History)
	}
}
