package db_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// fromBackups is solevip with a rebuild_command. The further member gets its first data by that.
type fromBackups struct {
	builtIn
	// first takes the place of that first db init. It may be nil.
	first func(*bed)
}

func (fromBackups) options(lo *lab.Options, e engine, _ options) {
	keys := fmt.Sprintf("%s, control: %s/server, rebuild_command: %[2]s/restore", e.mapping(), private)
	lo.Group = append(lo.Group, "database: {"+keys+", rebuild_on_missing_log: false}") // the tests rebuild by hand
	lo.Init = nil
}

// settings have no restore_command, so a backup must bring pgBackRest's.
func (fromBackups) settings(e engine) string {
	if _, is := e.(postgreSQL); is {
		return e.promise() + "\narchive_mode = on\narchive_command = '/srv/backups/pgbackrest archive-push %p'"
	}
	return e.promise()
}

func (fromBackups) prepare(b *bed) error {
	b.shell("", `install -d -m 1777 "$0"`, b.backups())
	for _, node := range b.servers {
		b.must(os.Symlink(b.backups(), b.file(node, "backups")))
	}
	b.restoreBy("exit 1")
	if _, is := b.engine.(postgreSQL); !is {
		return nil
	}
	program, err := postgres.PgBackRest()
	b.must(err)
	const settings = "[global]\nrepo1-path=%s/repo\ncompress-type=lz4\nstart-fast=y\nlock-path=/srv/run/pgbackrest\nlog-level-file=off\n[shop]\n"
	b.must(os.WriteFile(b.backups()+"/conf", fmt.Appendf(nil, settings+"pg1-path=/srv/data\npg1-socket-path=/srv/run\npg1-user=postgres\n", b.backups()), 0o644))
	return os.WriteFile(b.backups()+"/pgbackrest", fmt.Appendf(nil, "#!/bin/sh\nexec %s --config=%s/conf --stanza=shop \"$@\"\n", program, b.backups()), 0o755)
}

func (m fromBackups) pair(b *bed) error {
	b.must(b.startServers())
	if _, is := b.engine.(postgreSQL); is {
		if err := b.pgBackRest(members[0], "stanza-create"); err != nil && strings.Contains(err.Error(), "unexpected control version") {
			tier.Skip(b.t, tier.Inapplicable, "this pgBackRest is older than this PostgreSQL")
		}
	}
	if m.first != nil {
		m.first(b)
		return nil
	}
	b.must(b.initFirst())
	b.await("the first heartbeat", func() bool { return b.lastHeartbeat(members[0]) > 1 })
	b.restoreBy(b.takeBackup(members[0]))
	return b.command(members[1], "db", "init", group, "--yes")
}

func (b *bed) backups() string { return filepath.Join(b.Dir, "backups") }

