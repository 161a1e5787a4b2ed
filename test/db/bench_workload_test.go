package db_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

const (
	// workloadRate is the transactions per second of sysbench and pgbench. It is the same at each
	// size, and leaves two cores some idle time.
	workloadRate = 50
	// changedPages is how many pages are changed just before a round.
	changedPages = 2000
	// accountsPerScale are the rows of pgbench_accounts in one unit of pgbench's scale.
	accountsPerScale = 100_000
)

// bufferMiB is the size of a server's buffers for so many bytes of data.
func bufferMiB(size int64) int64 {
	if size >= largeSize {
		return 1024
	}
	return 256
}

// workload is sysbench or pgbench, with its large table.
type workload struct {
	rows    int64
	fill    func(node string)
	grant   string
	command []string
	// warm reads the table into the buffers, and buffered returns the bytes that they hold.
	warm, buffered string
	// change lacks its list of keys.
	change string
}

func (b *bed) workload() workload {
	if p, is := b.engine.(postgreSQL); is {
		return b.pgbench(p)
	}
	return b.sysbench()
}

func (b *bed) pgbench(p postgreSQL) workload {
	scale, program := b.size/(15*megabyte)+1, p.programs()+"/pgbench"
	return workload{
		rows: scale * accountsPerScale,
		fill: func(node string) {
			b.whileAlone(node, []string{"-c", "wal_level=minimal", "-c", "max_wal_senders=0"}, func() {
				b.must(b.runTool(b.t.Context(), node, program, "--initialize", "--quiet", fmt.Sprint("--scale=", scale), "--host=/srv/run", "--username=postgres", "postgres"))
			})
			// No standby can start with the log of that run.
			b.runAlone(node, nil, []string{"SET search_path = public", "CREATE EXTENSION pg_prewarm", "CREATE EXTENSION pg_buffercache", "SELECT pg_switch_wal()", "CHECKPOINT"})
		},
		grant: "GRANT ALL ON ALL TABLES IN SCHEMA public TO app",
		command: []string{program, "--no-vacuum", "--client=4", fmt.Sprint("--rate=", workloadRate), "--time=3600", "--progress=1",
			"--host=" + lab.VIP.String(), "--username=app", "postgres"},
		warm: fmt.Sprintf("SELECT public.pg_prewarm('public.pgbench_accounts', last_block => least(pg_relation_size('public.pgbench_accounts'), %d) / 8192 - 1)",
			bufferMiB(b.size)<<20),
		buffered: "SELECT count(relfilenode) * 8192 FROM public.pg_buffercache",
		change:   "UPDATE public.pgbench_accounts SET abalance = abalance + 1 WHERE aid IN ",
	}
}

// sysbench gets its table with one more, wide column. Its own narrow rows would take minutes to load.
func (b *bed) sysbench() workload {
	const batch, rowSize = 10_000, 16384 / 9 // nine rows fill a page
	rows := (b.size/rowSize/batch + 1) * batch
	statements := []string{"CREATE SCHEMA sbtest", "USE sbtest", "CREATE TABLE digits (n int)", "INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9)",
		"CREATE TABLE sbtest1 (id int PRIMARY KEY, k int NOT NULL, c char(120) NOT NULL, pad char(60) NOT NULL, about varchar(2000), KEY (k)) CHARSET latin1"}
	for first := int64(1); first <= rows; first += batch {
		statements = append(statements, fmt.Sprintf(`INSERT INTO sbtest1 SELECT id, id, md5(id), id, repeat(md5(id), 44)
			FROM (SELECT %d + a.n + 10*b.n + 100*c.n + 1000*d.n AS id FROM digits a, digits b, digits c, digits d) ids ORDER BY id`, first))
	}
	status := "information_schema"
	if _, is := b.engine.(mySQL); is {
		status = "performance_schema"
	}
	return workload{
		rows: rows,
		fill: func(node string) {
			options := []string{"--skip-log-bin", "--skip-log-slave-updates", "--innodb-doublewrite=0", "--innodb-flush-log-at-trx-commit=0"}
			if _, is := b.engine.(mySQL); is {
				statements = append(append([]string{"ALTER INSTANCE DISABLE INNODB REDO_LOG"}, statements...), "ALTER INSTANCE ENABLE INNODB REDO_LOG")
			}
			b.runAlone(node, options, statements)
		},
		grant: "GRANT SELECT, INSERT, UPDATE, DELETE ON sbtest.* TO app@'%'",
		command: []string{"sysbench", "oltp_read_write", "--threads=4", fmt.Sprint("--rate=", workloadRate), "--time=3600", "--report-interval=1",
			"--rand-type=uniform", fmt.Sprint("--table-size=", rows), "--mysql-host=" + lab.VIP.String(), "--mysql-port=" + b.engine.port(), "--mysql-user=app", "run"},
		warm:     fmt.Sprintf("SELECT count(about) FROM sbtest.sbtest1 WHERE id <= %d", bufferMiB(b.size)<<20/rowSize*95/100),
		buffered: "SELECT CAST(variable_value AS unsigned) FROM " + status + ".global_status WHERE variable_name = 'Innodb_buffer_pool_bytes_data'",
		change:   "UPDATE sbtest.sbtest1 SET k = k + 1 WHERE id IN ",
	}
}

