package db_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/trial"
)

var (
	benchRounds = flag.Int("db.rounds", 0, "how often the benchmark plays each part, instead of the part's own number")
	inMemory    = flag.Bool("db.memory", false, "the benchmark keeps data and ledger in memory, not on the disk of /var/tmp")
)

// smallSize and largeSize are the bytes of data that the benchmark compares.
const smallSize, largeSize = 100 * megabyte, 2000 * megabyte

// BenchmarkDatabases measures what users of a database feel, and prints it beside the goals. A missed
// goal fails nothing; a lost row does. docs/performance.md has the method.
func BenchmarkDatabases(b *testing.B) {
	r := &results{goals: figures.Table{Head: []string{"what", "goal", "MariaDB", "MySQL", "PostgreSQL", noDatabase}}}
	for i, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		o.measured, o.size = true, smallSize
		b.Run(o.kind(), func(b *testing.B) { (&column{results: r, parent: b, name: r.goals.Head[2+i], o: o}).measure() })
	}
	b.Run("plain", func(b *testing.B) { b.Run("idle", (&column{results: r, name: noDatabase}).idleWithoutDatabase) })
	b.Run("patroni", r.beside.measurePatroni)
	beside := r.beside.table(&column{results: r, name: "PostgreSQL"})
	if err := figures.Print(r.goals.String()+beside.String()+r.beside.versions, os.Getenv("SOLEVIP_BENCH")); err != nil {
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

	small       map[string]time.Duration // median outages at the small size, by fault
	acked, lost int                      // rows, in the beds that have ended
}

func (c *column) measure() {
	c.small = map[string]time.Duration{}
	c.play(plannedMove, 9, c.switchovers)
	c.play(patchDay, 3, c.patchDays)
	c.play(serverKilled, 5, func(all samples) {
		c.outages("the server is killed", 500*time.Millisecond)(all)
		c.stages("the server is killed", all)
	})
	c.play(serverHangs, 3, c.outages("the server hangs", 5*time.Second))
	c.play(machineCrashes, 3, c.crashes)
	if c.o.postgresql {
		for _, f := range []fault{primaryIsolated, standbyCrashes, linkThenPower} { // for the comparison with Patroni
			c.play(f, 1, func(samples) {})
		}
		c.part("pgbouncer", c.pooledSwitchovers)
	}
	c.part("idle", c.idle) // the last two end the load
	c.part("commits", c.commits)
	c.endBed()
	c.o.third = true
	c.part("three", c.replacements)
	c.endBed()
	c.o.third, c.o.size = false, cmp.Or(*megabytes*megabyte, largeSize)
	c.playLarge(plannedMove, "planned switchover")
	c.playLarge(serverKilled, "the server is killed")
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
		c.small[f.name] = all.median(noWrite)
		if c.o.postgresql {
			c.beside.add(b.by, f, all)
		}
	})
}

// playLarge measures a fault at the large size, and compares it with the small one if that was played.
func (c *column) playLarge(f fault, row string) {
	row = fmt.Sprintf("%d MB, %s", c.o.size/megabyte, row)
	c.part("large-"+f.name, func(b *bed) {
		all := b.measure(f, 5)
		c.note(row+": no write, median", ms(all.median(noWrite)))
		c.note(row+": no write, longest", ms(slices.Max(all[noWrite])))
		if small, played := c.small[f.name]; played {
			ratio := all.median(noWrite).Seconds() / small.Seconds()
			c.judge(row+": ratio to the small size", "≤ 2", figures.Number(ratio), ratio <= 2)
		}
		c.stages(row, all)
	})
}

// part runs a sub-benchmark.
func (c *column) part(name string, measure func(*bed)) {
	c.parent.Run(name, func(b *testing.B) {
		for b.Loop() {
			if c.trial == nil {
				c.trial = trial.New(c.parent, c.name, *stories)
				c.trial.Run(c.beginBed)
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

// beginBed also notes the server's version.
func (c *column) beginBed() {
	c.bed = newBed(c.trial, builtIn{}, c.o)
	version, err := c.bed.do(members[0], "SELECT version()")
	c.bed.must(err)
	c.note("version", versionNumber.FindString(version))
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+`)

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
	c.below("planned switchover: no write, longest", "< 1 s", slices.Max(all[noWrite]), time.Second)
	c.stages("planned switchover", all)
	c.below("planned switchover: slowest client, median", medianGoal, all.median(slowestClient), median)
	c.below("planned switchover: slowest client, longest", "< 1 s", slices.Max(all[slowestClient]), time.Second)
	c.below("without a standby after it: median", aloneGoal, all.median(noStandby), alone)
	c.below("without a standby after it: longest", aloneGoal, figures.Percentile(all[noStandby], 100), alone)
}

// stages notes what the outage of a move is made of. These medians need not add up.
func (c *column) stages(row string, all samples) {
	c.note(row+": until the promotion; the promotion; until the first write",
		ms(all.median(untilPromotion))+"; "+ms(all.median(promotion))+"; "+ms(all.median(afterPromotion)))
}

func (c *column) patchDays(all samples) {
	c.below("a patch day: total pause, median", "< 500 ms", all.median(noWrite), 500*time.Millisecond)
	c.note("a patch day: total pause, longest", ms(slices.Max(all[noWrite])))
	c.note("a patch day: its longest pause, median", ms(all.median(longestPause)))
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

// replacements notes the longest of three pauses in which a third member replaces the standby.
func (c *column) replacements(b *bed) {
	longest := func(inflict, undo func(standby string)) time.Duration {
		var standby, spare string
		return slices.Max(b.measure(fault{
			name: "replacement", spread: time.Second,
			before: func(b *bed, _ string) { _, standby, spare = b.roles() },
			inflict: func(b *bed, primary, _ string) {
				inflict(standby)
				time.Sleep(2 * time.Second)
				b.await(spare+" may take over", func() bool { return mayTakeOver(b.databaseStatus(primary), spare) })
			},
			after: func(*bed, string) { undo(standby) },
		}, 3)[noWrite])
	}
	planned := longest(func(node string) { b.mustAsk("arb", "node", "standby", node, "--reason", "patches", "--yes") },
		func(node string) { b.mustAsk("arb", "node", "online", node) })
	c.below("three members, the standby is taken out of service: no write, longest", "< 200 ms", planned, 200*time.Millisecond)
	killed := serverKilled
	killed.before, killed.explain = func(b *bed, _ string) { b.roles() }, nil
	c.note("three members, the primary's server is killed: no write, median", ms(b.measure(killed, 5).median(noWrite)))
	crash := longest(func(node string) { b.must(b.PowerOff(node)) }, func(string) {})
	c.below("three members, the standby's machine crashes: no write, longest", "< 1.5 s", crash, 1500*time.Millisecond)
}
