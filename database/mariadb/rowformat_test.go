package mariadb

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/test/kit/tier"
)

// sameSettings fails if doctor or db init would report a difference.
func sameSettings(a, b *node) {
	a.t.Helper()
	here, err := a.Settings(a.ctx())
	must(a.t, err)
	there, err := b.Settings(b.ctx())
	must(a.t, err)
	for _, d := range drift.Compare(drift.Server{Node: "a", Settings: here}, drift.Server{Node: "b", Settings: there}) {
		a.t.Error(d)
	}
}

func (n *node) hasFormat(want string) {
	n.t.Helper()
	if got := n.get("SELECT @@global.binlog_format"); got != want {
		n.t.Fatalf("binlog_format is %s on %s, not %s", got, n.name, want)
	}
}

func TestAStandbyInAnotherTimeZoneStoresTheSameValues(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a", 1), newNode(t, "b", 2)
	control, err := os.ReadFile(b.o.Control)
	must(t, err)
	must(t, writeProgram(b.o.Control, []byte(strings.Replace(string(control), "setsid", "TZ=JST-9 setsid", 1))))
	for range 2 { // the format outlasts a restart
		must(t, a.Start(a.ctx(), database.Primary))
		must(t, b.Start(b.ctx(), database.Replica))
		must(t, a.Promote(a.ctx(), false))
		must(t, b.Follow(b.ctx(), a.peer, false))
		must(t, run(a.login("app"), "CREATE OR REPLACE TABLE shop.times (at DATETIME DEFAULT CURRENT_TIMESTAMP)",
			"INSERT INTO shop.times VALUES ()"))
		a.replicatesTo(b)
		if here, there := a.get("SELECT at FROM shop.times"), b.get("SELECT at FROM shop.times"); here != there {
			t.Errorf("the primary has %s, and the standby %s", here, there)
		}
		b.hasFormat("ROW")
		must(t, a.Kill(a.ctx()))
		must(t, b.Kill(b.ctx()))
	}
}

// The servers begin as release 0.5.0 leaves them, and get the format one after the other.
func TestARunningPairChangesToRows(t *testing.T) {
	tier.Lab(t)
	for _, workers := range []string{"0", "2"} {
		t.Run(workers+" workers", func(t *testing.T) {
			a, b := newPair(t, "--slave-parallel-threads="+workers)
			a.do("SET GLOBAL binlog_format = MIXED, init_slave = ''")
			b.do("SET GLOBAL binlog_format = MIXED")
			pool, runID := a.login("app"), b.check().RunID
			nothing := "DELETE FROM shop.orders WHERE id = -1"
			for _, n := range []*node{b, a} {
				if p := n.problem("binlog_format is MIXED"); !p.Fixable || p.Warns || p.Breaks {
					t.Errorf("%s: %+v", n.name, p)
				}
				must(t, n.Fix(n.ctx()))
				n.hasFormat("ROW")
			}
			sameSettings(a, b)

			t.Log("the standby logs each GTID of a session from before, also after its applier has restarted")
			a.replicatesTo(b)
			b.do("STOP SLAVE SQL_THREAD")
			must(t, b.Fix(b.ctx()))
			for _, write := range []string{newOrder(), nothing} {
				must(t, run(pool, write))
				a.replicatesTo(b)
				if here, there := a.get("SELECT @@gtid_binlog_pos"), b.get("SELECT @@gtid_binlog_pos"); here != there {
					t.Errorf("%s: the primary has logged %s, and the standby %s", write, here, there)
				}
			}

			t.Log("the gaps that its temporary table causes are no skipped or errant transactions")
			must(t, run(pool, reportQueries...))
			a.replicatesTo(b)
			b.do("STOP SLAVE SQL_THREAD")
			must(t, run(a.login("app"), newOrder()))
			must(t, run(pool, nothing, newOrder(), nothing))
			must(t, b.Fix(b.ctx()))
			a.replicatesTo(b)
			second := a.login("root")
			must(t, run(second, "SET binlog_format = MIXED", "CREATE TEMPORARY TABLE shop.more (n INT)", nothing))
			a.replicatesTo(b)
			if b.check().RunID != runID {
				t.Error("the standby has lost its relay log")
			}
			b.hasFormat("ROW")
			must(t, a.DisableSync(a.ctx()))
			must(t, a.Kill(a.ctx())) // before it can log the end of those tables
			b.takeOver()
			must(t, a.Start(a.ctx(), database.Primary))
			must(t, a.Follow(a.ctx(), b.peer, true))
			must(t, run(b.login("app"), newOrder()))
			b.replicatesTo(a)
		})
	}
}

func TestTheOperatorsFormatStays(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newPlain(t, "a", "")
	setUp := func() {
		t.Helper()
		steps, err := n.Setup(n.ctx(), Plan{Group: "orders", Data: true, ID: 10})
		must(t, err)
		for _, step := range steps {
			must(t, step.Do(n.ctx()))
		}
	}
	must(t, n.Start(n.ctx(), database.Primary))
	setUp()
	n.hasFormat("ROW")

	t.Log("the operator writes a file that is read before solevip's, and changes the running server")
	must(t, os.WriteFile(n.dir+"/conf.d/00-own.cnf", []byte("[mysqld]\nbinlog-format = MIXED\n"), 0o644))
	n.do("SET GLOBAL binlog_format = MIXED")
	for range 2 {
		must(t, n.Fix(n.ctx()))
		setUp()
		must(t, n.Promote(n.ctx(), false))
		n.hasFormat("MIXED")
		if problems := text(n.check()); strings.Contains(problems, "binlog_format") {
			t.Error(problems)
		}
		must(t, n.Kill(n.ctx()))
		must(t, n.Start(n.ctx(), database.Primary))
	}
}

func TestOnlyALogThatInitTurnsOnExpires(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newPlain(t, "a", "log_bin = own-bin"), newPlain(t, "b", "")
	for n, want := range map[*node]string{a: "0", b: defaultExpiry} {
		must(t, n.Start(n.ctx(), database.Primary))
		for range 2 {
			steps, err := n.Setup(n.ctx(), Plan{Group: "orders", Data: true, ID: 10})
			must(t, err)
			for _, step := range steps {
				must(t, step.Do(n.ctx()))
			}
		}
		if got := n.get("SELECT @@binlog_expire_logs_seconds"); got != want {
			t.Errorf("the logs of %s expire after %s s, not %s", n.name, got, want)
		}
	}
	sameSettings(a, b)
}
