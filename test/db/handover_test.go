package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestHandOver plays planned moves that must look before they close, and failovers to a partner
// whose applier is blocked.
func TestHandOver(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, tt := range []struct {
		name        string
		long, short kinds
		befall      befall
	}{
		{"60 a backup begins on the standby", onAll, 0, inTurn(blockedStandbyIsRefused, outOfServiceWaitsForStandby)},
		{"60 a backup locks the standby's instance", onMySQL, 0, lockedInstanceIsRefused},
		{"61 a backup on the primary", withBinaryLog, 0, backupOnPrimaryIsRefused},
		{"62 open transactions", onAll, 0, inTurn(openTransactionCommits, overlappingTransactionsCommit, endlessTransactionIsRefused)},
		{"62 the close is taken back", onAll, 0, lateTransactionIsRefused},
		{"62 the standby is blocked during the close", withBinaryLog, 0, standbyIsBlockedLate},
		{"62 the standby stalls during the last commit", onAll, 0, lastCommitSurvivesStall},
		{"62 an open transaction", 0, onMariaDB, openTransactionCommits},
		{"63 the daemon stops beside an open transaction", onAll, 0, transactionOutlivesDaemon},
		{"64 failover to a standby under a global lock", withBinaryLog, 0,
			failsOverDespite("FLUSH TABLES WITH READ LOCK")},
		{"64 failover to a standby with a locked table", withBinaryLog, 0,
			failsOverDespite("LOCK TABLES shop.orders READ")},
		{"64 a backup begins after the primary died", withBinaryLog, 0, failsOverDespiteLateLock},
		{"64 failover to a standby with a long reader", withBinaryLog, 0, failsOverDespiteReader},
		{"64 failover to a standby in a backup stage", onMariaDB, 0,
			failsOverDespite("BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT")},
		{"64 failover to a standby with a locked instance", onMySQL, 0, failsOverDespite("LOCK INSTANCE FOR BACKUP")},
	} {
		playOn(t, tt.long, tt.short, builtIn{}, scenario{name: tt.name, befall: withOwnBackups(tt.befall)})
	}
}

// sit runs statements in a session that then stays idle.
func (b *bed) sit(db *sql.DB, statements ...string) (conn *sql.Conn, end func()) {
	b.t.Helper()
	db.SetMaxIdleConns(0)
	conn, err := db.Conn(b.t.Context())
	b.must(err)
	for _, s := range statements {
		_, err := conn.ExecContext(b.t.Context(), s)
		b.must(err)
	}
	return conn, func() { conn.Close(); db.Close() }
}

// application is a client of the virtual address.
func (b *bed) application() *sql.DB {
	return b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return b.Dial(ctx, "client", net.JoinHostPort(lab.VIP.String(), b.engine.port()))
	})
}

func (b *bed) lives(conn *sql.Conn) bool {
	_, err := conn.ExecContext(b.t.Context(), "SELECT 1")
	return err == nil
}

// refusedUnnoticed checks that a command fails with a reason, and that the writer closes no session for it.
func (b *bed) refusedUnnoticed(node, why string, args ...string) {
	b.t.Helper()
	idle, end := b.sit(b.application())
	defer end()
	before := b.epoch(node)
	if out, err := b.ask(node, args...); err == nil || !strings.Contains(out+err.Error(), why) {
		b.t.Errorf("%v on %s doesn't say %q: %s %v", args, node, why, out, err)
	} else {
		b.t.Log(err)
	}
	if !b.lives(idle) {
		b.t.Errorf("%v has cut a client off", args)
	}
	b.sameEpoch(node, before)
}

// block starts a session on the standby that blocks its applier.
func (b *bed) block(primary, standby string) (conn *sql.Conn, end func()) {
	b.t.Helper()
	said := b.engine.say(blockApplier)
	conn, end = b.sit(b.local(standby), said[:len(said)-1]...)
	if _, is := b.engine.(postgreSQL); is {
		b.say(primary, meetBlock)
	}
	return conn, end
}

func blockedStandbyIsRefused(b *bed, primary, standby string) {
	lock, end := b.block(primary, standby)
	why := b.replayIsBlocked()
	b.refusedUnnoticed("arb", why, "switchover", group, "--to", standby) // before any report shows the lock
	b.refusedUnnoticed(standby, why, "switchover", group, "--dry-run")
	b.refusedUnnoticed(primary, why, "switchover", group, "--force")
	if !b.lives(lock) {
		b.t.Error("the session on the standby was ended for a switchover")
	}
	b.stays(primary, "after the refusals")
	end()
	b.catchesUp(primary, standby)
	b.switchover(standby)
	b.takenBy(standby)
}

