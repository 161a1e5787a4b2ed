package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestPostgreSQLsTools moves a pair that has an archive, a pooler or a delay.
func TestPostgreSQLsTools(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if *inProduction {
		tier.Skip(t, tier.Inapplicable, "these scenarios bring their own archive and pooler")
	}
	for _, s := range []scenario{
		{name: "65 moves while pgBackRest fails", o: options{archive: true}, befall: movesWithBacklog("n")},
		{name: "66 moves while pgBackRest fails, asynchronous", o: options{archive: true}, befall: movesWithBacklog("y")},
		{name: "67 switchovers behind PgBouncer", befall: inTurn(movesBehindPool("session", "6432"), movesBehindPool("transaction", "6433"))},
		{name: "68 failover past a query and a restore_command that hang", befall: failsOverPastObstacles},
		{name: "69 a delayed standby restarts", befall: keepsDelay},
	} {
		playOn(t, onPostgreSQL, 0, builtIn{}, s)
	}
}

const repositorySettings = `[global]
repo1-path=%s
archive-async=%s
spool-path=/srv/run/spool
lock-path=/srv/run/pgbackrest
compress-type=lz4
start-fast=y
log-level-file=off
log-level-stderr=error
[shop]
`

// newRepository has both servers archive with pgBackRest. That fails on a machine which has the file
// "down". It returns how to run the program.
func (b *bed) newRepository(async string) (run func(host string, args ...string)) {
	b.t.Helper()
	program, err := postgres.PgBackRest()
	b.must(err)
	dir, owner := filepath.Join(b.Dir, "repository"), postgres.Owner()
	b.must(exec.Command("install", "-d", "-o", owner, dir, b.file(restoreHost, "run")).Run())
	b.must(os.WriteFile(dir+"/conf", fmt.Appendf(nil, repositorySettings, dir, async), 0o644))
	tool := []string{program, "--config=" + dir + "/conf", "--stanza=shop", "--pg1-path=/srv/data"}
	run = func(host string, args ...string) {
		b.t.Helper()
		argv := append([]string{"setpriv", "--reuid=" + owner, "--regid=" + owner, "--init-groups"}, tool...)
		b.must(b.runTool(b.t.Context(), host, append(argv, args...)...))
	}
	run(b.primaryNode(), append(asPostgres, "stanza-create")...)
	for _, node := range b.servers {
		b.insist(node, []string{
			"ALTER SYSTEM SET archive_command = 'test ! -e /srv/down && " + strings.Join(tool, " ") + " archive-push %p'",
			"ALTER SYSTEM SET restore_command = '" + strings.Join(tool, " ") + " archive-get %f %p'", "SELECT pg_reload_conf()",
		})
	}
	return run
}

var asPostgres = []string{"--pg1-socket-path=/srv/run", "--pg1-user=postgres"}

// movesWithBacklog leaves unarchived files on the writer at a switchover, and on the next one when its
// power is cut. A restore across all three timelines has every row, without the dead machine.
func movesWithBacklog(async string) befall {
	return func(b *bed, primary, standby string) {
		pgBackRest := b.newRepository(async)
		pgBackRest(primary, append(asPostgres, "--type=full", "backup")...)
		fallBehind := func(node string) {
			b.must(os.WriteFile(b.file(node, "down"), nil, 0o644))
			for range 2 {
				b.more(50)
				b.say(node, rotateLog)
			}
			b.heartbeats(node, 2)
		}
		fallBehind(primary)
		b.tells(primary, "the archiver fails on")
		b.must(b.by.paired(b))
		b.switchover(standby)
		b.takenBy(standby)
		b.must(b.by.paired(b))
		pgBackRest(standby, append(asPostgres, "check")...)

		b.must(os.Remove(b.file(primary, "down")))
		fallBehind(standby)
		b.must(b.by.paired(b))
		b.must(b.PowerOff(standby))
		b.takenBy(primary)
		acks := b.acked()
		_, err := b.do(primary, "SELECT pg_create_restore_point('after')")
		b.must(err)
		pgBackRest(primary, append(asPostgres, "check")...)
		b.await("the archiver has caught up", func() bool {
			ready, _ := filepath.Glob(b.file(primary, "data/pg_wal/archive_status/*.ready"))
			return len(ready) == 0
		})

		b.must(exec.Command("install", "-d", "-m", "700", "-o", postgres.Owner(), b.file(restoreHost, "data")).Run())
		pgBackRest(restoreHost, "--type=name", "--target=after", "--target-action=promote", "--archive-mode=off", "restore")
		b.must(b.engine.furnish(b.file(restoreHost), lab.Node{Name: restoreHost}))
		_, err = b.RunOn(b.t.Context(), restoreHost, private+"/server", "start", "-c", "synchronous_standby_names=")
		b.must(err)
		b.await("the restore reaches its target", func() bool {
			time.Sleep(200 * time.Millisecond)
			is, _ := b.do(restoreHost, b.engine.say(closed)...)
			return is == "0"
		})
		if lost := b.rows(restoreHost).lost(acks); len(lost) > 0 {
			b.t.Errorf("the restore lacks %d of %d acknowledged writes", len(lost), len(acks))
		}
		b.removeServer(restoreHost)
		b.must(os.Remove(b.file(standby, "down")))
		b.whole()
		b.needsNobody()
	}
}

