package db_test

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

// pooledSwitchovers counts the errors of PgBouncer's clients with the shipped script.
// BenchmarkClients measures a switchover without it.
func (c *column) pooledSwitchovers(b *bed) {
	b.whole()
	b.startPlainPool()
	pooled := b.startPooledClients(8)
	moves := cmp.Or(*benchRounds, 5)
	var all []time.Duration
	for range moves {
		b.whole()
		primary := b.allWrite()
		endWork, to := b.putToWork(primary), lab.Other(primary)
		b.from = now()
		_, err := b.pausedSwitchover(to, to)
		b.must(err)
		b.awaitPooledWrites(pooled, to)
		all = append(all, outage(pooled.ackedSince(b.from), b.from, now()).Length())
		endWork()
	}
	pooled.end()
	if lost := b.rows(b.allWrite()).lost(pooled.acked()); len(lost) > 0 {
		b.t.Errorf("%d writes that were acknowledged through PgBouncer are lost", len(lost))
	}
	failed := 0
	for _, n := range pooled.refused {
		failed += n
	}
	c.judge("behind PgBouncer, with the script: errors", "0", fmt.Sprintf("%d in %d switchovers", failed, moves), failed == 0)
	c.note("behind PgBouncer, with the script: no write, median", ms(figures.Percentile(all, 50)))
}
