package db_test

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
)

var benchTables = flag.Int("db.tables", 20_000, "how many small tables the benchmarks compare and copy")

const (
	// pt-table-checksum is stopped after so many times db verify's time, but no earlier than this. The ratio
	// is then a lower bound.
	checksumFactor, checksumTime = 10, time.Minute

	backgroundOn, backgroundOff = "verify_in_background: true", "verify_in_background: false"

	verifyColumn, checksumColumn, ratioColumn = "db verify", "pt-table-checksum", "ratio; goal ≥ 2"
	primaryColumn, standbyColumn              = "memory of the primary's daemon", "of the standby's"
)

// BenchmarkVerify times db verify beside pt-table-checksum, and measures the background pass's cost.
// It uses MariaDB, because Debian 12's pt-table-checksum doesn't know the statements of MySQL 8.4.
func BenchmarkVerify(b *testing.B) {
	need.Programs(b, "pt-table-checksum")
	times := figures.Table{Head: []string{
		"data", verifyColumn, checksumColumn, ratioColumn, primaryColumn, standbyColumn,
	}}
	commits := figures.Table{Head: []string{"commits a second", "MariaDB"}}
	b.Run("rows", func(t *testing.B) {
		for t.Loop() {
			size := cmp.Or(*megabytes*megabyte, largeSize)
			v := newVerifyBed(t, options{measured: true, size: size}, func(b *bed) {
				b.fillForWorkload(members[0])
				b.fillQuickly(narrowTable("small", 10_000), narrowTable("narrow", 1_000_000))
			})
			// Both programs choose their chunks by the statistics.
			v.mustDo(v.primary, "ANALYZE TABLE small.t, narrow.t, sbtest.sbtest1")
			v.race(&times, "10,000 rows of 200 bytes", "small", 3, false)
			v.race(&times, "1,000,000 rows of 200 bytes", "narrow", 3, false)
			v.race(&times, fmt.Sprintf("%d MB in rows of 1,600 bytes", size/megabyte), "sbtest", 3, true)
			v.measureBackgroundPass(&commits)
		}
	})
	b.Run("tables", func(t *testing.B) {
		for t.Loop() {
			// The tables lie in memory, which spares pt-table-checksum its syncs.
			v := newVerifyBed(t, options{}, func(b *bed) {
				b.size = largeSize // for the patience
				b.fillWithTables(members[0], *benchTables)
			})
			v.race(&times, fmt.Sprintf("%d tables of 10 rows", *benchTables), "many", 1, true)
		}
	})
	if err := figures.Print(times.String()+commits.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// narrowTable has the rows of sysbench.
func narrowTable(schema string, rows int) []string {
	return []string{"CREATE SCHEMA " + schema, "USE " + schema,
		"CREATE TABLE t (id int PRIMARY KEY, k int NOT NULL, c char(120) NOT NULL, pad char(60) NOT NULL)",
		fmt.Sprint("INSERT INTO t SELECT seq, crc32(seq) % 1000000, left(repeat(md5(seq), 4), 119), ",
			"left(repeat(md5(-seq), 2), 59) FROM seq_1_to_", rows)}
}

// fillQuickly gives the first server data before db init, without a log.
func (b *bed) fillQuickly(statements ...[]string) {
	options := []string{"--skip-log-bin", "--skip-log-slave-updates", "--innodb-doublewrite=0",
		"--innodb-flush-log-at-trx-commit=0"}
	b.runAlone(members[0], options, slices.Concat(statements...))
}

// withoutBackgroundPass keeps the daemon's own comparisons out of the measurements.
type withoutBackgroundPass struct{ builtIn }

func (withoutBackgroundPass) options(lo *lab.Options, e engine, o options) {
	addDatabase(lo, e, o, backgroundOff)
}

// verifyBed is a pair without clients.
type verifyBed struct {
	*bed
	primary, standby string
}

func newVerifyBed(t testing.TB, o options, fill func(*bed)) verifyBed {
	b := newMachines(t, withoutBackgroundPass{}, o)
	fill(b)
	b.must(b.by.pair(b))
	b.must(b.by.paired(b))
	primary := b.primaryNode()
	b.mustDo(primary, "CREATE USER checksum", "GRANT ALL ON *.* TO checksum")
	b.awaitApplied(primary)
	return verifyBed{b, primary, lab.Other(primary)}
}

// race has the two programs compare a schema in turns. A first run fills the caches for both.
func (v verifyBed) race(table *figures.Table, row, schema string, rounds int, hasGoal bool) {
	first, peaks := v.timeVerify(schema)
	var ours, theirs []float64
	bound := ""
	for range rounds {
		took, ended := v.timeChecksum(schema, max(checksumFactor*first, checksumTime))
		if theirs = append(theirs, took.Seconds()); !ended {
			bound = "> "
		}
		took, _ = v.timeVerify(schema)
		ours = append(ours, took.Seconds())
	}
	v.t.Logf("%s: db verify %.2f s, pt-table-checksum %.2f s", row, ours, theirs)
	our, their := figures.Percentile(ours, 50), figures.Percentile(theirs, 50)
	ratio := bound + figures.Number(their/our)
	if hasGoal {
		ratio = figures.Judged(ratio, their/our >= 2)
	}
	table.Set(row, verifyColumn, figures.Number(our)+" s")
	table.Set(row, checksumColumn, bound+figures.Number(their)+" s")
	table.Set(row, ratioColumn, ratio)
	table.Set(row, primaryColumn, fmt.Sprintf("%d MB", peaks[v.primary]/megabyte))
	table.Set(row, standbyColumn, fmt.Sprintf("%d MB", peaks[v.standby]/megabyte))
}

// timeVerify also returns the most memory that each daemon had meanwhile.
func (v verifyBed) timeVerify(schema string) (took time.Duration, peaks map[string]int64) {
	peaks = map[string]int64{}
	ended, began := make(chan error, 1), time.Now()
	go func() {
		_, err := v.ask(v.primary, "db", "verify", group, "--table", schema) // it fails unless all is equal
		took = time.Since(began)
		ended <- err
	}()
	for {
		for _, node := range v.servers {
			resident, err := v.DaemonMemory(node)
			v.must(err)
			peaks[node] = max(peaks[node], resident)
		}
		select {
		case err := <-ended:
			v.must(err)
			return took, peaks
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// timeChecksum runs pt-table-checksum on its defaults, but for the check that refuses a replica which
// logs rows. It exits with 0 only if it has found the replica, and has compared every table.
func (v verifyBed) timeChecksum(schema string, limit time.Duration) (took time.Duration, ended bool) {
	ctx, cancel := context.WithTimeout(v.t.Context(), limit)
	defer cancel()
	n, _ := lab.NodeNamed(v.primary)
	began := time.Now()
	err := v.runTool(ctx, v.primary, "pt-table-checksum", "--no-version-check", "--no-check-binlog-format",
		"--databases="+schema, fmt.Sprintf("h=%s,u=checksum", n.Addr))
	took, ended = time.Since(began), !errors.Is(ctx.Err(), context.DeadlineExceeded)
	if ended {
		v.must(err)
	}
	v.awaitApplied(v.primary)
	return took, ended
}

// measureBackgroundPass switches the pass on and off in turns, and counts commits each time.
func (v verifyBed) measureBackgroundPass(table *figures.Table) {
	const each = 3 * time.Second
	var with, without, ratios []float64
	for range cmp.Or(*benchRounds, 7) {
		v.reconfigure(backgroundOff, backgroundOn)
		before := v.rowsScanned()
		v.await("the background pass reads rows", func() bool { return v.rowsScanned() > before+1000 })
		before = v.rowsScanned()
		on := v.pace(len(measuringClients), each)
		if v.rowsScanned() < before+1000 {
			v.t.Log("the background pass has ended during a round, which is left out")
			v.reconfigure(backgroundOn, backgroundOff)
			break
		}
		v.reconfigure(backgroundOn, backgroundOff)
		off := v.pace(len(measuringClients), each)
		with, without, ratios = append(with, on), append(without, off), append(ratios, on/off)
	}
	if len(ratios) == 0 {
		v.t.Fatal("the data are too small for a background pass that lasts")
	}
	table.Set("with the background pass", "MariaDB", figures.Number(figures.Percentile(with, 50)))
	table.Set("without it", "MariaDB", figures.Number(figures.Percentile(without, 50)))
	table.Set("ratio, median", "MariaDB", figures.Number(figures.Percentile(ratios, 50)))
	table.Set("ratio, all rounds", "MariaDB", fmt.Sprintf("%.2f to %.2f", slices.Min(ratios), slices.Max(ratios)))
}

// rowsScanned counts the standby's steps through an index. Its applier makes none for an INSERT.
func (v verifyBed) rowsScanned() int64 {
	n, err := strconv.ParseInt(v.mustDo(v.standby, "SELECT variable_value FROM information_schema.global_status "+
		"WHERE variable_name = 'Handler_read_next'"), 10, 64)
	v.must(err)
	return n
}