// movesBehindPool has a transaction open in PgBouncer: first it outlasts a switchover, then it ends
// during one. After each, the pool writes again by itself.
func movesBehindPool(mode, port string) befall {
	return func(b *bed, primary, standby string) {
		program, err := postgres.PgBouncer()
		b.must(err)
		settings := strings.Replace(fmt.Sprintf(pgBouncerSettings, lab.VIP, port), "= transaction", "= "+mode, 1)
		b.must(os.MkdirAll(b.file(appHost), 0o755))
		b.must(os.WriteFile(b.file(appHost, mode+".ini"), []byte(settings), 0o644))
		ctx, stop := context.WithCancel(b.t.Context())
		ended := make(chan error)
		go func() { ended <- b.runTool(ctx, appHost, program, "--user", postgres.Owner(), private+"/"+mode+".ini") }()
		defer func() { stop(); b.t.Log(<-ended, err) }()
		db := b.engine.open("app", func(ctx context.Context) (net.Conn, error) { return b.Dial(ctx, appHost, "127.0.0.1:"+port) })
		defer db.Close()
		begin := func(statement string) (tx *sql.Tx) {
			b.await("the pool takes "+statement, func() bool {
				if tx, err = db.BeginTx(ctx, nil); err != nil {
					return false
				}
				if _, err = tx.ExecContext(ctx, statement); err != nil {
					tx.Rollback()
				}
				return err == nil
			})
			return tx
		}
		const nothing = "UPDATE odd SET id = id WHERE false" // a read-only session refuses it

		open := begin("INSERT INTO odd VALUES (" + port + ")")
		var session string
		b.must(open.QueryRowContext(ctx, "SELECT 'session ' || pg_backend_pid() || ' of app'").Scan(&session))
		b.must(begin(nothing).Commit())
		b.await("a switchover is refused for "+session, func() bool {
			said, err := b.ask(standby, "switchover", group, "--to", standby)
			if err == nil {
				b.t.Fatalf("the switchover has cut a transaction off: %s", said)
			}
			return strings.Contains(said+err.Error(), session)
		})
		b.stays(primary, "after a refused switchover")
		b.must(begin(nothing).Commit())
		b.must(b.by.paired(b))

		committed := make(chan error)
		time.AfterFunc(3*time.Second, func() { committed <- open.Commit() })
		b.switchover(standby)
		b.must(<-committed)
		b.takenBy(standby)
		first, second := begin(nothing), begin(nothing) // both of the pool's connections
		b.must(first.Commit())
		b.must(second.Commit())
		if got, err := b.do(standby, "SELECT count(*) FROM shop.odd WHERE id = "+port); got != "1" {
			b.t.Errorf("the transaction that had begun is lost: %q, %v", got, err)
		}
	}
}

func failsOverPastObstacles(b *bed, primary, standby string) {
	for _, node := range b.servers {
		b.insist(node, []string{"ALTER SYSTEM SET restore_command = 'sleep 600'", "SELECT pg_reload_conf()"})
	}
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	b.whole()
	defer b.begin(primary, blockApplier)()
	b.say(standby, meetBlock)
	b.tells(primary, "blocked by a query")
	b.must(b.PowerOff(standby))
	b.takenBy(primary)
}

func keepsDelay(b *bed, primary, standby string) {
	b.say(standby, delayApplier)
	b.withoutStandby(primary, "with a delayed standby")
	b.more(100)
	applied := b.lastHeartbeat(standby)
	b.must(b.PowerOff(standby))
	b.must(b.PowerOn(standby))
	b.tells(standby, "which recovery_min_apply_delay holds back")
	b.noSwitchover(primary, standby, "to a delayed standby")
	if delay, err := b.do(standby, "SELECT current_setting('recovery_min_apply_delay')"); delay != "1h" || b.lastHeartbeat(standby) > applied {
		b.t.Errorf("the delay is %q, %v, or the standby has applied commits early", delay, err)
	}
	b.insist(standby, []string{"ALTER SYSTEM RESET recovery_min_apply_delay", "SELECT pg_reload_conf()"})
}
