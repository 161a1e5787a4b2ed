package db_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
)

const (
	copiedSize = 5000 * megabyte
	// copyGoal is the most that a command should take, as a multiple of the bare tool's time.
	copyGoal = 1.2
	// bareCopy is the directory that the bare tool writes on the second member.
	bareCopy = "bare"
)

// BenchmarkCopies times db init and db rebuild beside the database's own backup tool, and the
// commands that show a database.
func BenchmarkCopies(b *testing.B) {
	table := figures.Table{Head: []string{"what", "MariaDB", "MySQL", "PostgreSQL"}}
	size := cmp.Or(*megabytes*megabyte, copiedSize)
	for i, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		o.measured = true
		newCopyBed := func(t *testing.B, size int64, data string) copyBed {
			o.size = size
			note := func(row, figure string) { table.Set(data+": "+row, table.Head[1+i], figure) }
			return copyBed{newMachines(t, withoutBackgroundPass{}, o), note}
		}
		b.Run(o.kind()+"/rows", func(t *testing.B) {
			for t.Loop() {
				c := newCopyBed(t, size, fmt.Sprintf("%d MB", size/megabyte))
				c.fillForWorkload(members[0])
				c.measure()
			}
		})
		b.Run(o.kind()+"/tables", func(t *testing.B) {
			for t.Loop() {
				c := newCopyBed(t, largeSize, fmt.Sprintf("%d tables", *benchTables)) // the size sets the patience
				c.fillWithTables(members[0], *benchTables)
				c.measure()
				c.hasTables(members[1], *benchTables)
			}
		})
	}
	if err := figures.Print(table.String(), os.Getenv("SOLEVIP_BENCH")); err != nil {
		b.Error(err)
	}
}

// copyBed has data on its first member, and no clients.
type copyBed struct {
	*bed
	note func(row, figure string)
}

// measure has solevip and the bare tool take turns.
func (c copyBed) measure() {
	primary, standby := members[0], members[1]
	c.must(c.startServers())
	c.must(c.gathered(primary))
	c.note("db init on the first member", seconds(c.timeQuietly(func() { c.must(c.initFirst()) })))
	timeCommand := func(args ...string) float64 {
		defer func() { c.must(c.by.paired(c.bed)) }()
		return c.timeQuietly(func() { c.must(c.command(standby, args...)) })
	}
	initTime := timeCommand("db", "init", group, "--yes")
	var rebuilds, bare []float64
	for range cmp.Or(*benchRounds, 3) {
		bare = append(bare, c.timeBareTool(primary, standby))
		rebuilds = append(rebuilds, timeCommand("db", "rebuild", group))
		c.removeOldData(standby)
	}
	c.t.Logf("db init %.1f s, db rebuild %.1f s, the bare tool %.1f s", initTime, rebuilds, bare)
	theirs := figures.Percentile(bare, 50)
	c.note("the bare tool", seconds(theirs))
	compare := func(row string, ours float64) {
		c.note(row, seconds(ours))
		c.note(fmt.Sprintf("%s ÷ the bare tool; goal ≤ %v", row, copyGoal),
			figures.Judged(figures.Number(ours/theirs), ours/theirs <= copyGoal))
	}
	compare("db init on the second member", initTime)
	compare("db rebuild", figures.Percentile(rebuilds, 50))
	c.timeDisplay(primary, "db status", "db", "status")
	c.timeDisplay(primary, "status", "status")
}

func seconds(s float64) string { return figures.Number(s) + " s" }

// timeQuietly first has the disk finish the writes of earlier work.
func (c copyBed) timeQuietly(work func()) (seconds float64) {
	dir, err := os.Open(c.Dir)
	c.must(err)
	c.must(errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close()))
	began := time.Now()
	work()
	return time.Since(began).Seconds()
}

// timeDisplay notes the median time of a command, whose exit code may report a warning.
func (c copyBed) timeDisplay(node, row string, args ...string) {
	elapsed, _, err := c.TimeWork(node, 9, func() {
		if out, err := c.Ask(c.t.Context(), node, "", args...); out == "" {
			c.t.Fatalf("%s printed nothing: %v", row, err)
		}
	})
	c.must(err)
	c.note(row, ms(elapsed))
}

// removeOldData makes room for the next round.
func (c copyBed) removeOldData(node string) {
	kept, err := filepath.Glob(c.file(node, "data-extra-*"))
	c.must(err)
	for _, old := range kept {
		c.must(os.RemoveAll(old))
	}
}

// timeBareTool makes a copy of the primary on the standby's disk, with which a server could start.
func (c copyBed) timeBareTool(primary, standby string) float64 {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.patience())
	defer cancel()
	defer func() { c.must(os.RemoveAll(c.file(standby, bareCopy))) }()
	source, _ := lab.NodeNamed(primary)
	switch e := c.engine.(type) {
	case postgreSQL:
		return c.timeQuietly(func() {
			c.must(c.runTool(ctx, standby, e.programs()+"/pg_basebackup", "--host="+source.Addr.String(),
				"--username=reader", "--checkpoint=fast", "--pgdata="+private+"/"+bareCopy))
		})
	case mySQL:
		c.mustDo(primary, "GRANT BACKUP_ADMIN ON *.* TO reader")
		c.mustDo(standby, fmt.Sprintf("SET GLOBAL clone_valid_donor_list = '%s:%s'", source.Addr, e.port()))
		return c.timeQuietly(func() {
			const clone = "CLONE INSTANCE FROM reader@'%s':%s IDENTIFIED BY '' DATA DIRECTORY = '%s/%s'"
			c.mustDo(standby, fmt.Sprintf(clone, source.Addr, e.port(), private, bareCopy))
		})
	}
	return c.timeQuietly(func() { c.runMariaDBBackup(ctx, primary, c.file(standby, bareCopy)) })
}

// runMariaDBBackup streams through a pipe, because the tool has no way of its own to another machine.
func (c copyBed) runMariaDBBackup(ctx context.Context, primary, dir string) {
	const script = `set -eo pipefail
ulimit -n hard
mkdir "$0"
mariadb-backup --no-defaults --backup --stream=mbstream --user=root --socket=/srv/mysqld.sock --target-dir=/srv "$@" |
	mbstream -x -C "$0"
mariadb-backup --no-defaults --prepare --target-dir="$0"`
	command := []string{"bash", "-c", script, dir}
	var limit syscall.Rlimit
	c.must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	if tables, _ := filepath.Glob(c.file(primary, "data", "*", "*.ibd")); uint64(len(tables))+256 > limit.Max {
		command = append(command, "--close-files")
	}
	c.must(c.runTool(ctx, primary, command...))
}