// shell runs a script on a machine, or beside all of them.
func (b *bed) shell(node, script string, args ...string) {
	b.t.Helper()
	args = append([]string{"sh", "-ec", script}, args...)
	if node != "" {
		_, err := b.RunOn(b.t.Context(), node, args...)
		b.must(err)
	} else if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
		b.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func (b *bed) pgBackRest(node string, args ...string) error {
	owner := postgres.Owner()
	_, err := b.RunOn(b.t.Context(), node, append([]string{"setpriv", "--reuid=" + owner, "--regid=" + owner, "--init-groups", "/srv/backups/pgbackrest"}, args...)...)
	return err
}

// restoreBy makes a script the rebuild_command of all members.
func (b *bed) restoreBy(script string) {
	for _, node := range b.servers { // a file that this process writes could be busy in a child of another test
		b.shell("", `printf '#!/bin/sh\nset -e\n%s\n' "$1" >"$0"; chmod 755 "$0"`, b.file(node, "restore"), script)
	}
}

// takeBackup returns the script that restores it, as docs/database-operation.md has it.
func (b *bed) takeBackup(node string) (script string) {
	b.t.Helper()
	dir := filepath.Join(b.backups(), unique())
	switch b.engine.(type) {
	case postgreSQL:
		b.must(b.pgBackRest(node, "--type=full", "backup"))
		sets, _ := filepath.Glob(b.backups() + "/repo/backup/shop/*F")
		return `/srv/backups/pgbackrest --set=` + filepath.Base(slices.Max(sets)) + ` --pg1-path="$SOLEVIP_TARGET" --tablespace-map-all="$SOLEVIP_TABLESPACES" restore`
	case mySQL:
		_, err := b.do(node, "CLONE LOCAL DATA DIRECTORY = '"+dir+"'")
		b.must(err)
		return `cp -r ` + dir + `/. "$SOLEVIP_TARGET"`
	}
	b.shell(node, `mariadb-backup --no-defaults --backup --user=root --socket=/srv/mysqld.sock --datadir=/srv/data --stream=mbstream --target-dir="$0.work" >"$0"`, dir)
	return `mbstream -x -C "$SOLEVIP_TARGET" <` + dir
}

// refusesBackup checks that db rebuild gives a reason, and that the node has its old data as before.
func (b *bed) refusesBackup(node, script, reason string) {
	b.t.Helper()
	b.restoreBy(script)
	mark := b.file(node, "data", "only-in-the-old-data")
	b.must(os.WriteFile(mark, nil, 0o644))
	const oldData = "data-extra-????????-??????" // not the transactions of an abandoned backup, which may be saved
	kept, _ := filepath.Glob(b.file(node, oldData))
	out, err := b.ask(node, "db", "rebuild", group)
	if b.t.Logf("%s%v", out, err); err == nil || !strings.Contains(out+err.Error(), reason) {
		b.t.Fatalf("db rebuild with %q doesn't say %q", script, reason)
	}
	b.hasOldData(node, mark)
	if now, _ := filepath.Glob(b.file(node, oldData)); len(now) > len(kept) {
		b.t.Errorf("the old data were put aside: %v", now)
	}
}

func (b *bed) hasOldData(node, mark string) {
	b.t.Helper()
	b.await("nothing of the backup is left on "+node, func() bool {
		left, _ := filepath.Glob(b.file(node, "*", ".solevip-*"))
		return len(left) == 0
	})
	b.must(os.Remove(mark))
	b.must(b.up(node))
}

// rebuilds checks that a node becomes the partner by db rebuild, and that the phases were named.
func (b *bed) rebuilds(node string, says string, flags ...string) {
	b.t.Helper()
	out := b.mustAsk(node, append([]string{"db", "rebuild", group}, flags...)...)
	if b.t.Log(out); !strings.Contains(out, says) {
		b.t.Errorf("db rebuild doesn't say %q", says)
	}
	b.whole()
	b.hasAll(node)
}

// TestANewDisk empties the partner's data directory, and restarts its machine. The settings stay, as
// they do in /etc.
func TestANewDisk(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, 0, builtIn{},
		scenario{name: "the standby gets a new, empty disk", befall: func(b *bed, primary, standby string) {
			epoch := b.epoch(primary)
			b.must(b.PowerOff(standby))
			b.shell("", `find "$0" -mindepth 1 ! -name postgresql.conf -delete`, b.file(standby, "data"))
			b.must(b.PowerOn(standby))
			b.rebuild(standby)
			b.must(b.by.paired(b))
			b.sameEpoch(primary, epoch)
		}})
}

// TestBackups rebuilds the partner from good backups and from bad ones.
func TestBackups(t *testing.T) {
	tier.Long(t)
	if !*all {
		tier.Skip(t, tier.Elsewhere, "make test-db plays it")
	}
	t.Parallel()
	for _, o := range []options{{}, {mysql: true}, {postgresql: true}} {
		for name, befall := range map[string]func(*bed, string, string){
			"the command fails": commandFails, "the backup is unfit": backupIsIneligible, "the log has a gap": backupPredatesGap,
		} {
			t.Run(o.kind()+", "+name, func(t *testing.T) {
				if t.Parallel(); o.postgresql && name == "the log has a gap" || *inProduction {
					tier.Skip(t, tier.Inapplicable, "PostgreSQL's log has no gaps, and the production profile has backups of its own")
				}
				b := newBed(t, fromBackups{}, o)
				b.load.eased.Store(true)
				b.mustKeep(scenario{name: "rebuild from a backup: " + name + " (" + o.kind() + ")", befall: befall})
			})
		}
	}
}