func outOfServiceWaitsForStandby(b *bed, primary, standby string) {
	_, end := b.block(primary, standby)
	b.refusedUnnoticed("arb", b.replayIsBlocked(), "node", "standby", primary, "--reason", "new disks", "--yes")
	b.tells(standby, "still the primary of "+group)
	b.stays(primary, "out of service, while the standby is blocked")
	end()
	b.catchesUp(primary, standby)
	b.takenBy(standby)
	b.mustAsk("arb", "node", "online", primary)
}

func lockedInstanceIsRefused(b *bed, primary, standby string) {
	lock, end := b.sit(b.local(standby), "LOCK INSTANCE FOR BACKUP")
	b.refusedUnnoticed(primary, "would abort the backup running on "+standby, "switchover", group)
	if !b.lives(lock) {
		b.t.Error("the backup was ended")
	}
	end()
	b.switchover(standby)
}

func backupOnPrimaryIsRefused(b *bed, primary, standby string) {
	running := "BACKUP STAGE START"
	if _, is := b.engine.(mySQL); is {
		running = "LOCK INSTANCE FOR BACKUP"
	}
	for _, statement := range []string{running, "FLUSH TABLES WITH READ LOCK"} {
		lock, end := b.sit(b.local(primary), statement)
		b.refusedUnnoticed(standby, "backup", "switchover", group, "--force")
		if !b.lives(lock) {
			b.t.Errorf("%s was ended", statement)
		}
		end()
		b.stays(primary, "after "+statement)
	}
}

var oddRows atomic.Int32

// transaction is an application's, which has written a row. Its commit returns the query for that row.
func (b *bed) transaction() (commit func() (string, error), err error) {
	db, id := b.application(), 1000+oddRows.Add(1)
	ctx, cancel := context.WithTimeout(b.t.Context(), b.patience())
	tx, err := db.BeginTx(ctx, nil)
	if err == nil {
		_, err = tx.ExecContext(ctx, fmt.Sprintf("INSERT INTO shop.odd VALUES (%d)", id))
	}
	end := func() { cancel(); db.Close() }
	if err != nil {
		end()
		return nil, err
	}
	return func() (string, error) {
		defer end()
		return fmt.Sprintf("SELECT COUNT(*) FROM shop.odd WHERE id = %d", id), tx.Commit()
	}, nil
}

// commitsDuring checks that a transaction that is idle when a move begins is committed, and reaches
// the new primary.
func (b *bed) commitsDuring(standby string, move func()) {
	b.t.Helper()
	commit, err := b.transaction()
	b.must(err)
	var query string
	var thinking sync.WaitGroup
	thinking.Go(func() {
		time.Sleep(2 * time.Second)
		query, err = commit()
	})
	move()
	thinking.Wait()
	b.must(err)
	b.takenBy(standby)
	if n, err := b.do(standby, query); n != "1" {
		b.t.Errorf("the new primary has %q rows of the transaction: %v", n, err)
	}
}

func openTransactionCommits(b *bed, _, standby string) {
	_, end := b.sit(b.application(), "BEGIN", "SELECT COUNT(*) FROM shop.odd") // a reader holds nothing up
	defer end()
	b.commitsDuring(standby, func() { b.switchover(standby) })
}

func transactionOutlivesDaemon(b *bed, primary, standby string) {
	b.commitsDuring(standby, func() { b.must(b.SignalDaemon(primary, syscall.SIGTERM)) })
	b.await("the daemon has ended", func() bool { return !b.Runs(primary) })
}

// overlappingTransactionsCommit keeps some transaction open at every moment.
func overlappingTransactionsCommit(b *bed, _, standby string) {
	var moved atomic.Bool
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() {
			for time.Sleep(time.Duration(i) * 250 * time.Millisecond); !moved.Load(); time.Sleep(pause) {
				commit, err := b.transaction()
				if err != nil {
					continue
				}
				began := time.Now()
				time.Sleep(time.Second)
				if _, err := commit(); err != nil {
					b.t.Errorf("a transaction that had written at %v was cut off: %v", began, err)
				}
			}
		})
	}
	defer clients.Wait()
	defer moved.Store(true)
	time.Sleep(time.Second)
	b.switchover(standby)
	b.takenBy(standby)
}

func endlessTransactionIsRefused(b *bed, primary, standby string) {
	commit, err := b.transaction()
	b.must(err)
	b.refusedUnnoticed("arb", " of app@", "switchover", group, "--to", standby)
	_, err = commit()
	b.must(err)
	b.stays(primary, "after the refusal")
}

