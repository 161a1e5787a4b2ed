package db_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestSuspicions plays what makes solevip compare the data before a switchover.
func TestSuspicions(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	playOn(t, onMySQL, onMariaDB, builtIn{}, scenario{name: "harmless statements, then an unlogged write",
		o: options{rebuilds: true, moderate: true}, befall: inTurn(harmlessStatements, switchoverAfterUnloggedWrite)})
}

// TestDifferences plays data that differ although the logs are equal.
func TestDifferences(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{rebuilds: true, moderate: true}
	playOn(t, 0, withBinaryLog, builtIn{}, scenario{name: "an unlogged reload", o: o, befall: unloggedReload})
	playOn(t, 0, withBinaryLog, builtIn{}, scenario{name: "a loaded row is changed", o: o, befall: loadedRowIsChanged})
	playOn(t, 0, withBinaryLog, builtIn{}, scenario{name: "a write on the replica", o: o, befall: replicaIsWritten})
	// MySQL refuses that statement.
	playOn(t, 0, onMariaDB, builtIn{}, scenario{name: "a column of UUIDs", o: o, befall: uuidColumnIsAdded})
}

// createInvoices makes a table with the rows 1 to 3, which the standby has too.
func (b *bed) createInvoices(primary, standby string) {
	b.insist(primary, []string{"CREATE TABLE IF NOT EXISTS shop.invoices (id INT PRIMARY KEY, amount INT)",
		"REPLACE INTO shop.invoices (id, amount) VALUES (1, 10), (2, 20), (3, 30)"})
	b.await(standby+" has the invoices", func() bool { return b.sumInvoices(standby) == "60" })
}

func (b *bed) sumInvoices(node string) string {
	sum, _ := b.do(node, "SELECT SUM(amount) FROM shop.invoices") // the table may not be there yet
	return sum
}

func (b *bed) hasInvoices(node, sum string) {
	b.t.Helper()
	if got := b.sumInvoices(node); got != sum {
		b.t.Fatalf("the invoices on %s add up to %q, want %s", node, got, sum)
	}
}

func (b *bed) isNotRebuilt(node, when string) {
	b.t.Helper()
	if _, err := os.Stat(b.file(node, "rebuilds")); err == nil {
		b.t.Fatalf("a rebuild of %s began %s", node, when)
	}
}

// expectLogGap tells the judge of backups that writes will be in no log.
func (b *bed) expectLogGap() {
	if b.production != nil {
		b.production.logHasGap = true
	}
}

func harmlessStatements(b *bed, primary, standby string) {
	b.createInvoices(primary, standby)
	b.insist(primary, []string{"SET sql_log_bin = 0", "FLUSH ERROR LOGS"})
	b.insist(primary, []string{"ALTER TABLE shop.invoices ADD paid BOOL NOT NULL DEFAULT 0"})
	b.insist(primary, []string{"SET sql_log_bin = 0", "DELETE FROM shop.invoices WHERE id = 4"})
	b.keepsStandby(primary, standby, 3, "after harmless statements")
	b.switchover(standby)
	b.takenBy(standby)
	b.isNotRebuilt(standby, "without a difference")
}

// switchoverAfterUnloggedWrite asks before either daemon has had a check in which to notice the write.
func switchoverAfterUnloggedWrite(b *bed, primary, standby string) {
	b.createInvoices(primary, standby)
	b.expectLogGap()
	b.insist(primary, []string{"SET sql_log_bin = 0", "UPDATE shop.invoices SET amount = 40 WHERE id = 3"})
	b.noSwitchover(primary, standby, "to a standby that lacks an unlogged write")
	b.awaitAutomaticRebuild(standby)
	b.rejoins(standby, primary)
	b.hasInvoices(standby, "70")
}

// beginLoad runs statements with the log off. The session then keeps repeating the last one, which may
// fail, until the result ends it with a further statement.
func (b *bed) beginLoad(primary string, statements ...string) (finish func(last string)) {
	b.expectLogGap()
	loader := b.local(primary)
	b.t.Cleanup(func() { loader.Close() })
	loader.SetMaxOpenConns(1)
	for _, text := range append([]string{"SET sql_log_bin = 0"}, statements...) {
		_, err := loader.Exec(text)
		b.must(err)
	}
	ctx, stop := context.WithCancel(b.t.Context())
	var working sync.WaitGroup
	b.t.Cleanup(working.Wait)
	working.Go(func() {
		for sleep.For(ctx, 5*time.Second); ctx.Err() == nil; sleep.For(ctx, 5*time.Second) {
			_, _ = loader.Exec(statements[len(statements)-1])
		}
	})
	return func(last string) {
		stop()
		working.Wait()
		_, err := loader.Exec(last)
		b.must(errors.Join(err, loader.Close()))
	}
}

