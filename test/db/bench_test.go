//go:build linux

package db_test

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/solevip/solevip/test/figures"
	"github.com/solevip/solevip/test/trial"
)

var (
	benchRounds = flag.Int("db.rounds", 0, "how often the benchmark plays each part, instead of the part's own number")
	inMemory    = flag.Bool("db.memory", false, "the benchmark keeps data and ledger in memory, not on the disk of /var/tmp")
)

// BenchmarkDatabases measures what users of a database feel, and prints it beside the goals. A missed
// goal fails nothing; a lost row does. docs/performance.md has the method.
func BenchmarkDatabases(b *testing.B) {
	r := &results{goals: figures.Table{Head: []string{"as the client sees it", "goal", "MariaDB", "MySQL", "PostgreSQL"}}}
	for i, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		o.measured = true
		b.Run(o.kind(), func(b *testing.B) {
			c := &column{results: r, parent: b, name: r.goals.Head[2+i], o: o}
			c.measure()
		})
	}
	if err := figures.Print(r.goals.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// results are what the benchmark prints.
type results struct {
	goals figures.Table
}

// column measures one kind of server under solevip. Its parts share a bed, until one of them fails.
type column struct {
	*results
	parent *testing.B
	name   string
	o      options
	trial  *trial.Trial // of the bed; nil without one
	bed    *bed

	acked, lost int // rows, in the beds that have ended
}

func (c *column) measure() {
	c.part("switchover", c.switchovers)
	c.part("killed", c.kills)
	c.part("hangs", c.hangs)
	c.part("crash", c.crashes)
	c.endBed()
	if c.acked > 0 {
		c.judge("acknowledged rows that were lost", "0", fmt.Sprintf("%d of %d", c.lost, c.acked), c.lost == 0)
	}
}

// part runs a sub-benchmark.
func (c *column) part(name string, measure func(*bed)) {
	c.parent.Run(name, func(b *testing.B) {
		for b.Loop() {
			if c.trial == nil {
				c.trial = trial.New(c.parent, c.name, *stories)
				c.trial.Run(func() { c.bed = newBed(c.trial, builtIn{}, c.o) })
			}
			if c.bed != nil && c.trial.Run(func() { measure(c.bed) }) {
				continue
			}
			if c.trial.Failed() {
				c.note(name, "**failed**")
			}
			c.endBed()
		}
	})
}

// endBed counts the rows of the bed, and removes it.
func (c *column) endBed() {
	if c.bed != nil {
		c.acked, c.lost = c.acked+c.bed.checked.acked, c.lost+c.bed.checked.lost
	}
	if c.trial != nil {
		c.trial.End()
	}
	c.trial, c.bed = nil, nil
}

func (c *column) note(row, figure string) { c.goals.Set(row, c.name, figure) }

func (c *column) judge(row, goal, figure string, met bool) {
	c.goals.Set(row, "goal", goal)
	c.note(row, figures.Judged(figure, met))
}

// below notes a time whose goal is to be shorter than a limit.
func (c *column) below(row, goal string, took, limit time.Duration) {
	c.judge(row, goal, ms(took), took < limit)
}

func (c *column) switchovers(b *bed) {
	all := b.measure(plannedMove, 100)
	median, alone := 100*time.Millisecond, time.Nanosecond
	if c.o.postgresql {
		median, alone = 300*time.Millisecond, time.Second
	}
	const medianGoal, aloneGoal = "< 100 ms; PostgreSQL < 300 ms", "never; PostgreSQL < 1 s"
	c.note("planned switchover: moves", fmt.Sprint(len(all[noWrite])))
	c.below("planned switchover: no write, median", medianGoal, all.median(noWrite), median)
	c.below("planned switchover: no write, p99", "< 1 s", figures.Percentile(all[noWrite], 99), time.Second)
	c.below("planned switchover: slowest client, median", medianGoal, all.median(slowestClient), median)
	c.below("planned switchover: slowest client, p99", "< 1 s", figures.Percentile(all[slowestClient], 99), time.Second)
	c.below("without a partner after it: median", aloneGoal, all.median(noPartner), alone)
	c.below("without a partner after it: longest", aloneGoal, figures.Percentile(all[noPartner], 100), alone)
}

// outages notes the medians of a fault.
func (c *column) outages(row, goal string, all samples, limit time.Duration) {
	c.below(row+": no write", goal, all.median(noWrite), limit)
	c.note(row+": slowest client", ms(all.median(slowestClient)))
}

func (c *column) kills(b *bed) {
	c.outages("the server is killed", "< 500 ms", b.measure(serverKilled, 3), 500*time.Millisecond)
}

func (c *column) hangs(b *bed) {
	c.outages("the server hangs", "< 5 s", b.measure(serverHangs, 3), 5*time.Second)
}

func (c *column) crashes(b *bed) {
	const row = "the machine crashes: "
	all := b.measure(machineCrashes, 3)
	for _, s := range []span{noWrite, slowestClient, leaseWait, fenceTime} {
		c.note(row+string(s), ms(all.median(s)))
	}
	c.below(row+string(afterFence), "< 300 ms", all.median(afterFence), 300*time.Millisecond)
}
