//go:build linux

package systemd

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/test/nspawn"
)

// workOnStandby checks that the primary drops its standby because of the announcement, and not for silence.
func (w *week) workOnStandby() {
	p, unit := w.settled(), w.engine.unit
	for _, work := range []struct {
		name string
		do   func()
	}{
		{"restart", func() { w.run(p.backup, "systemctl restart "+unit) }},
		{"stop", func() { w.run(p.backup, "systemctl stop "+unit+"; sleep 6; systemctl start "+unit) }},
		{"reboot", func() { w.reboot(p.backup) }},
		{"rebuild", func() { w.run(p.backup, "solevip db rebuild orders") }},
	} {
		since := fmt.Sprintf("--since=@%d", time.Now().Unix())
		w.unnoticed(work.name, work.do)
		if log := w.journal(p.holder, since, "--unit=solevip"); !strings.Contains(log, "is being stopped") || strings.Contains(log, "has not acknowledged") {
			w.t.Errorf("the primary waited for the %s:\n%s", work.name, log)
		}
	}
}

func (w *week) alterTable() {
	w.unnoticed("ALTER TABLE", func() { w.run(w.settled().holder, w.engine.sql(w.load.alter)) })
}

// restartWhileStandbyLags expects the primary to serve again each time, since the standby never finishes.
func (w *week) restartWhileStandbyLags() {
	p, unit := w.settled(), w.engine.unit
	w.mayPage = true // no failover is possible for long
	for _, restart := range []struct {
		name string
		do   func()
	}{
		{"restart", func() { w.run(p.holder, "systemctl restart "+unit) }},
		{"crash", func() { w.run(p.holder, "systemctl kill --kill-whom=main --signal=KILL "+unit+"; sleep 1") }},
		{"reboot", func() { w.reboot(p.holder) }},
	} {
		process := w.run(p.backup, "systemctl show -P MainPID "+unit)
		resume := w.holdUpReplay(p)
		w.awaitWrites()
		began := time.Now()
		restart.do()
		w.awaitWrites()
		w.t.Logf("clients write %v after the %s began", time.Since(began), restart.name)
		resume()
		if after := w.settled(); after.holder != p.holder || w.run(p.backup, "systemctl show -P MainPID "+unit) != process {
			w.t.Fatalf("after the %s, %s is the primary, or the standby was restarted", restart.name, after.holder)
		}
	}
}

// holdUpReplay stands in for an ALTER TABLE of any length that has just ended on the primary.
func (w *week) holdUpReplay(p shop) (resume func()) {
	if w.engine.kind == nspawn.PostgreSQL {
		process := w.run(p.backup, w.engine.sql("select pid from pg_stat_activity where backend_type = $$startup$$"))
		w.run(p.backup, "kill -STOP "+process+"; sleep 3")
		return func() { w.run(p.backup, "kill -CONT "+process) }
	}
	w.run(p.backup, w.engine.sql("set global max_connect_errors = 101"))
	w.run(p.holder, w.engine.sql(`delimiter //
		create function if not exists slowly() returns int deterministic
			begin while @@global.max_connect_errors = 101 do do sleep(0.2); end while; return 0; end//
		create table if not exists slow (n int)// set binlog_format = statement// insert into slow values (slowly())//`))
	return func() { w.run(p.backup, w.engine.sql("set global max_connect_errors = default")) }
}
