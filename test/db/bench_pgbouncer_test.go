//go:build linux

package db_test

import (
	"cmp"
	"fmt"
	"time"

	"github.com/solevip/solevip/test/figures"
	"github.com/solevip/solevip/test/lab"
)

// pooledSwitchovers counts the errors of PgBouncer's clients, with the shipped script and without it.
func (c *column) pooledSwitchovers(b *bed) {
	b.whole()
	b.startPlainPool()
	play := func(moves int, move func(to string)) (failed int, pause time.Duration) {
		pooled := b.startPooledClients(8)
		var all []time.Duration
		for range moves {
			b.whole()
			primary := b.allWrite()
			endWork, to := b.putToWork(primary), lab.Other(primary)
			b.from = now()
			move(to)
			b.awaitPooledWrites(pooled, to)
			all = append(all, outage(pooled.ackedSince(b.from), b.from, now()).Length())
			endWork()
		}
		pooled.end()
		if lost := b.rows(b.allWrite()).lost(pooled.acked()); len(lost) > 0 {
			b.t.Errorf("%d writes that were acknowledged through PgBouncer are lost", len(lost))
		}
		for _, n := range pooled.refused {
			failed += n
		}
		return failed, figures.Percentile(all, 50)
	}
	moves := cmp.Or(*benchRounds, 5)
	failed, pause := play(moves, func(to string) {
		_, err := b.pausedSwitchover(to, to)
		b.must(err)
	})
	c.judge("behind PgBouncer, with the script: errors", "0", fmt.Sprintf("%d in %d switchovers", failed, moves), failed == 0)
	c.note("behind PgBouncer, with the script: no write, median", ms(pause))
	failed, pause = play(1, b.switchover) // only one, because PgBouncer may then refuse logins for 15 s
	c.note("behind PgBouncer, one switchover without the script: errors", fmt.Sprint(failed))
	c.note("behind PgBouncer, one switchover without the script: no write", ms(pause))
}