func commandFails(b *bed, primary, standby string) {
	good := b.takeBackup(primary)
	b.refusesBackup(standby, "echo no such backup; exit 3", "no such backup")
	b.refusesBackup(standby, "true", "left an empty directory")
	b.refusesBackup(standby, `echo x >"$SOLEVIP_TARGET/x"`, "left no data directory")

	b.t.Log("db status shows a command that takes long, and an interrupt ends it")
	mark := b.file(standby, "data", "only-in-the-old-data")
	b.must(os.WriteFile(mark, nil, 0o644))
	b.restoreBy(`while :; do head -c 100000 /dev/zero >>"$SOLEVIP_TARGET/x"; sleep 0.2; done`)
	ctx, interrupt := context.WithCancel(b.t.Context())
	defer interrupt()
	slow := b.On(ctx, standby, b.Binary, "db", "rebuild", group, "--run-dir", b.RunDir(standby))
	b.must(slow.Start())
	b.await("db status has bytes, a rate and the time left", func() bool {
		s := b.databaseStatus(standby).Server
		return s != nil && s.Copying.Bytes > 0 && s.Copying.BytesPerSecond > 0 && s.Copying.LeftMS > 0
	})
	b.tells(standby, "/s, ")
	b.showsRows("arb", map[string]string{standby: ".* rebuilding .*"})
	interrupt()
	_ = slow.Wait() // it was killed
	b.hasOldData(standby, mark)

	b.rebuilds(standby, "rebuilt from a base backup of "+primary, "--from-writer")
	b.restoreBy(good)
	b.rebuilds(standby, "rebuilt from your backup")

	b.t.Log("a take-over doesn't wait for the command")
	b.restoreBy("exec sleep 1000")
	waits := b.On(b.t.Context(), standby, b.Binary, "db", "rebuild", group, "--run-dir", b.RunDir(standby))
	b.must(waits.Start())
	b.tells(standby, "restoring the backup with rebuild_command")
	b.must(b.PowerOff(primary))
	b.takenBy(standby)
	if waits.Wait() == nil {
		b.t.Error("db rebuild succeeded on the new primary")
	}
}

func backupIsIneligible(b *bed, primary, standby string) {
	old := b.takeBackup(primary)
	var other, abandoned string
	coldCopy := func() { // of a writer that died with commits which nobody else has
		b.diesWithTail(primary, standby)
		abandoned = `cp -r ` + b.backups() + `/cold/. "$SOLEVIP_TARGET"`
		b.shell("", `cp -r "$0" "$1"; chmod -R a+rX "$1"`, b.file(primary, "data"), b.backups()+"/cold")
		b.whole()
		primary, standby = standby, primary
	}
	switch e := b.engine.(type) {
	case postgreSQL:
		other = e.programs() + `/initdb -D "$SOLEVIP_TARGET" --no-sync`
		coldCopy()
	case mySQL:
		other = `cp -r ` + seeds[e.port()].dir + `/. "$SOLEVIP_TARGET"`
		coldCopy() // its tail is only prepared, and a start without the binary log rolls that back
		b.restoreBy(abandoned)
		b.rebuilds(standby, "rebuilt from your backup")
		there, have := b.rows(standby), b.rows(primary)
		for id, n := range there {
			if have[id] != n {
				b.t.Fatalf("%s has row %d %d times, and the primary %d times", standby, id, n, have[id])
			}
		}
		b.mustAsk(primary, "maintenance", "on", "--reason", "the standby is to stand still")
		_, err := b.do(standby, "STOP REPLICA", "SET GLOBAL super_read_only = OFF", "INSERT INTO shop.odd VALUES (77)")
		b.must(err)
		abandoned = b.takeBackup(standby)
		b.mustAsk(primary, "maintenance", "off")
		b.restoreBy(old)
		b.rebuilds(standby, "rebuilt from your backup")
	default:
		_, err := b.do(standby, "SET sql_log_bin = 0", "CREATE TABLE shop.copied AS SELECT * FROM solevip.heartbeat")
		b.must(err)
		b.mustAsk(primary, "maintenance", "on", "--reason", "the standby is to stand still")
		_, err = b.do(standby, "STOP SLAVE", "SET sql_log_bin = 0", "UPDATE solevip.heartbeat SET data = 'other'")
		b.must(err)
		other = b.takeBackup(standby)
		_, err = b.do(standby, "UPDATE solevip.heartbeat SET data = (SELECT data FROM shop.copied)") // logged, so the writer lacks it
		b.must(err)
		abandoned = b.takeBackup(standby)
		b.mustAsk(primary, "maintenance", "off")
		b.restoreBy(old)
		b.rebuilds(standby, "rebuilt from your backup")
	}
	b.refusesBackup(standby, other, "another database")
	b.refusesBackup(standby, abandoned, "abandoned timeline")
	b.whole()

	b.t.Log("a backup from before the failover catches up; with PostgreSQL from the archive alone")
	_, archives := b.engine.(postgreSQL)
	if b.restoreBy(old); archives {
		b.archives(primary, b.say(primary, rotateLog))
		b.say(primary, purgeLogs)
	}
	b.rebuilds(standby, "rebuilt from your backup")
	if archives {
		if command, _ := b.do(standby, "SELECT current_setting('restore_command')"); command != "" {
			b.t.Errorf("the backup's restore_command stays: %s", command)
		}
		b.shell("", `find "$0" -name '00000002????????????????-*' -delete`, b.backups()+"/repo/archive")
	} else {
		b.say(primary, purgeLogs)
	}
	b.refusesBackup(standby, old, "too old to catch up")
	if b.restoreBy(b.takeBackup(primary)); archives {
		b.rebuilds(standby, "rebuilt from your backup")
	}
}

