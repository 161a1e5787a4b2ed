package verify

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/internal/host/sleep"
)

// story runs in virtual time, with a pair that has tables of so many rows.
func story(t *testing.T, name string, tables map[string]int, play func(*testing.T, *pair)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { play(t, newPair(tables)) }) })
}

func (p *pair) compare(t *testing.T, o Options) Result {
	t.Helper()
	r, err := Compare(t.Context(), p.primary, p.replica, o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// write commits about every interval until the test ends.
func (p *pair) write(t *testing.T, seed uint64, interval time.Duration, commit func(n int, r *rand.Rand)) {
	var writer sync.WaitGroup
	t.Cleanup(writer.Wait)
	writer.Go(func() {
		r := rand.New(rand.NewPCG(seed, 0))
		for n := 0; sleep.For(t.Context(), interval); n++ {
			commit(n, r)
		}
	})
}

func want[T any](t *testing.T, got, wanted T) {
	t.Helper()
	if diff := cmp.Diff(wanted, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func rowsDiffer(table string, keys ...string) Difference {
	d := Difference{Name: nameOf(table), How: RowsDiffer}
	for i := 0; i < len(keys); i += 2 {
		d.Ranges = append(d.Ranges, Range{"id", keys[i], keys[i+1]})
	}
	return d
}

func TestEqualDataAreReadOnce(t *testing.T) {
	tables := map[string]int{"large": 100_000, "small": 10, "empty": 0, "keyless": 50_000}
	story(t, "idle", tables, func(t *testing.T, p *pair) {
		var last Progress
		r := p.compare(t, Options{Workers: 3, Progress: func(now Progress) {
			if now.Percent() < last.Percent() {
				t.Errorf("progress went from %+v to %+v", last, now)
			}
			last = now
		}})
		want(t, r, Result{Objects: 4, Tables: 4, Rows: 150_010})
		want(t, []int{p.primary.rowsRead, p.replica.rowsRead, last.Percent()}, []int{150_010, 150_010, 100})
	})
}

func TestDifferencesAreFoundUnderLoad(t *testing.T) {
	tables := map[string]int{"large": 40_000, "keyless": 6000, "hot": 3, "gone": 1, "altered": 1}
	for seed, lag := range []time.Duration{0, 3 * time.Millisecond, 1500 * time.Millisecond} {
		story(t, fmt.Sprint("lag ", lag), tables, func(t *testing.T, p *pair) {
			p.lag = lag
			p.replica.tables["large"].rows[7] = "damaged"
			delete(p.replica.tables["large"].rows, 20_000)
			p.replica.tables["large"].rows[40_001] = "surplus"
			p.primary.tables["keyless"].rows[99] = "unlogged"
			p.replica.tables["altered"].definition++
			p.replica.tables["own"] = p.replica.tables["gone"]
			delete(p.replica.tables, "gone")
			p.write(t, uint64(seed), 7*time.Millisecond, func(n int, r *rand.Rand) {
				p.commit("large", 100+r.IntN(19_000), fmt.Sprint(n))
				p.commit("keyless", 100+r.IntN(5000), fmt.Sprint(n))
				p.commit("hot", 1, fmt.Sprint(n))
			})
			r := p.compare(t, Options{Workers: 2})
			want(t, r.Differences, []Difference{
				{Name: nameOf("altered"), How: DefinitionDiffers}, {Name: nameOf("gone"), How: Missing},
				rowsDiffer("keyless"), rowsDiffer("large", "7", "7", "20000", "20000", "40001", "40001"),
				{Name: nameOf("own"), How: Extra},
			})
			want(t, r.Skipped, nil)
		})
	}
}

// A rule that takes three readings in a row fails this test.
func TestRowsThatFlipAreNoDifference(t *testing.T) {
	for _, period := range []time.Duration{700 * time.Microsecond, 11 * time.Millisecond, 100 * time.Millisecond} {
		story(t, period.String(), map[string]int{"flags": 200}, func(t *testing.T, p *pair) {
			p.lag = period // so the replica is always one flip behind
			p.write(t, 1, period, func(n int, r *rand.Rand) {
				p.commit("flags", 1, fmt.Sprint(n%2))
				for key := 2; key <= 200; key++ {
					p.commit("flags", key, fmt.Sprint(r.IntN(2)))
				}
			})
			for range 15 {
				time.Sleep(3 * period)
				want(t, p.compare(t, Options{}), Result{Objects: 1, Tables: 1, Rows: 200})
			}
		})
	}
}

func TestACommitThatWaitsIsNoDifference(t *testing.T) {
	story(t, "for long", map[string]int{"t": 5}, func(t *testing.T, p *pair) {
		p.stalledAt = time.Now()
		p.commit("t", 1, "only the replica shows this")
		r, err := Compare(t.Context(), p.primary, p.replica, Options{})
		if !errors.Is(err, errNoHeartbeat) || len(r.Differences) > 0 {
			t.Errorf("%+v, %v", r, err)
		}
	})
	story(t, "for some seconds", map[string]int{"t": 5}, func(t *testing.T, p *pair) {
		p.stalledAt = time.Now()
		p.commit("t", 1, "only the replica shows this")
		time.AfterFunc(9*time.Second, func() {
			defer p.primary.enter()()
			p.stalledAt = time.Time{}
		})
		want(t, p.compare(t, Options{}), Result{Objects: 1, Tables: 1, Rows: 5})
	})
}

func TestATableThatDiffersEverywhere(t *testing.T) {
	for _, table := range []string{"t", "keyless"} {
		story(t, table, map[string]int{table: 60_000}, func(t *testing.T, p *pair) {
			for key := range p.replica.tables[table].rows {
				p.replica.tables[table].rows[key] = "other"
			}
			got, wanted := p.compare(t, Options{}).Differences, rowsDiffer(table)
			if table == "t" { // its small ranges are joined, and the comparison ends early
				wanted = rowsDiffer(table, "1", got[0].Ranges[0].Last)
				last, _ := strconv.Atoi(wanted.Ranges[0].Last)
				wanted.More = last > maxLeaves && last <= maxLeaves*leafRows
			}
			want(t, got, []Difference{wanted})
			if most := p.primary.mostBuckets; most > leavesAtOnce*leafRows {
				t.Errorf("an answer had %d buckets", most)
			}
		})
	}
}

func TestALockedTableIsNeverCalledEqual(t *testing.T) {
	story(t, "it stays locked", map[string]int{"t": 5}, func(t *testing.T, p *pair) {
		p.primary.tables["t"].locked = true
		want(t, p.compare(t, Options{}).Skipped, []Skipped{{nameOf("t"), Locked}})
	})
	story(t, "it is tried again", map[string]int{"t": 5}, func(t *testing.T, p *pair) {
		p.primary.tables["t"].locked, p.replica.tables["t"].rows[2] = true, "damaged"
		time.AfterFunc(lockPause/2, func() {
			defer p.primary.enter()()
			p.primary.tables["t"].locked = false
		})
		want(t, p.compare(t, Options{}).Differences, []Difference{rowsDiffer("t", "2", "2")})
	})
}

func TestTwoSeriesPrintDefinitionsDifferently(t *testing.T) {
	story(t, "upgrade", map[string]int{"t": 5}, func(t *testing.T, p *pair) {
		p.replica.series, p.replica.tables["t"].definition = "11.8", 7
		want(t, p.compare(t, Options{}), Result{SeriesDiffer: true, Objects: 1, Tables: 1, Rows: 5})
	})
}

func TestTablesAreChosenByPattern(t *testing.T) {
	story(t, "patterns", map[string]int{"order": 1, "order_line": 10, "user": 100}, func(t *testing.T, p *pair) {
		for pattern, rows := range map[string]int64{"shop": 111, "shop.order": 1, "SHOP.order*": 11, "*.user": 100} {
			want(t, p.compare(t, Options{Tables: []string{pattern}}).Rows, rows)
		}
		for _, pattern := range []string{"user", "shop.orde.", "shop.(", "\xff", ""} {
			o := Options{Tables: []string{"shop", pattern}}
			if _, err := Compare(t.Context(), p.primary, p.replica, o); err == nil {
				t.Errorf("%q has matched", pattern)
			}
		}
	})
}

func TestAPacedComparisonKeepsItsLimits(t *testing.T) {
	story(t, "bytes", map[string]int{"t": 40_000}, func(t *testing.T, p *pair) {
		p.compare(t, Options{Pace: Pace{Share: 0.05, BytesPerSecond: 1_000_000}})
		if took := time.Since(p.began); took < 40*time.Second || took > 50*time.Second {
			t.Errorf("40 MB took %v", took)
		}
	})
	story(t, "time", map[string]int{"t": 40_000}, func(t *testing.T, p *pair) {
		var worked time.Duration
		p.compare(t, Options{Pace: Pace{0.05, 1 << 40, func(d time.Duration) { worked += d }}})
		if took := time.Since(p.began); worked == 0 || took < 20*worked {
			t.Errorf("it worked for %v of %v", worked, took)
		}
	})
}

func TestAComparisonIsResumed(t *testing.T) {
	tables, slowly := map[string]int{"a": 5, "b": 40_000, "c": 5}, Pace{Share: 0.05, BytesPerSecond: 1_000_000}
	story(t, "within a table", tables, func(t *testing.T, p *pair) {
		var at Cursor
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		o := Options{Pace: slowly, Checkpoint: func(c Cursor) { at = c }}
		if _, err := Compare(ctx, p.primary, p.replica, o); err == nil {
			t.Fatal("it was not interrupted")
		}
		p.replica.tables["b"].rows[20_000] = "damaged"
		r := p.compare(t, Options{Resume: at})
		want(t, r.Differences, []Difference{rowsDiffer("b", "20000", "20000")})
		if r.Rows > 25_000 {
			t.Errorf("%d rows were read after %+v", r.Rows, at)
		}
	})
	story(t, "never past a difference", tables, func(t *testing.T, p *pair) {
		var at Cursor
		p.replica.tables["a"].rows[1] = "damaged"
		p.compare(t, Options{Pace: slowly, Checkpoint: func(c Cursor) { at = c }})
		want(t, p.compare(t, Options{Resume: at}).Differences, []Difference{rowsDiffer("a", "1", "1")})
	})
}

func TestRecentlyChangedTablesComeFirst(t *testing.T) {
	c := Catalog{Objects: []Object{
		{Name: nameOf("cold"), Bytes: 1}, {Name: nameOf("large"), Bytes: 9, Times: Times{Written: 100}},
		{Name: nameOf("small"), Bytes: 2, Times: Times{Written: 101}},
		{Name: nameOf("new"), Bytes: 99, Times: Times{Defined: 100}},
	}}
	items, _ := planItems(c, c, Options{ChangedSince: 100})
	var order []string
	for _, it := range items {
		order = append(order, it.Name.Name)
	}
	want(t, order, []string{"new", "small", "large", "cold"})
}
