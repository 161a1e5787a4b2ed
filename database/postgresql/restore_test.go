package postgresql

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestRestore uses pgBackRest. The servers have no restore_command of their own.
func TestRestore(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	program, err := postgres.PgBackRest()
	need.Available(t, err)
	store, err := newDir()
	must(t, err)
	tool := program + " --config=" + store + "/conf --stanza=shop "
	a, b := newNode(t, "a", "archive_mode = on", "archive_command = '"+tool+"archive-push %p'"), newNode(t, "b")
	must(t, os.WriteFile(store+"/conf", fmt.Appendf(nil, "[global]\nrepo1-path=%[1]s/data\nrepo1-bundle=y\nlock-path=%[1]s/run\ncompress-type=lz4\nstart-fast=y\nlog-level-file=off\n"+
		"[shop]\npg1-path=%s\npg1-socket-path=%s\npg1-port=%d\n", store, a.pg.o.Data, a.pg.o.Socket, a.pg.o.Port), 0o644))
	run := func(script string) {
		t.Helper()
		r, err := proc.Run(a.ctx(), proc.Command{Path: "/bin/sh", Args: []string{"-ec", script}, Env: proc.Env(), User: a.pg.owner})
		if strings.Contains(string(r.Output), "unexpected control version") {
			tier.Skip(t, tier.Inapplicable, "this pgBackRest is older than this PostgreSQL")
		} else if err != nil || r.Code != 0 {
			t.Fatalf("%s: %v: %s", script, err, r.Output)
		}
	}
	run(tool + "--no-online stanza-create")
	b.promote()
	b.do("INSERT INTO public.orders VALUES (1, 'old')")
	must(t, b.Demote(b.ctx(), false))
	run("cp -r " + b.pg.o.Data + " " + store + "/run/forked")
	must(t, b.Start(b.ctx(), database.Replica))
	a.promote()
	p := drivertest.Pair{T: t, Ctx: b.ctx, Primary: a.Server, To: b.Server, At: a.peer}
	p.Heartbeat()
	run(tool + "--type=full backup")
	a.do("INSERT INTO public.orders VALUES (2, 'new')", "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()")
	has := func(want string) {
		t.Helper()
		if got := b.get("SELECT string_agg(who, ' ') FROM public.orders"); got != want {
			t.Fatalf("rows of %s, want %s", got, want)
		}
	}
	p.Restore(a.pg.programs.Dir()+`/initdb -D "$SOLEVIP_TARGET" --no-sync`, database.ErrOtherDatabase)
	p.Restore("cp -r "+store+`/run/forked/. "$SOLEVIP_TARGET"`, database.ErrNoAncestor)
	has("old")

	t.Log("only the archive has the log since the backup, and a recovery target is dropped")
	last := a.get("pg_walfile_name(pg_switch_wal())")
	a.await("the primary has deleted that log", func() bool {
		a.do("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active", "SELECT pg_switch_wal()", "CHECKPOINT")
		_, err := os.Stat(a.pg.data().WALPath(last))
		return err != nil
	})
	restore := tool + `--pg1-path="$SOLEVIP_TARGET" --tablespace-map-all="$SOLEVIP_TABLESPACES" --type=immediate restore`
	p.Restore(restore, nil)
	if has("new"); b.get("current_setting('restore_command')") != "" {
		t.Error("the backup's restore_command stays")
	}

	t.Log("a standby with a delay catches up, and keeps the delay, also when a backup is refused")
	b.do("ALTER SYSTEM SET recovery_min_apply_delay = '1h'", "SELECT pg_reload_conf()")
	p.Restore(restore, nil)
	a.do("INSERT INTO public.orders VALUES (3, 'not due')")
	written := a.get("pg_current_wal_lsn()")
	b.await("it has received the row", func() bool { return b.get("pg_last_wal_receive_lsn() >= '"+written+"'") == "true" })
	run("rm " + store + "/data/archive/shop/*/*/" + last + "*")
	p.Restore(restore, database.ErrTooOld)
	_ = b.Follow(b.ctx(), a.peer, false) // it may have to wait for its delay
	has("new")
}