// backupPredatesGap has the primary use its GTIDs again, so that the position of an old backup fits.
func backupPredatesGap(b *bed, primary, standby string) {
	old := b.takeBackup(primary)
	reset := "RESET MASTER"
	version, err := b.do(primary, "SELECT @@version")
	b.must(err)
	if _, is := b.engine.(mySQL); is && !strings.HasPrefix(version, "8.0.") {
		reset = "RESET BINARY LOGS AND GTIDS"
	}
	before := len(b.acked())
	b.load.eased.Store(false)
	_, err = b.do(primary, reset)
	b.must(err)
	b.withoutStandby(primary, "after the gap")
	b.more(2*before + 500)
	b.load.eased.Store(true)
	b.await("a copy ends the gap", func() bool {
		time.Sleep(time.Second)
		return b.command(standby, "db", "rebuild", group, "--from-writer") == nil
	})
	b.whole()
	b.refusesBackup(standby, old, "predates a gap")
	b.whole()
	b.restoreBy(b.takeBackup(primary))
	b.rebuilds(standby, "rebuilt from your backup")
}

// TestTablespaces has the rows in a tablespace, the log behind a link, and a link to a certificate.
func TestTablespaces(t *testing.T) {
	tier.Long(t)
	if !*all || *inProduction {
		tier.Skip(t, tier.Elsewhere, "make test-db plays it, in the plain profile")
	}
	t.Parallel()
	b := newBed(t, fromBackups{first: initWithTablespace}, options{postgresql: true})
	b.load.eased.Store(true)
	b.mustKeep(scenario{name: "tablespaces and links (PostgreSQL)", befall: func(b *bed, primary, standby string) {
		b.t.Log("the standby lacks the directory of a new tablespace")
		b.makeSpace(primary, "later")
		_, err := b.do(primary, "CREATE TABLESPACE later LOCATION '/srv/later'", "ALTER TABLE shop.odd SET TABLESPACE later")
		b.must(err)
		b.tells(standby, "the directory /srv/later of the tablespace")
		b.stays(primary, "without its standby")
		b.makeSpace(standby, "later")
		b.whole()

		good := b.takeBackup(primary)
		b.refusesBackup(standby, good+"; exit 1", "rebuild_command failed")
		b.restoreBy(good)
		b.rebuilds(standby, "rebuilt from your backup")
		b.rebuilds(standby, "rebuilt from a base backup", "--from-writer")
		for range 2 {
			oldPrimaryHasTail(b, primary, standby)
			primary, standby = standby, primary
		}
		if kept, _ := filepath.Glob(b.file(standby, "data-extra-*", "pg_tblspc", "*", "PG_*")); len(kept) != 4 {
			b.t.Errorf("two old data with two tablespaces each were to be kept: %v", kept)
		}
		for _, node := range b.servers {
			for link, want := range map[string]string{"pg_wal": "/srv/wal", "server.crt": "/srv/own.crt"} {
				if target, err := os.Readlink(b.file(node, "data", link)); target != want {
					b.t.Errorf("%s of %s leads to %q: %v", link, node, target, err)
				}
			}
			if text, _ := os.ReadFile(b.file(node, "own.crt")); string(text) != node {
				b.t.Errorf("the certificate of %s is %q", node, text)
			}
		}
	}})
}

// makeSpace makes a directory as a new file system has it.
func (b *bed) makeSpace(node, name string) {
	b.shell("", `install -d -m 700 -o "$1" "$0"; install -d -m 700 "$0/lost+found"`, b.file(node, name), postgres.Owner())
}

func initWithTablespace(b *bed) {
	first, second := members[0], members[1]
	for _, node := range b.servers {
		b.shell(node, `/srv/server stop; mv /srv/data/pg_wal /srv/wal; ln -s /srv/wal /srv/data/pg_wal
			printf %s "$0" >/srv/own.crt; ln -s /srv/own.crt /srv/data/server.crt; /srv/server start -c port=5432`, node)
	}
	b.must(b.up(b.servers...))
	b.makeSpace(first, "fast")
	_, err := b.do(first, "CREATE TABLESPACE fast LOCATION '/srv/fast'", "ALTER TABLE shop.orders SET TABLESPACE fast")
	b.must(err)
	b.must(b.initFirst())
	out, err := b.ask(second, "db", "init", group, "--yes", "--from-writer")
	if err == nil || !strings.Contains(out+err.Error(), "the directory /srv/fast of the tablespace fast is missing") {
		b.t.Fatalf("db init without the directory: %v: %s", err, out)
	}
	b.makeSpace(second, "fast")
	b.must(b.command(second, "db", "init", group, "--yes", "--from-writer"))
}
