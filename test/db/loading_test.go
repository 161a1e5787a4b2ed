package db_test

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestLoading plays loads that bypass the binary log, and routine work that must not look like one.
func TestLoading(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{rebuilds: true, moderate: true}
	playOn(t, 0, withBinaryLog, builtIn{},
		scenario{name: "tables bypass the log", o: o, befall: inTurn(ddlRaisesNoAlarm, tablesBypassLog)})
	playOn(t, 0, onMySQL, builtIn{},
		scenario{name: "a dump sets gtid_purged", o: o, befall: inTurn(dumpSetsPurged, dumpStaysOnFormerPrimary)})
}

func ddlRaisesNoAlarm(b *bed, primary, standby string) {
	for range 20 {
		b.insist(primary, []string{"CREATE TABLE shop.brief (n INT PRIMARY KEY)", "DO SLEEP(0.1)", "DROP TABLE shop.brief", "DO SLEEP(0.1)"})
	}
	b.insist(primary, []string{"SET binlog_format = ROW",
		"CREATE FUNCTION shop.wait() RETURNS INT READS SQL DATA BEGIN DECLARE n INT; SELECT SLEEP(8) INTO n; RETURN n; END",
		"CREATE TABLE shop.slower AS SELECT shop.wait() AS n",
		"/* a report */ CREATE TABLE shop.slow AS SELECT SLEEP(7) AS n", "FLUSH BINARY LOGS", "DO SLEEP(2)", "PURGE BINARY LOGS BEFORE NOW()"})
	b.keepsStandby(primary, standby, 6, "after logged DDL and a purge")
}

// loadSlowly begins a load, and checks that no rebuild is possible before it has ended.
func (b *bed) loadSlowly(primary, standby, cause string, statements ...string) {
	finish := b.beginLoad(primary, append(statements, "CREATE DATABASE crm", "USE crm",
		"CREATE TABLE c (id INT PRIMARY KEY)", "INSERT INTO c VALUES (1)")...)
	b.withoutStandby(primary, "during the load")
	b.tells("arb", cause)
	b.heartbeats(primary, 4)
	b.noSwitchover(primary, standby, "during the load")
	b.failsWith(standby, "try again when that session has ended", "db", "rebuild", group)
	b.isNotRebuilt(standby, "during the load")
	finish("INSERT INTO c VALUES (2), (3)")
}

func (b *bed) failsWith(node, text string, args ...string) {
	b.t.Helper()
	if out, err := b.ask(node, args...); err == nil || !strings.Contains(fmt.Sprint(out, err), text) {
		b.t.Errorf("%v on %s: want a failure with %q, got %v\n%s", args, node, text, err, out)
	}
}

// recoversByRebuild checks that the standby is rebuilt with the loaded rows, also if it crashes first.
func (b *bed) recoversByRebuild(primary, standby string) {
	b.signalServer(standby, syscall.SIGKILL)
	b.must(b.SignalDaemon(standby, syscall.SIGKILL))
	b.await("the daemon has ended", func() bool { return !b.Runs(standby) })
	b.must(b.Respawn(standby))
	b.must(b.up(standby))
	b.awaitAutomaticRebuild(standby)
	b.rejoins(standby, primary)
	b.switchover(standby)
	b.takenBy(standby)
	if rows, err := b.do(standby, "SELECT COUNT(*) FROM crm.c"); rows != "3" {
		b.t.Fatalf("%s has %q of 3 loaded rows: %v", standby, rows, err)
	}
}

func tablesBypassLog(b *bed, primary, standby string) {
	b.loadSlowly(primary, standby, string(problem.DataDiffer))
	b.recoversByRebuild(primary, standby)
}

func dumpSetsPurged(b *bed, primary, standby string) {
	b.loadSlowly(primary, standby, "no longer has the log",
		"SET GLOBAL gtid_purged = '+11111111-1111-1111-1111-111111111111:1-3'")
	b.recoversByRebuild(primary, standby)
}

var advisesRebuild = regexp.MustCompile(`db (rebuild|init)|needs a rebuild|rebuild (the|this)`)

// dumpStaysOnFormerPrimary loads a dump that neither daemon can see before the failover.
func dumpStaysOnFormerPrimary(b *bed, primary, standby string) {
	const gtids = "22222222-2222-2222-2222-222222222222:1-3"
	b.must(b.SignalDaemon(primary, syscall.SIGSTOP))
	b.must(b.Cut(lab.Between(primary, standby)...))
	b.insist(primary, []string{"SET sql_log_bin = 0", "SET GLOBAL gtid_purged = '+" + gtids + "'", "CREATE DATABASE erp"})
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.takenBy(standby)
	b.must(b.PowerOn(primary))
	b.tells("arb", string(problem.OnlyCopy))
	b.heartbeats(standby, 3)
	for _, node := range []string{primary, standby, "arb"} {
		for _, args := range [][]string{{"status"}, {"db", "status"}} {
			out, _ := b.ask(node, args...)
			if b.t.Log(out); advisesRebuild.MatchString(out) || !strings.Contains(out, "only complete copy") {
				b.t.Errorf("%v on %s doesn't protect the only copy", args, node)
			}
		}
	}
	for _, args := range [][]string{{"db", "extra", group}, {"db", "rebuild", group, "--dry-run"}} {
		out := b.mustAsk(primary, args...)
		if b.t.Log(out); !strings.Contains(out, gtids) || !strings.Contains(out, "only complete copy") {
			b.t.Errorf("%v doesn't name the dump", args)
		}
	}
	b.rebuild(primary)
}
