package postgresql

import (
	"os"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/dbsearch"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestARehearsalFindsWhatAPromotionWouldMeet(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	again := func() { b.rehearser.configuration, b.rehearser.databases = rehearsal.Survey{}, dbsearch.Search{} }
	file := b.dir + "/data/postgresql.auto.conf"
	before, err := os.Stat(file)
	must(t, err)
	drivertest.Passes(t, a)
	drivertest.Passes(t, b)
	if after, _ := os.Stat(file); !os.SameFile(before, after) || after.ModTime() != before.ModTime() {
		t.Error("the rehearsal has rewritten postgresql.auto.conf")
	}
	if log, _ := os.ReadFile(b.dir + "/log"); strings.Contains(string(log), "rehearsal") {
		t.Errorf("the server has logged the expected error:\n%s", log)
	}

	for _, path := range []string{file, b.dir + "/data"} {
		info, err := os.Stat(path)
		must(t, err)
		must(t, os.Chmod(path, info.Mode()&^0o222))
		drivertest.Finds(t, b, problem.CannotConfigure, path+": permission denied")
		must(t, os.Chmod(path, info.Mode()))
		drivertest.Passes(t, b)
	}

	settings, err := os.ReadFile(b.dir + "/data/postgresql.conf")
	must(t, err)
	reload := func(more string) {
		must(t, os.WriteFile(b.dir+"/data/postgresql.conf", append(settings, more...), 0o600))
		b.do("SELECT pg_reload_conf()")
	}
	reload("default_transaction_read_only = on\n")
	drivertest.Finds(t, b, problem.StaysReadOnly, "postgresql.conf")
	if b.get("current_setting('server_version_num')::int >= 170000") == "true" {
		must(t, os.WriteFile(b.dir+"/data/postgresql.conf", append(settings, "allow_alter_system = off\n"...), 0o600))
		drivertest.Finds(t, b, problem.CannotConfigure, "the next reload")
		b.do("SELECT pg_reload_conf()")
		drivertest.Finds(t, b, problem.CannotConfigure, "ALTER SYSTEM is refused")
		a.do("CREATE DATABASE audited")
		c, err := a.conns.connect(a.ctx(), "audited")
		must(t, err)
		defer c.Drop()
		must(t, c.Do(a.ctx(), "CREATE TABLE public.logins ()",
			"CREATE FUNCTION public.note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.logins DEFAULT VALUES; END'",
			"CREATE EVENT TRIGGER note ON login EXECUTE FUNCTION public.note()"))
		a.rehearser.databases = dbsearch.Search{}
		drivertest.Passes(t, a)
		if row, err := c.Row(a.ctx(), "SELECT 1 AS fired FROM public.logins"); row != nil || err != nil {
			t.Errorf("the rehearsal has fired a login trigger: %v", err)
		}
	}
	reload("")
	drivertest.Passes(t, b)

	a.do("SET check_function_bodies = off", "CREATE FUNCTION public.handler() RETURNS language_handler LANGUAGE c AS '$libdir/plpgsql', 'plpgsql_call_handler'")
	b.await("the function is replayed", func() bool { return b.get("to_regproc('public.handler')") != "" })
	again()
	drivertest.Passes(t, b)
	a.do("UPDATE pg_proc SET probin = '$libdir/postgis-99' WHERE proname = 'handler'")
	b.await("the change is replayed", func() bool { return b.get("SELECT count(*) FROM pg_proc WHERE probin LIKE '%postgis%'") == "1" })
	again()
	drivertest.Finds(t, b, problem.DataUnreadable, "postgis-99")
}

func TestARehearsalFindsAMissingTablespaceAndALostPrivilege(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	must(t, os.WriteFile(n.dir+"/data/pg_hba.conf", []byte("local all,replication all trust\n"), 0o600))
	n.promote()
	space := n.dir + "/run/space"
	must(t, os.Mkdir(space, 0o700))
	must(t, local.ChownLike(space, n.dir+"/data"))
	n.do("CREATE TABLESPACE fast LOCATION '"+space+"'", "CREATE ROLE operator SUPERUSER LOGIN")
	drivertest.Passes(t, n)
	must(t, os.Rename(space, space+".away"))
	drivertest.Finds(t, n, problem.DataUnreadable, "tablespace fast")
	must(t, os.Rename(space+".away", space))

	o := n.pg.o
	o.User = "operator"
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	drivertest.Passes(t, s)
	n.do("ALTER ROLE operator NOSUPERUSER")
	drivertest.Finds(t, s, problem.CannotConfigure, "ALTER SYSTEM")
}
