package systemd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/nspawn"
)

// recoverToPointInTime undoes a DROP TABLE with the manual's commands and a backup of the standby.
// That node is rebooted in the middle.
func (w *week) recoverToPointInTime() {
	kind := slices.Index([]nspawn.Database{nspawn.PostgreSQL, nspawn.MariaDB, nspawn.MySQL}, w.engine.kind)
	w.mayPage = true
	step := func(heading string, changes ...string) string {
		return strings.NewReplacer(changes...).Replace(manual.Blocks(w.t, "docs/backups.md", heading, "sh", 1)[0])
	}
	p := w.prepareBackups()
	backups := slices.Concat(manual.Blocks(w.t, "docs/postgresql.md", "Backups", "sh", 1),
		manual.Blocks(w.t, "docs/mysql.md", "Backups", "sh", 2))
	w.run(p.standby, "cd /\n"+backups[kind])
	w.run(p.primary, w.engine.sql("create table precious (n int primary key); insert into precious values (42)"))
	if w.engine.kind == nspawn.MariaDB { // one transaction in the log, and two when a client replays it
		w.run(p.primary, w.engine.sql("set binlog_format = row; create table copied (primary key (n)) as select n from precious"))
	}
	w.awaitWrites()
	_, kept, _ := w.client.progress()
	target := w.recoveryTarget(p.primary)
	lastPossible, _, _ := w.client.progress()
	w.run(p.primary, w.engine.sql("drop table precious"))
	w.awaitWrites()

	stop := step("1. Stop the servers", "mariadb", w.engine.unit)
	w.stopServers(p.primary, stop)
	_, before, _ := w.client.progress()
	w.run(p.primary, step("2. Recover "+[]string{"PostgreSQL", "MariaDB", "MySQL"}[kind], target...))
	w.reboot(p.standby)
	w.await("both servers answer", func() error { return w.onAll([]string{p.primary, p.standby}, w.engine.sql("select 1")) })
	hasTable := w.engine.sql("select n from precious") + " | grep -x 42"
	w.await("the table is back", func() error { return w.onAll([]string{p.primary}, hasTable) })
	time.Sleep(5 * time.Second) // a lease, in which a failover would begin
	w.t.Log(w.run(p.primary, "solevip db status || true"))
	w.must(w.onAll(w.members, "! ip address | grep -w "+address))
	if _, now, _ := w.client.progress(); len(now) != len(before) {
		w.t.Fatalf("writes were acknowledged during the recovery: %v", now[len(before):])
	}

	w.client.mu.Lock()
	w.client.acknowledged = kept // the later rows are given up on purpose
	w.client.mu.Unlock()
	w.confirm(p.primary, step("3. Promote the recovered server", "db1", p.primary))
	w.awaitWrites()
	const countKept = "find /var/lib -maxdepth 3 -type d -name '*-extra-2*' | wc -l"
	keptBefore := map[string]string{}
	for _, node := range w.replicas(p.primary) {
		keptBefore[node] = w.run(node, countKept)
		w.confirm(node, step("4. Rebuild the standby"))
	}
	p = w.awaitPair()
	for node, count := range keptBefore {
		w.run(node, "test $("+countKept+") -gt "+count)
	}
	w.run(p.primary, "systemctl restart "+w.engine.unit) // no target may be left
	w.expectOneMove(p)
	givenUp := fmt.Sprintf("select count(*) from t where n > %d and n <= %d", lastPossible, before[len(before)-1])
	w.must(w.onAll(w.members, hasTable+"; "+w.engine.sql(givenUp)+" | grep -x 0"))
}

// stopServers stops the primary last, so that no other member takes over.
func (w *week) stopServers(primary, stop string) {
	w.must(w.onAll(w.replicas(primary), stop))
	w.await("no sync standby", func() error {
		g, err := w.groupAt(primary)
		if err == nil && g.Database.Standby != "" {
			return fmt.Errorf("it is %s", g.Database.Standby)
		}
		return err
	})
	w.run(primary, stop)
}

// prepareBackups gives the members a shared /backup, and PostgreSQL an archive there.
func (w *week) prepareBackups() pair {
	w.must(w.onAll(w.members, "mkdir -p -m 777 /mnt/recovery /mnt/recovery/wal; ln -s /mnt/recovery /backup"))
	p := w.awaitPair()
	if w.engine.kind != nspawn.PostgreSQL {
		w.run(p.primary, w.engine.sql("show binary logs")+" | tail -1 | cut -f1 >/backup/first-log")
		return p
	}
	for _, node := range append(w.replicas(p.primary), p.primary) {
		w.run(node, w.engine.sql("alter system set archive_mode = on"))
		w.run(node, w.engine.sql("alter system set archive_command = $$cp %p /backup/wal/%f$$"))
		w.run(node, "systemctl restart "+w.engine.unit)
		p = w.awaitPair()
	}
	return p
}

// recoveryTarget returns the manual's example of a target, and the present moment to put in its place.
func (w *week) recoveryTarget(primary string) []string {
	if w.engine.kind == nspawn.PostgreSQL {
		return []string{"2026-03-02 14:29:00+01", w.run(primary, w.engine.sql("select now()"))}
	}
	at := strings.Fields(w.run(primary, w.engine.sql("show master status")+" 2>/dev/null || "+w.engine.sql("show binary log status")))
	logs := strings.Fields(w.run(primary, w.engine.sql("show binary logs")+" | cut -f1"))
	logs = logs[slices.Index(logs, w.run(primary, "cat /backup/first-log")):]
	return []string{"4711", at[1], "binlog.000007 binlog.000008", strings.Join(logs[:slices.Index(logs, at[0])+1], " ")}
}
