package systemd

import (
	"fmt"
	"strings"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/nspawn"
)

const secretValue = "hush4711"

// tuning is what a DBA types for one kind of server.
type tuning struct {
	tune, harden     string // shell commands for the primary
	strict, lenient  string // commands that set and reset tight limits, on all servers
	names            string // of the tuned settings
	query, wantValue string
}

func tuningOf(e engine) tuning {
	if e.kind == nspawn.PostgreSQL {
		alter := func(changes ...string) (commands string) {
			for _, change := range changes {
				commands += e.sql("alter system "+change) + "\n"
			}
			return commands + e.sql("select pg_reload_conf()")
		}
		return tuning{
			tune:    "echo \"app.token = '" + secretValue + "'\" >/etc/postgresql/15/main/conf.d/app.conf\n" + alter("set work_mem = 9216", "set statement_timeout = 3600000"),
			harden:  `cd /; runuser -u postgres -- psql -c 'revoke all on database postgres, template1 from public; revoke all on schema public from public'`,
			strict:  alter("set idle_session_timeout = 3000", "set idle_in_transaction_session_timeout = 3000"),
			lenient: alter("reset idle_session_timeout", "reset idle_in_transaction_session_timeout"),
			names:   "app.token, statement_timeout, work_mem",
			query:   "select current_setting($$work_mem$$) || current_setting($$app.token$$)", wantValue: "9MB" + secretValue,
		}
	}
	const connect = `"do 1 /* ` + secretValue + ` */"`
	t := tuning{
		tune:    e.sql("set persist init_connect = " + connect + ", persist tmp_table_size = 33554432"),
		harden:  e.sql(`drop database if exists test; flush privileges`),
		strict:  e.sql("set global wait_timeout = 3, global sql_safe_updates = on"),
		lenient: e.sql("set global wait_timeout = default, global sql_safe_updates = default"),
		names:   "init_connect, tmp_table_size",
		query:   "select concat(@@tmp_table_size, @@init_connect)", wantValue: "33554432" + strings.Trim(connect, `"`),
	}
	if e.kind == nspawn.MariaDB {
		t.tune = strings.ReplaceAll(t.tune, "persist", "global") + `
			printf '[mariadbd]\ninit_connect = ` + connect + `\ntmp_table_size = 32M\n' >/etc/mysql/mariadb.conf.d/60-tuning.cnf`
		t.query = `select concat(@@tmp_table_size, substring_index(@@init_connect, "/* solevip */; ", -1))`
		t.harden = `printf '\nn\nn\ny\ny\ny\ny\n' | mariadb-secure-installation`
	}
	return t
}

// tuneAndHarden changes settings on the primary, and copies them as the manual says. They must then
// survive a switchover, a crash and a rebuild of the hardened pair.
func (w *week) tuneAndHarden() {
	dba, before := tuningOf(w.engine), w.settled()
	w.awaitDrift("")
	w.nothingMoves(func() {
		w.run(before.holder, dba.tune+"\n"+dba.harden)
		w.awaitDrift(dba.names)
		said := w.run(before.backup,
			"solevip status --require-failover; solevip status -o json; solevip db status; solevip doctor --all")
		for _, node := range w.replicas(before.holder) {
			copySettings := manual.Blocks(w.t, "docs/database-operation.md", "Changing a setting", "sh", 2)[0]
			said += w.run(node, copySettings+" --yes")
		}
		for _, node := range w.nodes {
			said += w.journal(node, "--unit=solevip*") + w.run(node, "grep -raoh "+secretValue+" /var/lib/solevip || true")
		}
		if strings.Contains(said, secretValue) {
			w.t.Errorf("a setting's value has leaked:\n%s", said)
		}
		w.awaitDrift("")
	})
	w.must(w.onAll(w.members, dba.strict+"\nsolevip reload"))
	w.settled()
	w.switchOver()
	if pages := w.takePages(); pages != "" {
		w.t.Errorf("an operator was paged before the crash:\n%s", pages)
	}
	w.mayPage = true
	w.killPrimary()
	w.run(w.settled().backup, "solevip db rebuild orders")
	w.settled()
	w.must(w.onAll(w.members, dba.lenient))
	w.awaitDrift("")
	for _, node := range w.members {
		if got := strings.TrimSpace(w.run(node, w.engine.sql(dba.query))); got != dba.wantValue {
			w.t.Errorf("%s has %q, want %q", node, got, dba.wantValue)
		}
	}
}

// awaitDrift waits until exactly these settings are reported to differ between the primary and each replica.
func (w *week) awaitDrift(names string) {
	w.t.Helper()
	for _, node := range w.members {
		w.await("the settings that differ are: "+names, func() error {
			var got string
			d, want := w.statusAt(node).Groups[0].Database, names
			if node == d.Primary {
				want = strings.Repeat(names, len(w.members)-1)
			}
			for _, p := range d.Server.Problems {
				if p.Code == problem.SettingsDiffer || p.Code == problem.RestartPending {
					_, listed, _ := strings.Cut(p.Text, ": ")
					got += listed
				}
			}
			if got != want {
				return fmt.Errorf("%s reports %q", node, got)
			}
			return nil
		})
	}
}
