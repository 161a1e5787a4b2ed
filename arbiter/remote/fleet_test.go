package remote_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/remote"
)

func body(t *testing.T, v any) json.RawMessage {
	t.Helper()
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// A hundred clusters of two nodes renew through the same arbiters. Every renewal is counted, and
// those of one tick share entries of the log.
func TestAFleetRenewsInBatches(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		const clusters, ticks = 100, 5
		var nodes []fleetNode
		for i := range clusters {
			for _, n := range []string{"db1", "db2"} {
				nodes = append(nodes, fleetNode{q.guest(fmt.Sprintf("fleet-%03d", i), n), n})
			}
		}
		each(nodes, func(n fleetNode) { propose(t, n.ledger, arbiter.Register{Boot: boot(n.name)}) })
		probe := q.guest("probe", "x")
		propose(t, probe, arbiter.Register{Boot: boot("x")})
		began := propose(t, probe, arbiter.Renew{Boot: boot("x")}).Index
		for range ticks {
			each(nodes, func(n fleetNode) { propose(t, n.ledger, arbiter.Renew{Boot: boot(n.name)}) })
		}
		if entries := propose(t, probe, arbiter.Renew{Boot: boot("x")}).Index - began - 1; entries != ticks {
			t.Errorf("%d ticks of %d nodes took %d entries, want one each", ticks, len(nodes), entries)
		}
		each(nodes, func(n fleetNode) {
			if r := read(t, n.ledger); len(r.Nodes) != 2 || r.Nodes[n.name].Renewals != ticks+1 {
				t.Errorf("%s: %+v, want 2 nodes with %d beats", n.name, r.Nodes, ticks+1)
			}
		})
		spaces := q.nodes[q.leader()].Spaces()
		if len(spaces) != clusters+1 || spaces[0].Cluster != "fleet-000" || len(spaces[0].Nodes) != 2 {
			t.Errorf("the arbiter tells %d clusters, first %+v", len(spaces), spaces[0])
		}
	})
}

type fleetNode struct {
	ledger *remote.Ledger
	name   string
}

// each does something as every node at once.
func each(nodes []fleetNode, do func(fleetNode)) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { do(n) })
	}
	wg.Wait()
}

// A single renewal waits no longer than a few milliseconds for others to share its entry.
func TestASingleRenewalIsQuick(t *testing.T) {
	virtual(t, guestTTL, func(t *testing.T, q *quorum) {
		l := q.guest("shop", "db1")
		propose(t, l, arbiter.Register{Boot: boot("db1")})
		for range 50 {
			at := time.Now()
			propose(t, l, arbiter.Renew{Boot: boot("db1")})
			if took := time.Since(at); took > 5*time.Millisecond {
				t.Errorf("a beat took %v", took)
			}
		}
	})
}
