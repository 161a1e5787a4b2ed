package systemd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// workload is what runs beside the week's steps: sysbench or pgbench, and a reader.
type workload struct {
	grant    string // runs on the primary
	prepare  string // these two run on the client's machine
	run      string
	alter    string // rewrites the benchmark's largest table
	checksum string // a query over all of its tables

	reader *client
}

func workloadOf(e engine) workload {
	if e.kind == nspawn.PostgreSQL {
		const shop = " postgres://app:app@" + address + "/shop?connect_timeout=2"
		var sums []string
		for _, table := range []string{"accounts", "branches", "tellers", "history"} {
			sums = append(sums, "(select sum(hashtext(r::text)) from pgbench_"+table+" r)")
		}
		return workload{
			grant: "grant select on t to app", prepare: "pgbench -q -i" + shop, run: "pgbench -n -c 4 -R 20 -T 15" + shop,
			alter: "alter table pgbench_accounts alter abalance type bigint", checksum: "select " + strings.Join(sums, ", "),
		}
	}
	const sysbench = "sysbench oltp_read_write --mysql-host=" + address + " --mysql-user=app --mysql-password=app --mysql-db=shop --table-size=20000"
	return workload{
		grant: "grant all on shop.* to app", prepare: sysbench + " prepare", run: sysbench + " --threads=4 --rate=10 --time=15 run",
		alter: "alter table sbtest1 modify k bigint not null", checksum: "checksum table sbtest1",
	}
}

// startWorkload restarts the benchmark whenever it ends: it does so at the first lost connection.
func (w *week) startWorkload() {
	w.load = workloadOf(w.engine)
	w.run(w.settled().holder, w.engine.sql(w.load.grant))
	w.run(nspawn.Client, w.load.prepare)
	w.run(nspawn.Client, fmt.Sprintf(`printf '%%s\n' [Unit] StartLimitIntervalSec=0 [Service] 'ExecStart=%s' Restart=always RestartSec=500ms RuntimeMaxSec=30 \
		>/etc/systemd/system/benchmark.service; systemctl start benchmark`, w.load.run))
	w.load.reader = startRepeating(w.lab, w.engine, "select n from t where n = %d")
}

// checkWorkload waits until the benchmark and the reader work, and then compares the servers.
func (w *week) checkWorkload() {
	w.t.Helper()
	checksum := func(node string) string { return w.run(node, w.engine.sql(w.load.checksum)) }
	before := checksum("db1")
	_, read, _ := w.load.reader.progress()
	w.await("the workload runs", func() error {
		if _, now, err := w.load.reader.progress(); len(now) == len(read) {
			return fmt.Errorf("the reader's last error: %v", err)
		}
		if checksum("db1") == before {
			return errors.New(w.journal(nspawn.Client, "--lines=10", "--unit=benchmark"))
		}
		return nil
	})
	w.run(nspawn.Client, "systemctl stop benchmark")
	w.await("equal checksums", func() error {
		for _, node := range w.members[1:] {
			if one, other := checksum("db1"), checksum(node); one != other {
				return fmt.Errorf("db1 has %s, and %s has %s", one, node, other)
			}
		}
		return nil
	})
	w.run(nspawn.Client, "systemctl start benchmark")
}

// unnoticed does work that must neither move the group nor cause a client an error. It logs the pauses.
func (w *week) unnoticed(what string, work func()) {
	w.t.Helper()
	w.nothingMoves(func() {
		w.client.takeDisturbance()
		w.load.reader.takeDisturbance()
		work()
	})
	writes, reads := w.client.takeDisturbance(), w.load.reader.takeDisturbance()
	w.t.Logf("%s: the longest write took %v, and the longest read %v", what, writes.longest, reads.longest)
	if writes.errors+reads.errors > 0 {
		w.t.Errorf("%s: %d writes and %d reads failed", what, writes.errors, reads.errors)
	}
}
