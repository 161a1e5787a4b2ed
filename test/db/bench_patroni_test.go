package db_test

import (
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/trial"
)

// stagger is between the starts of beds that run side by side. After its start a bed mostly waits.
const stagger = 4 * time.Second

// comparison has PostgreSQL's outages under each manager.
type comparison struct {
	mu       sync.Mutex
	outages  map[[2]string][]time.Duration // by the names of manager and fault, in the order of the rounds
	checked  map[string]verdict            // sums, by manager
	versions string                        // a paragraph; "" if Patroni was not measured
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

// series is a fault, and how often it is played.
type series struct {
	fault
	rounds int
}

// patroniBeds lists what each bed plays. The first has the outages of a few seconds, and runs alone,
// because a busy machine would stretch those. The others mostly wait, and run side by side.
var patroniBeds = []struct {
	timing string
	patroni
	plays []series
}{
	{"tight", tightPatroni, []series{{plannedMove, 3}, {serverKilled, 3}, {patchDay, 3}}},
	{"defaults", defaultPatroni, []series{{plannedMove, 1}, {serverKilled, 1}, {linkThenPower, 1}}},
	{"defaults", defaultPatroni, []series{{standbyCrashes, 1}, {primaryIsolated, 1}}},
	{"defaults", defaultPatroni, []series{{machineCrashes, 1}, {serverHangs, 1}}},
	{"tight", tightPatroni, []series{{machineCrashes, 2}, {linkThenPower, 1}}},
	{"tight", tightPatroni, []series{{standbyCrashes, 1}, {serverHangs, 1}, {primaryIsolated, 1}}},
}

// measurePatroni has sub-benchmarks that only choose what is played.
func (c *comparison) measurePatroni(b *testing.B) {
	if err := defaultPatroni.missing(); err != nil {
		fmt.Println("Patroni is left out:", err)
		return
	}
	chosen := make([][]series, len(patroniBeds))
	for i, bed := range patroniBeds {
		for _, s := range bed.plays {
			b.Run(s.name+"-"+bed.timing, func(sub *testing.B) {
				chosen[i] = append(chosen[i], s)
				tier.Skip(sub, tier.Elsewhere, "measured afterwards, with the other chosen parts")
			})
		}
	}
	var done sync.WaitGroup
	for i, plays := range chosen {
		if len(plays) == 0 {
			continue
		}
		done.Go(func() {
			for len(plays) > 0 {
				plays = c.play(b, patroniBeds[i].patroni, plays)
			}
		})
		if i == 0 {
			done.Wait()
		} else {
			time.Sleep(stagger)
		}
	}
	done.Wait()
	if len(slices.Concat(chosen...)) > 0 {
		c.versions = patroniVersions(b)
	}
}

// play uses one bed. After a failure it returns the series that have not begun.
func (c *comparison) play(parent *testing.B, p patroni, plays []series) (left []series) {
	t := trial.New(parent, p.name, *stories)
	defer t.End()
	t.Run(func() {
		b := newBed(t, p, options{postgresql: true, measured: true, size: smallSize})
		defer c.count(b)
		for i, s := range plays {
			left, s.spread = plays[i+1:], time.Duration(p.loopWait)*time.Second
			c.add(p, s.fault, b.measure(s.fault, s.rounds))
		}
	})
	return left
}

// patroniVersions asks the programs themselves.
func patroniVersions(b *testing.B) string {
	var all []string
	for _, program := range []string{patroniRoot + "/usr/bin/patroni", patroniRoot + "/usr/bin/vip-manager", "etcd"} {
		cmd := exec.Command(program, "--version")
		cmd.Env = []string{"PYTHONPATH=" + patroniRoot + "/usr/lib/python3/dist-packages"}
		out, err := cmd.Output()
		if err != nil {
			b.Errorf("the version of %s: %v", program, err)
		}
		all = append(all, filepath.Base(program)+" "+string(versionNumber.Find(out)))
	}
	return "Versions: " + strings.Join(all, ", ") + ".\n\n"
}

// compared are the rows of the table. Each has a percentile of some rounds of a fault.
var compared = []struct {
	row string
	fault
	from, to, percent int
}{
	{"planned switchover, median", plannedMove, 0, math.MaxInt, 50},
	{"the first three switchovers, the worst", plannedMove, 0, 3, 100},
	{"a patch day, total pause", patchDay, 0, math.MaxInt, 50},
	{"the primary's server is killed", serverKilled, 0, math.MaxInt, 50},
	{"the primary's server hangs", serverHangs, 0, math.MaxInt, 50},
	{"the primary's power is cut", machineCrashes, 0, 1, 50},
	{"the old primary returns, and must take over again", machineCrashes, 1, 2, 50},
	{"the primary is cut off, its clients still connected", primaryIsolated, 0, math.MaxInt, 50},
	{"the standby's power is cut", standbyCrashes, 0, math.MaxInt, 50},
	{"the link is cut, and 3 s later the primary's power", linkThenPower, 0, math.MaxInt, 50},
}

// table compares the managers, and notes the range of the ratios among the goals.
func (c *comparison) table(goals *column) figures.Table {
	const goal, toDefaults, toTight = 0.2, "ratio to the defaults", "ratio to tight, goal ≤ 0.2"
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
		switch {
		case ours == 0 || tight == 0:
		case s.name == standbyCrashes.name:
			t.Set(s.row, toTight, figures.Number(ours/tight)+", set by alone_after")
		default:
			t.Set(s.row, toTight, figures.Judged(figures.Number(ours/tight), ours/tight <= goal))
			ratios = append(ratios, ours/tight)
		}
	}
	for by, sum := range c.checked {
		t.Set(lostRow, by, fmt.Sprintf("%d of %d", sum.lost, sum.acked))
	}
	if len(ratios) == len(compared)-1 {
		goals.judge("outages beside Patroni's at its tightest", "≤ 0.2, but for alone_after",
			fmt.Sprintf("%.2f to %.2f", slices.Min(ratios), slices.Max(ratios)), slices.Max(ratios) <= goal)
	}
	return t
}
