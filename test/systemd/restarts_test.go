package systemd

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/nspawn"
)

// workOnStandby checks that the primary drops its standby because of the announcement, and not for silence.
// Commits must become asynchronous in a pair, and never beside a third member.
func (w *week) workOnStandby() {
	var p shop
	unit := w.engine.unit
	for _, work := range []struct {
		name string
		do   func()
	}{
		{"restart", func() { w.run(p.backup, "systemctl restart "+unit) }},
		{"stop", func() { w.run(p.backup, "systemctl stop "+unit+"; sleep 6; systemctl start "+unit) }},
		{"reboot", func() { w.reboot(p.backup) }},
		{"rebuild", func() { w.run(p.backup, "solevip db rebuild orders") }},
	} {
		p = w.settled()
		since := fmt.Sprintf("--since=@%d", time.Now().Unix())
		if async := w.becomesAsynchronous(p.holder, func() { w.unnoticed(work.name, work.do) }); async == w.lab.ThreeMembers {
			w.t.Errorf("commits became asynchronous during the %s: %t", work.name, async)
		}
		if log := w.journal(p.holder, since, "--unit=solevip"); !strings.Contains(log, "is being stopped") ||
			strings.Contains(log, "has not acknowledged") || strings.Contains(log, "has stopped acknowledging") ||
			strings.Contains(log, "has disconnected; blocking replies") {
			w.t.Errorf("the primary waited for the %s:\n%s", work.name, log)
		}
	}
}

// becomesAsynchronous asks the server itself whether it stopped waiting for a standby, however briefly.
func (w *week) becomesAsynchronous(primary string, during func()) bool {
	count := w.engine.sql(`show global status like "Rpl_semi_sync_%_no_times"`) + " | grep ."
	if w.engine.kind == nspawn.PostgreSQL {
		count = `sed -En '/"synchronous_standby_names" (changed to ""$|removed)/p' /var/log/postgresql/*.log`
	}
	before := w.run(primary, count)
	during()
	return w.run(primary, count) != before
}

func (w *week) alterTable() {
	w.unnoticed("ALTER TABLE", func() { w.run(w.settled().holder, w.engine.sql(w.load.alter)) })
}

// restartWhileStandbyLags expects the primary to serve again each time, since no replica ever finishes.
func (w *week) restartWhileStandbyLags() {
	p, unit := w.settled(), w.engine.unit
	processes := func() (all string) {
		for _, node := range w.replicas(p.holder) {
			all += " " + w.run(node, "systemctl show -P MainPID "+unit)
		}
		return all
	}
	w.mayPage = true // no failover is possible for long
	for _, restart := range []struct {
		name string
		do   func()
	}{
		{"restart", func() { w.run(p.holder, "systemctl restart "+unit) }},
		{"crash", func() { w.run(p.holder, "systemctl kill --kill-whom=main --signal=KILL "+unit+"; sleep 1") }},
		{"reboot", func() { w.reboot(p.holder) }},
	} {
		before := processes()
		resume := w.holdUpReplay(p)
		w.awaitWrites()
		began := time.Now()
		restart.do()
		w.awaitWrites()
		w.t.Logf("clients write %v after the %s began", time.Since(began), restart.name)
		resume()
		if after := w.settled(); after.holder != p.holder || processes() != before {
			w.t.Fatalf("after the %s, %s is the primary, or a replica was restarted", restart.name, after.holder)
		}
	}
}

// holdUpReplay stands in for an ALTER TABLE of any length that has just ended on the primary.
func (w *week) holdUpReplay(p shop) (resume func()) {
	onReplicas := func(commands string) { w.must(w.onAll(w.replicas(p.holder), commands)) }
	if w.engine.kind == nspawn.PostgreSQL {
		onReplicas(w.engine.sql("select pid from pg_stat_activity where backend_type = $$startup$$") + " >/run/startup.pid; kill -STOP $(cat /run/startup.pid)")
		time.Sleep(3 * time.Second)
		return func() { onReplicas("kill -CONT $(cat /run/startup.pid)") }
	}
	onReplicas(w.engine.sql("set global max_connect_errors = 101"))
	w.run(p.holder, w.engine.sql(`delimiter //
		create function if not exists slowly() returns int deterministic
			begin while @@global.max_connect_errors = 101 do do sleep(0.2); end while; return 0; end//
		create table if not exists slow (n int)// set binlog_format = statement// insert into slow values (slowly())//`))
	return func() { onReplicas(w.engine.sql("set global max_connect_errors = default")) }
}