// unloggedReload restores a table as myloader does, so both servers keep the same number of tables.
func unloggedReload(b *bed, primary, standby string) {
	b.createInvoices(primary, standby)
	finish := b.beginLoad(primary, "USE shop", "DROP TABLE invoices",
		"CREATE TABLE invoices (id INT PRIMARY KEY, amount INT)", "INSERT INTO invoices VALUES (1, 100), (2, 200)")
	b.withoutStandby(primary, "during the load")
	b.tells(standby, "wait for the end of session")
	b.heartbeats(primary, 15) // longer than the pause after a load
	b.isNotRebuilt(standby, "during the load")
	finish("INSERT INTO invoices VALUES (3, 300)")

	if _, err := os.Stat(b.awaitAutomaticRebuild(standby) + "/shop/invoices.ibd"); err != nil {
		b.t.Errorf("the old data lack the table: %v", err)
	}
	b.rejoins(standby, primary)
	b.must(b.by.paired(b))
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.hasInvoices(standby, "600")
}

// loadedRowIsChanged stops the standby's replay before any comparison can end.
func loadedRowIsChanged(b *bed, primary, standby string) {
	b.createInvoices(primary, standby)
	b.expectLogGap()
	b.insist(primary, []string{"SET sql_log_bin = 0", "REPLACE INTO shop.invoices (id, amount) VALUES (4, 1)"})
	b.insist(primary, []string{"UPDATE shop.invoices SET amount = 40 WHERE id = 4"})
	b.awaitAutomaticRebuild(standby)
	b.rejoins(standby, primary)
	b.hasInvoices(standby, "100")
}

func uuidColumnIsAdded(b *bed, primary, standby string) {
	const readTokens = "SELECT GROUP_CONCAT(token ORDER BY id) FROM shop.invoices"
	b.createInvoices(primary, standby)
	b.expectLogGap()
	b.insist(primary, []string{"ALTER TABLE shop.invoices ADD token CHAR(36) DEFAULT UUID()"})
	before, err := b.do(primary, readTokens)
	b.must(err)
	b.noSwitchover(primary, standby, "to a standby with other UUIDs")
	b.awaitAutomaticRebuild(standby)
	b.rejoins(standby, primary)
	b.switchover(standby)
	b.takenBy(standby)
	if after, err := b.do(standby, readTokens); after != before {
		b.t.Errorf("a switchover has changed the UUIDs from %s to %s: %v", before, after, err)
	}
}

// writeUnlogged changes a replica's data as an administrator can.
func (b *bed) writeUnlogged(replica, statement string) {
	statements := []string{"SET sql_log_bin = 0", statement}
	if b.isMySQL() {
		statements = []string{"SET GLOBAL super_read_only = OFF", statements[0], statement,
			"SET GLOBAL super_read_only = ON"}
	}
	b.insist(replica, statements)
}

// replicaIsWritten has a difference that nothing on the primary explains.
func replicaIsWritten(b *bed, primary, standby string) {
	const key = "773190542"
	differs := string(problem.DataDiffer)
	b.createInvoices(primary, standby)
	b.insist(primary, []string{"REPLACE INTO shop.invoices VALUES (" + key + ", 1)"})
	b.await(standby+" has the row", func() bool { return b.sumInvoices(standby) == "61" })
	b.writeUnlogged(standby, "UPDATE shop.invoices SET amount = 2 WHERE id = "+key)
	b.tells("arb", differs)
	b.withoutStandby(primary, "while its data differ")
	b.tells(standby, "solevip replaces nothing")

	out, err := b.ask(primary, "db", "verify", group)
	exit, _ := errors.AsType[*exec.ExitError](err)
	if out = fmt.Sprint(out, err); exit == nil || exit.ExitCode() != 1 ||
		!strings.Contains(out, "shop.invoices") || !strings.Contains(out, key) {
		b.t.Errorf("db verify doesn't exit with 1, and name the table and the key:\n%s", out)
	}

	b.must(b.SignalDaemon(standby, syscall.SIGKILL))
	b.await("the daemon has ended", func() bool { return !b.Runs(standby) })
	b.must(b.Respawn(standby))
	b.saysNo(primary, standby, "after a restart of its daemon")
	b.tells(standby, differs)
	b.isNotRebuilt(standby, "although the primary may be the damaged one")
	b.hasInvoices(standby, "62")
	b.keepsSecret(key)

	b.writeUnlogged(standby, "UPDATE shop.invoices SET amount = 1 WHERE id = "+key)
	b.rejoins(standby, primary)
	b.succeeds(primary, "db", "verify", group)
	b.isNotRebuilt(standby, "after the repair")
	if out := b.mustAsk(standby, "db", "status"); strings.Contains(out, differs) {
		b.t.Errorf("after the repair:\n%s", out)
	}
}

// keepsSecret fails if a daemon's log or status has a text.
func (b *bed) keepsSecret(text string) {
	b.t.Helper()
	for _, n := range b.Machines() {
		log, err := os.ReadFile(b.Log(n.Name))
		b.must(err)
		status, _ := b.ask(n.Name, "status", "-o", "json") // its exit code says that something is wrong
		database, _ := b.ask(n.Name, "db", "status", "-o", "json")
		if strings.Contains(string(log)+status+database, text) || status == "" || database == "" {
			b.t.Errorf("the log or the status of %s has %s, or is missing", n.Name, text)
		}
	}
}
