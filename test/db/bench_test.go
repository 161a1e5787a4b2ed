//go:build linux

package db_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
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
	r := &results{goals: figures.Table{Head: []string{"what", "goal", "MariaDB", "MySQL", "PostgreSQL", noDatabase}}}
	for i, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		o.measured, o.size = true, cmp.Or(*megabytes, 100)*megabyte
		b.Run(o.kind(), func(b *testing.B) { (&column{results: r, parent: b, name: r.goals.Head[2+i], o: o}).measure() })
	}
	b.Run("plain", func(b *testing.B) { b.Run("idle", (&column{results: r, name: noDatabase}).idleWithoutDatabase) })
	b.Run("patroni", r.beside.measurePatroni)
	beside := r.beside.table(&column{results: r, name: "PostgreSQL"})
	if err := figures.Print(r.goals.String()+beside.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// noDatabase is the column of a plain group.
const noDatabase = "no database"

const lostRow = "acknowledged rows that were lost"

// results are what the benchmark prints.
type results struct {
	goals  figures.Table
	beside comparison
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
	c.play(plannedMove, 100, c.switchovers)
	c.play(serverKilled, 3, c.outages("the server is killed", 500*time.Millisecond))
	c.play(dirtyServerKilled, 3, c.outages("the server is killed with 2,000 pages just changed", 500*time.Millisecond))
	c.play(serverHangs, 3, c.outages("the server hangs", 5*time.Second))
	c.play(machineCrashes, 3, c.crashes)
	if c.o.postgresql { // only for the comparison with Patroni
		for _, f := range []fault{writerIsolated, partnerCrashes, linkThenPower} {
			c.play(f, 1, func(samples) {})
		}
	}
	c.part("idle", c.idle) // the last two end the load
	c.part("commits", c.commits)
	c.endBed()
	c.o.third = true
	c.part("three", c.replacements)
	c.endBed()
	if c.acked > 0 {
		c.judge(lostRow, "0", fmt.Sprintf("%d of %d", c.lost, c.acked), c.lost == 0)
	}
}

// play measures a fault in a sub-benchmark.
func (c *column) play(f fault, rounds int, note func(samples)) {
	c.part(f.name, func(b *bed) {
		all := b.measure(f, rounds)
		note(all)
		if c.o.postgresql {
			c.beside.add(b.by, f, all)
		}
	})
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
		if c.o.postgresql {
			c.beside.count(c.bed)
		}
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

func (c *column) switchovers(all samples) {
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
	c.below("without a standby after it: median", aloneGoal, all.median(noPartner), alone)
	c.below("without a standby after it: longest", aloneGoal, figures.Percentile(all[noPartner], 100), alone)
}

// outages notes the medians of a fault.
func (c *column) outages(row string, limit time.Duration) func(samples) {
	return func(all samples) {
		c.below(row+": no write", "< "+ms(limit), all.median(noWrite), limit)
		c.note(row+": slowest client", ms(all.median(slowestClient)))
	}
}

func (c *column) crashes(all samples) {
	const row = "the machine crashes: "
	for _, s := range []span{noWrite, slowestClient, leaseWait, fenceTime} {
		c.note(row+string(s), ms(all.median(s)))
	}
	c.below(row+string(afterFence), "< 300 ms", all.median(afterFence), 300*time.Millisecond)
}

// replacements notes the longest of five pauses in which a third member replaces the standby.
func (c *column) replacements(b *bed) {
	longest := func(inflict, undo func(standby string)) time.Duration {
		var standby, spare string
		return slices.Max(b.measure(fault{
			name: "replacement", spread: time.Second,
			before: func(b *bed, _ string) { _, standby, spare = b.roles() },
			inflict: func(b *bed, primary, _ string) {
				inflict(standby)
				time.Sleep(2 * time.Second)
				b.await(spare+" may take over", func() bool { return mayTakeOver(b.standing(primary), spare) })
			},
			after: func(*bed, string) { undo(standby) },
		}, 5)[noWrite])
	}
	planned := longest(func(node string) { b.mustAsk("arb", "node", "standby", node, "--reason", "patches", "--yes") },
		func(node string) { b.mustAsk("arb", "node", "online", node) })
	c.below("three members, the standby is taken out of service: no write, longest", "< 200 ms", planned, 200*time.Millisecond)
	crash := longest(func(node string) { b.must(b.PowerOff(node)) }, func(string) {})
	c.below("three members, the standby's machine crashes: no write, longest", "< 1.5 s", crash, 1500*time.Millisecond)
}
