//go:build linux

package db_test

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/figures"
	"github.com/solevip/solevip/test/tier"
	"github.com/solevip/solevip/test/trial"
)

// stagger is between the starts of beds that run side by side. After its start a bed mostly waits.
const stagger = 4 * time.Second

// comparison has PostgreSQL's outages under each manager.
type comparison struct {
	mu      sync.Mutex
	outages map[[2]string][]time.Duration // by the names of manager and fault, in the order of the rounds
	checked map[string]verdict            // sums, by manager
}

func (c *comparison) add(by manager, f fault, all samples) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.outages == nil {
		c.outages = map[[2]string][]time.Duration{}
	}
	c.outages[[2]string{by.String(), f.name}] = all[noWrite]
}

// count adds the rows of a bed that ends.
func (c *comparison) count(b *bed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checked == nil {
		c.checked = map[string]verdict{}
	}
	sum := c.checked[b.by.String()]
	c.checked[b.by.String()] = verdict{acked: sum.acked + b.checked.acked, lost: sum.lost + b.checked.lost}
}

// measurePatroni gives each fault a new bed. The sub-benchmarks only choose them. Outages of a few
// seconds are measured with nothing beside them, because a busy machine would stretch those.
func (c *comparison) measurePatroni(b *testing.B) {
	if err := defaultPatroni.missing(); err != nil {
		fmt.Println("Patroni is left out:", err)
		return
	}
	var alone, together []func()
	for _, part := range []struct { // the longest first
		fault
		rounds int
		short  bool // at the tight timing
	}{{machineCrashes, 2, false}, {plannedMove, 3, true}, {serverKilled, 3, true}, {linkThenPower, 1, false},
		{partnerCrashes, 1, false}, {writerIsolated, 1, false}, {serverHangs, 1, false}} {
		choose := func(list *[]func(), p patroni) func(*testing.B) {
			return func(sub *testing.B) {
				*list = append(*list, func() { c.play(b, p, part.fault, part.rounds) })
				tier.Skip(sub, tier.Elsewhere, "measured afterwards, with the other chosen parts")
			}
		}
		b.Run(part.name, func(sub *testing.B) {
			sub.Run("defaults", choose(&together, defaultPatroni))
			if part.short {
				sub.Run("tight", choose(&alone, tightPatroni))
			} else {
				sub.Run("tight", choose(&together, tightPatroni))
			}
		})
	}
	for _, play := range alone {
		play()
	}
	var done sync.WaitGroup
	for _, play := range together {
		done.Go(play)
		time.Sleep(stagger)
	}
	done.Wait()
}

func (c *comparison) play(parent *testing.B, p patroni, f fault, rounds int) {
	t := trial.New(parent, fmt.Sprintf("%s (%s)", p, f.name), *stories)
	defer t.End()
	t.Run(func() {
		b := newBed(t, p, options{postgresql: true, measured: true})
		defer c.count(b)
		f.spread, f.budget = time.Duration(p.loopWait)*time.Second, 0
		c.add(p, f, b.measure(f, rounds))
	})
}

// compared are the rows of the table. Each has a percentile of some rounds of a fault.
var compared = []struct {
	row string
	fault
	from, to, percent int
}{
	{"planned switchover, median", plannedMove, 0, math.MaxInt, 50},
	{"the first three switchovers, the worst", plannedMove, 0, 3, 100},
	{"the primary's server is killed", serverKilled, 0, math.MaxInt, 50},
	{"the primary's server hangs", serverHangs, 0, math.MaxInt, 50},
	{"the primary's power is cut", machineCrashes, 0, 1, 50},
	{"the old primary returns, and must take over again", machineCrashes, 1, 2, 50},
	{"the primary is cut off, its clients still connected", writerIsolated, 0, math.MaxInt, 50},
	{"the standby's power is cut", partnerCrashes, 0, math.MaxInt, 50},
	{"the link is cut, and 3 s later the primary's power", linkThenPower, 0, math.MaxInt, 50},
}

// table compares the managers, and notes the range of the ratios among the goals.
func (c *comparison) table(goals *column) figures.Table {
	const goal, toDefaults, toTight = 0.25, "ratio to the defaults", "ratio to tight, goal ≤ 0.25"
	t := figures.Table{Head: []string{"PostgreSQL: no write", builtIn{}.String(), defaultPatroni.name, tightPatroni.name, toDefaults, toTight}}
	var ratios []float64
	for _, s := range compared {
		show := func(by manager) float64 {
			all := c.outages[[2]string{by.String(), s.name}]
			if len(all) <= s.from {
				return 0
			}
			took := figures.Percentile(all[s.from:min(s.to, len(all))], s.percent)
			t.Set(s.row, by.String(), ms(took))
			return took.Seconds()
		}
		ours, defaults, tight := show(builtIn{}), show(defaultPatroni), show(tightPatroni)
		if ours > 0 && defaults > 0 {
			t.Set(s.row, toDefaults, figures.Number(ours/defaults))
		}
		if ours > 0 && tight > 0 {
			t.Set(s.row, toTight, figures.Judged(figures.Number(ours/tight), ours/tight <= goal))
			ratios = append(ratios, ours/tight)
		}
	}
	for by, sum := range c.checked {
		t.Set(lostRow, by, fmt.Sprintf("%d of %d", sum.lost, sum.acked))
	}
	if len(ratios) == len(compared) {
		goals.judge("outages beside Patroni's at its tightest", "≤ 0.25 in every scenario",
			fmt.Sprintf("%.2f to %.2f", slices.Min(ratios), slices.Max(ratios)), slices.Max(ratios) <= goal)
	}
	return t
}