// beginDemotion starts a switchover. It returns when the primary keeps new clients out, and waits
// for a transaction that began after the request.
func (b *bed) beginDemotion(standby string) (commit func() (string, error), refusal <-chan string) {
	b.t.Helper()
	first, err := b.transaction()
	b.must(err)
	said, logged := make(chan string, 1), b.logged(lab.Other(standby))
	go func() {
		out, _ := b.ask("arb", "switchover", group, "--to", standby)
		said <- out
	}()
	b.await("the open transactions are listed", func() bool { return logged("waits for open transactions") })
	commit, err = b.transaction()
	b.must(err)
	_, err = first()
	b.must(err)
	b.await("clients are kept out", func() bool { return b.since(now().Add(-time.Second)) == 0 })
	return commit, said
}

// expectUndoneDemotion checks that the switchover is refused for the given reason, and that its
// demotion is undone.
func (b *bed) expectUndoneDemotion(primary string, refusal <-chan string, why string) {
	b.t.Helper()
	if said := <-refusal; !strings.Contains(said, why) {
		b.t.Errorf("the switchover doesn't say %q: %s", why, said)
	}
	b.stays(primary, "after the close was taken back")
}

func lateTransactionIsRefused(b *bed, primary, standby string) {
	commit, refusal := b.beginDemotion(standby)
	b.expectUndoneDemotion(primary, refusal, " of app@")
	_, err := commit()
	b.must(err)
}

func standbyIsBlockedLate(b *bed, primary, standby string) {
	commit, refusal := b.beginDemotion(standby)
	lock, end := b.block(primary, standby)
	defer end()
	_, err := commit()
	b.must(err)
	b.expectUndoneDemotion(primary, refusal, standby+" has not replayed the last writes")
	if !b.lives(lock) {
		b.t.Error("the session on the standby was ended for a switchover")
	}
}

// lastCommitSurvivesStall checks that a reply that was held back for the standby reaches its client
// before the switchover resets the connections.
func lastCommitSurvivesStall(b *bed, primary, standby string) {
	commit, finished := b.beginDemotion(standby)
	logged := b.logged(primary)
	b.signalServer(standby, syscall.SIGSTOP)
	committed := make(chan error, 1)
	go func() {
		_, err := commit()
		committed <- err
	}()
	b.await("replies are held back", func() bool { return logged("blocking replies to clients") })
	b.signalServer(standby, syscall.SIGCONT)
	b.must(<-committed)
	b.t.Log(<-finished)
	b.takenBy(standby)
}

// failsOverDespite cuts the writer's power while an idle session on the partner holds a lock.
func failsOverDespite(statements ...string) befall {
	return func(b *bed, primary, standby string) {
		lock, end := b.sit(b.local(standby), statements...)
		defer end()
		b.more(20)
		b.must(b.PowerOff(primary))
		b.takeOverEnds(lock, standby)
	}
}

// failsOverDespiteLateLock takes a lock after all is applied, so it blocks only the new primary's
// clients.
func failsOverDespiteLateLock(b *bed, primary, standby string) {
	b.must(b.PowerOff(primary))
	time.Sleep(time.Second) // all is applied, and the lease still runs
	lock, end := b.sit(b.local(standby), "FLUSH TABLES WITH READ LOCK")
	defer end()
	b.takeOverEnds(lock, standby)
}

// failsOverDespiteReader has a reader on the standby block a schema change. An idle client stays
// connected.
func failsOverDespiteReader(b *bed, primary, standby string) {
	reader, end := b.sit(b.local(standby), "BEGIN", "SELECT COUNT(*) FROM shop.odd")
	defer end()
	user := "root"
	if _, is := b.engine.(mariaDB); is { // an administrator's session is read-only there, so it must end
		user = "app"
	}
	idle, end := b.sit(b.engine.open(user, b.dialer(standby)))
	defer end()
	_, err := b.do(primary, "ALTER TABLE shop.odd COMMENT 'changed'")
	b.must(err)
	b.must(b.PowerOff(primary))
	b.takeOverEnds(reader, standby)
	if !b.lives(idle) {
		b.t.Error("a session without a lock was ended")
	}
}

func (b *bed) takeOverEnds(session *sql.Conn, standby string) {
	b.t.Helper()
	b.takenBy(standby)
	if b.lives(session) {
		b.t.Error("the session with the lock is still there")
	}
	if log, _ := os.ReadFile(b.Log(standby)); !strings.Contains(string(log), "terminating a session that blocks the promotion") {
		b.t.Error("the log doesn't name the session")
	}
}

// replayIsBlocked is how a refusal describes a standby after blockApplier.
func (b *bed) replayIsBlocked() string {
	if b.isPostgreSQL() {
		return "WAL replay is blocked by a query"
	}
	return "SQL thread is waiting for"
}
