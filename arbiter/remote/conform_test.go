package remote_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/test/kit/arbitertest"
)

// ledgers are the nodes of the suite in one cluster.
func (q *quorum) ledgers(cluster string) map[string]arbitertest.Ledger {
	out := map[string]arbitertest.Ledger{}
	for _, n := range arbitertest.Nodes {
		out[n] = q.guest(cluster, n)
	}
	return out
}

func TestRemoteArbitersPassTheSuite(t *testing.T) {
	arbitertest.Run(t, synctest.Test, func(t *testing.T, _ ...string) map[string]arbitertest.Ledger {
		return newQuorum(t, guestTTL).ledgers("shop")
	})
}

func TestRemoteArbitersUnderFaults(t *testing.T) {
	for seed, row := range []struct {
		name  string
		fault func(q *quorum, leader string)
	}{
		{"the leader dies and comes back", func(q *quorum, leader string) {
			q.kill(leader)
			time.Sleep(time.Second)
			q.start(leader)
		}},
		{"no node reaches the leader, and the connections stay open", func(q *quorum, leader string) {
			for _, n := range arbitertest.Nodes {
				q.cut(host("shop", n), leader)
			}
			time.Sleep(time.Second)
			q.net.Heal()
		}},
	} {
		t.Run(row.name, func(t *testing.T) {
			virtual(t, shortTTL, func(t *testing.T, q *quorum) {
				load := arbitertest.Load{Seed: uint64(seed + 5), TTL: guestTTL, Repeats: true, NotProposed: arbiter.ErrNotProposed}
				arbitertest.Concurrent(t, q.ledgers("shop"), load, func() {
					time.Sleep(500 * time.Millisecond)
					row.fault(q, q.leader())
					time.Sleep(500 * time.Millisecond)
				})
			})
		})
	}
}
