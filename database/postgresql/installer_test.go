package postgresql

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestSetupRestart: the restart of an open server keeps its unlogged tables, and one that fails is
// taken back.
func TestSetupRestart(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.do("CREATE UNLOGGED TABLE public.sessions AS SELECT 1 AS id")
	plan := database.Plan{Group: "shop", Data: true}
	if cautions, err := a.Cautions(a.ctx(), plan); err != nil || len(cautions) != 1 || !strings.Contains(cautions[0].Text, "public.sessions in postgres") {
		t.Errorf("cautions: %v, %v", cautions, err)
	}
	if contents, err := a.Contents(a.ctx()); err != nil || len(contents) != 1 || contents[0].Bytes < 1<<20 {
		t.Errorf("contents: %v, %v", contents, err)
	}
	a.do("CREATE TABLESPACE fast LOCATION " + pgsql.Quote(a.dir+"/run"))
	if cautions, err := a.Cautions(a.ctx(), plan); err != nil || len(cautions) != 1 || strings.Contains(text(dbstate.State{Problems: cautions}), "tablespace") {
		t.Errorf("cautions: %v, %v", cautions, err)
	}
	if steps, err := a.Setup(a.ctx(), database.Plan{Managed: true, Replaced: true}); err != nil || len(steps) != 1 {
		t.Errorf("a server that gets a copy is restarted: %v, %v", steps, err)
	}
	asBefore := func() {
		t.Helper()
		if !a.check().Writable || a.get("SELECT count(*) FROM public.sessions") != "1" || a.get("current_setting('listen_addresses')") != "127.0.0.1" {
			t.Fatal("the server isn't as it was")
		}
	}
	steps, err := a.Setup(a.ctx(), plan) // for listen_addresses
	must(t, err)
	restart := steps[len(steps)-1]
	must(t, restart.Do(a.ctx()))
	asBefore()
	file, err := os.OpenFile(a.pg.data().Path(datadir.SettingsFile), os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	defer file.Close()
	_, err = file.WriteString("listen_addresses = 'unclosed\n")
	must(t, err)
	if err := restart.Do(a.ctx()); err == nil {
		t.Fatal("the server starts with a broken setting")
	}
	must(t, restart.Undo(a.ctx()))
	asBefore()
}

// TestCopyKeepsLinkedLog: a log on a disk of its own stays there.
func TestCopyKeepsLinkedLog(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a, b := newNode(t, "a"), newNode(t, "b")
	must(t, os.Rename(b.pg.data().Path("pg_wal"), b.dir+"/disk"))
	must(t, os.Symlink(b.dir+"/disk", b.pg.data().Path("pg_wal")))
	a.promote()
	a.do("INSERT INTO public.orders VALUES (1, 'a')")
	must(t, a.copyTo(b, 0))
	if target, err := os.Readlink(b.pg.data().Path("pg_wal")); target != b.dir+"/disk" || b.get("SELECT who FROM public.orders") != "a" {
		t.Errorf("pg_wal leads to %q: %v", target, err)
	}
}

func TestARollbackRemovesEverySetting(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newNode(t, "a")
	a.promote()
	a.do("ALTER SYSTEM SET wal_receiver_timeout = '77s'", "SELECT pg_reload_conf()") // needs no restart
	a.await("the setting", func() bool { return a.get("current_setting('wal_receiver_timeout')") == "77s" })
	steps, err := a.Setup(a.ctx(), database.Plan{Data: true})
	must(t, err)
	settings := steps[len(steps)-2]
	must(t, settings.Do(a.ctx()))
	must(t, settings.Undo(a.ctx()))
	if text, err := a.pg.data().Read(datadir.SettingsFile); !strings.Contains(string(text), "77s") || !strings.Contains(settings.Text, "wal_receiver_timeout") {
		t.Errorf("after the rollback of %q: %v\n%s", settings.Text, err, text)
	}
}