// fillForWorkload gives a new server its data, past the log.
func (b *bed) fillForWorkload(node string) {
	defer b.timed("filled")()
	for _, dir := range b.OwnDirs {
		b.must(os.MkdirAll(b.Own(appHost, dir), 0o755))
	}
	b.workload().fill(node)
	if has := sizeOf(b.file(node, "data")); has < b.size {
		b.t.Fatalf("%s has %d bytes of data, want %d", node, has, b.size)
	}
}

// putToWork makes a primary like one that has long been in use: its buffers are full, pages all over
// the table have changed, and the workload runs until end is called. The standby is left as it is.
func (b *bed) putToWork(primary string) (end func()) {
	w := b.workload()
	ctx, cancel := context.WithCancel(b.t.Context())
	db := b.local(primary) // its session stays, because a PostgreSQL session that has used many buffers ends slowly
	var running sync.WaitGroup
	end = func() { cancel(); running.Wait(); db.Close() }
	b.t.Cleanup(end)
	limited, release := context.WithTimeout(ctx, b.patience())
	defer release()
	run := func(statement string) {
		_, err := db.ExecContext(limited, statement)
		b.must(err)
	}
	b.granted.Do(func() { run(w.grant) })
	commits := make(chan struct{})
	running.Go(func() { b.runWorkload(ctx, w.command, sync.OnceFunc(func() { close(commits) })) })

	run(w.warm)
	var keys []string
	for i := range int64(changedPages) {
		if keys = append(keys, fmt.Sprint(1+i*w.rows/changedPages)); len(keys) == 100 {
			run(w.change + "(" + strings.Join(keys, ", ") + ")")
			keys = nil
		}
	}
	var buffered int64
	b.must(db.QueryRowContext(limited, w.buffered).Scan(&buffered))
	if want := min(b.size, bufferMiB(b.size)<<20) * 9 / 10; buffered < want {
		b.t.Fatalf("the buffers of %s hold %d bytes, want %d", primary, buffered, want)
	}
	select {
	case <-commits:
	case <-limited.Done():
		b.t.Fatalf("%s does not reach half of its rate", w.command[0])
	}
	b.awaitApplied(primary)
	return end
}

// progressLine is what sysbench or pgbench prints each second, with its transactions.
var progressLine = regexp.MustCompile(`(?:tps: |^progress: \S+ s, )(\d+)`)

// runWorkload starts the program again and again, because both end when they lose their connections.
// It calls commits after each second with at least half of the rate.
func (b *bed) runWorkload(ctx context.Context, command []string, commits func()) {
	for ctx.Err() == nil {
		cmd := b.On(ctx, appHost, command...)
		out, err := cmd.StdoutPipe()
		if cmd.Stderr = cmd.Stdout; err == nil {
			err = cmd.Start()
		}
		var last string
		if err == nil {
			for lines := bufio.NewScanner(out); lines.Scan(); {
				last = lines.Text()
				if found := progressLine.FindStringSubmatch(last); found != nil {
					if rate, _ := strconv.Atoi(found[1]); rate >= workloadRate/2 {
						commits()
					}
				}
			}
			err = cmd.Wait()
		}
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
			b.t.Logf("%s starts again after %v: %s", command[0], err, last)
		}
	}
}
