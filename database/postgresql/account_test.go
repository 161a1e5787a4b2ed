package postgresql

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// The owner's function fails, so a row that is kept shows that it did not run.
func TestKeptRowsRunNoFunctionOfATablesOwner(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do(`CREATE ROLE tenant; CREATE SCHEMA s AUTHORIZATION tenant; SET LOCAL ROLE tenant;
		CREATE FUNCTION s.trap(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS
			$$BEGIN IF current_user <> 'tenant' THEN RAISE 'the function ran'; END IF; RETURN 1; END$$;
		CREATE TABLE s.casts (t text); CREATE FUNCTION s.show(s.casts) RETURNS text LANGUAGE sql AS 'SELECT s.trap(1)::text';
		CREATE CAST (s.casts AS text) WITH FUNCTION s.show;
		CREATE TABLE s.indexed (n int); CREATE INDEX ON s.indexed ((n + s.trap(1)))`)
	a.do("INSERT INTO public.orders VALUES (1, 'old')")
	b.leave()
	a.unconfirmed("SET ROLE tenant", "INSERT INTO s.casts VALUES ('kept')", "INSERT INTO s.indexed VALUES (1)")
	must(t, a.Kill(a.ctx()))
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Start(a.ctx(), database.Replica))
	a.rejoin(b)
	if rows := a.keptText("rows.txt"); !strings.Contains(rows, "s.casts (kept)") || !strings.Contains(rows, "s.indexed: its rows") || strings.Contains(rows, "the function ran") {
		t.Errorf("the kept rows:\n%s", rows)
	}
}

func TestASchemaOfAnotherRoleIsRefused(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	n.promote()
	n.do(`DROP SCHEMA solevip CASCADE; CREATE ROLE tenant; CREATE SCHEMA solevip AUTHORIZATION tenant; SET LOCAL ROLE tenant;
		CREATE VIEW solevip.account AS SELECT 'solevip_replica' AS name, 'chosen' AS password`)
	if password, err := n.conns.password(n.ctx()); !errors.Is(err, database.ErrNotSetUp) {
		t.Errorf("the role's view was read: %q, %v", password, err)
	}
	if _, err := n.Setup(n.ctx(), database.Plan{Group: "shop", Data: true}); err == nil || !strings.Contains(err.Error(), "ALTER SCHEMA solevip RENAME") {
		t.Errorf("the setup: %v", err)
	}
}

func TestALinkAmongTheDataShowsNoFileOfRoots(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	need.OtherUsers(t)
	n := newNode(t, "a")
	roots := filepath.Join(n.dir, "roots")
	must(t, errors.Join(os.WriteFile(roots, []byte("root's\n"), 0o600), os.Remove(n.pg.data().Path(datadir.SettingsFile)), os.Symlink(roots, n.pg.data().Path(datadir.SettingsFile))))
	if err := n.pg.autoconf().Configure(autoconf.Set("work_mem", "8MB")); !errors.Is(err, os.ErrPermission) {
		t.Errorf("root's file was read for the server's user: %v", err)
	}
}

// The password is in the table here, as on a standby of a writer that an earlier release has set up.
func TestTheSetupAdmitsTheAccountUnlessARuleNamesIt(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	n.promote()
	c, err := n.conns.session(n.ctx())
	must(t, err)
	defer c.Close()
	const local = "local all,replication all peer\n"
	for rules, steps := range map[string]int{local: 1, local + "host replication solevip_replica 192.0.2.2/32 scram-sha-256\n": 0} {
		must(t, os.WriteFile(n.pg.data().Path(access.HBAName), []byte(rules), 0o644))
		if access, err := n.installer.accessSteps(n.ctx(), c, false); err != nil || len(access) != steps {
			t.Errorf("%d steps, %v, for:\n%s", len(access), err, rules)
		}
		if _, todo, err := n.replication.account.compare(n.ctx(), c); err != nil || len(todo) > 0 {
			t.Errorf("the daemon would make %d corrections, %v, to:\n%s", len(todo), err, rules)
		}
	}
}

// The databases' owner has chosen yet another encoding for their sessions.
func TestKeptRowsOfOtherEncodings(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	tables := map[string]string{"LATIN1": "gr\xf6\xdfe", "SQL_ASCII": "gr\xf6\xdfe", "UTF8": "größe"}
	in := func(encoding string, statements ...string) {
		c, err := a.pg.endpoint().Connect(a.ctx(), "bür"+encoding)
		must(t, err)
		defer c.Drop()
		must(t, c.Do(a.ctx(), statements...))
	}
	for encoding, name := range tables {
		a.do(`CREATE DATABASE "bür` + encoding + `" TEMPLATE template0 LOCALE 'C' ENCODING '` + encoding + `'`)
		a.do(`ALTER DATABASE "bür` + encoding + `" SET client_encoding = 'SJIS'`)
		in(encoding, `CREATE TABLE public."`+name+`" (t text)`)
	}
	a.do("INSERT INTO public.orders VALUES (1, 'old')")
	b.leave()
	for encoding, name := range tables {
		in(encoding, "SET synchronous_commit = local", `INSERT INTO public."`+name+`" VALUES ('`+name+`')`)
	}
	must(t, a.Kill(a.ctx()))
	must(t, b.Promote(b.ctx(), false))
	must(t, a.Start(a.ctx(), database.Replica))
	a.rejoin(b)
	for _, want := range []string{`bürLATIN1.public."größe" (größe)`, `bürUTF8.public."größe" (größe)`,
		"bürSQL_ASCII.public.\"gr\xf6\xdfe\" (gr\xf6\xdfe)"} {
		if rows := a.keptText("rows.txt"); !strings.Contains(rows, want) {
			t.Errorf("%q is missing from the kept rows:\n%s", want, rows)
		}
	}
}
