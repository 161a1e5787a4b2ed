package postgresql

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/internal/rehearsal"
	"github.com/solevip/solevip/database/postgresql/internal/dbsearch"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// doIn runs statements in another database.
func (n *node) doIn(database string, statements ...string) {
	n.t.Helper()
	c, err := n.conns.connect(n.ctx(), database)
	must(n.t, err)
	defer c.Drop()
	must(n.t, c.Do(n.ctx(), statements...))
}

// searchAgain waits until the standby has replayed everything, and makes both forget their searches.
func searchAgain(a, b *node) {
	a.t.Helper()
	end := a.get("pg_current_wal_flush_lsn()")
	b.await("the changes are replayed", func() bool { return b.get("pg_last_wal_replay_lsn() >= '"+end+"'") == "true" })
	a.databases, b.databases = dbsearch.Search{}, dbsearch.Search{}
}

// installLibrary copies one of the server's libraries to the relative path extra/audit.so.
func (n *node) installLibrary() {
	n.t.Helper()
	from := n.get("SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'") + "/auto_explain.so"
	must(n.t, exec.Command("install", "-D", from, n.pg.data().Path("extra/audit.so")).Run())
}

func (n *node) readLog() string {
	log, err := os.ReadFile(n.dir + "/log")
	must(n.t, err)
	return string(log)
}

func TestARehearsalLogsInWithTheLibrariesOfEachDatabaseAndRole(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.installLibrary()
	a.do("CREATE DATABASE crm")
	for _, row := range []struct{ scope, want string }{
		{"DATABASE crm", "logins to the database crm fail"},
		{"ROLE app", "logins of the role app fail"},
		{"ROLE app IN DATABASE crm", "logins of the role app fail"},
	} {
		a.do("ALTER " + row.scope + " SET session_preload_libraries = './extra/audit'")
		searchAgain(a, b)
		drivertest.Passes(t, a)
		drivertest.Finds(t, b, problem.ClientRefused, row.want)
		a.do("ALTER " + row.scope + " RESET ALL")
		drivertest.Passes(t, b)
	}
	if log := b.readLog(); strings.Contains(log, "audit") {
		t.Errorf("the server has logged the refused logins:\n%s", log)
	}
	b.installLibrary()
	a.do("ALTER ROLE app SET session_preload_libraries = './extra/audit', plpgsql")
	searchAgain(a, b)
	drivertest.Passes(t, b)

	a.do(`ALTER ROLE app SET local_preload_libraries = E'one\nwork_mem=two'`) // a single name
	searchAgain(a, b)
	drivertest.Finds(t, b, problem.ClientRefused, "work_mem=two")
}

func TestARehearsalFindsMissingLocalesAndDictionaries(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("CREATE DATABASE crm")
	a.doIn("crm", "CREATE COLLATION public.used (locale = 'C')", "CREATE COLLATION public.unused (locale = 'C')",
		"CREATE TABLE public.names (name text COLLATE public.used)",
		"CREATE TEXT SEARCH DICTIONARY public.words (TEMPLATE = synonym, SYNONYMS = synonym_sample)")
	const breaks = "UPDATE pg_collation SET collcollate = 'xx_XX', collctype = 'xx_XX' WHERE collname = "
	a.doIn("crm", breaks+"'unused'")
	searchAgain(a, b)
	drivertest.Passes(t, b)
	a.doIn("crm", breaks+"'used'",
		"UPDATE pg_ts_dict SET dictinitoption = 'synonyms = ''gone''' WHERE dictname = 'words'")
	searchAgain(a, b)
	drivertest.Finds(t, b, problem.DataUnreadable, "collation public.used")
	drivertest.Finds(t, b, problem.DataUnreadable, "dictionary public.words")
	a.do("UPDATE pg_database SET datctype = 'xx_XX' WHERE datname = 'crm'")
	searchAgain(a, b)
	drivertest.Finds(t, b, problem.ClientRefused, "database crm fail: database locale")
	a.do("UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'crm'") // an interrupted DROP DATABASE
	drivertest.Passes(t, b)
}

func TestNoSettingBlindsTheSearchOfADatabase(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.installLibrary()
	a.do("CREATE DATABASE crm")
	create := func(library string) {
		a.doIn("crm", "CREATE OR REPLACE FUNCTION public.f() RETURNS language_handler "+
			"LANGUAGE c AS 'plpgsql', 'plpgsql_call_handler'",
			"UPDATE pg_proc SET probin = '"+library+"' WHERE proname = 'f'")
	}
	settings := []string{"role = app", "statement_timeout = 1", "exit_on_error = on", "log_statement = 'all'",
		"search_path = public", "default_transaction_isolation = serializable",
		"dynamic_library_path = '$libdir:/proc/self/cwd/extra'"}
	if a.major() >= 17 {
		settings = append(settings, "transaction_timeout = 1", "idle_session_timeout = 1")
	}
	create("audit")
	if a.major() >= 18 {
		create("$libdir/audit")
	}
	for _, set := range settings {
		a.do("ALTER DATABASE crm SET " + set)
	}
	searchAgain(a, b)
	before := b.readLog()
	drivertest.Passes(t, a)
	drivertest.Finds(t, b, problem.DataUnreadable, "audit, which is missing")
	added := strings.TrimPrefix(b.readLog(), before)
	if strings.Contains(added, "ERROR") || strings.Contains(added, "statement") {
		t.Errorf("the search was logged:\n%s", added)
	}

	for _, n := range []*node{a, b} {
		rules, err := os.ReadFile(n.pg.data().Path("pg_hba.conf"))
		must(t, err)
		n.writeOwn("pg_hba.conf", "local crm all reject\n"+string(rules))
		n.reloadFiles()
	}
	searchAgain(a, b)
	if found, err := b.Rehearse(b.ctx(), nil); err == nil {
		t.Errorf("a database that was never searched passes with %v", found)
	}
	drivertest.Finds(t, b, problem.DataUnreadable, "can't rehearse the database crm")
	for range 3 {
		drivertest.Passes(t, a) // its finding would cancel the standby's
	}
}

func TestASlowSearchGoesOnWhereItStopped(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	for i := range 3 {
		a.do(fmt.Sprint("CREATE DATABASE slow", i))
	}
	b.do(fmt.Sprint("ALTER SYSTEM SET pre_auth_delay = ", int(rehearsal.SurveyTime.Seconds())/3+1))
	b.reloadFiles()
	searchAgain(a, b)
	if _, err := b.Rehearse(b.ctx(), nil); err == nil || !strings.Contains(err.Error(), "is not searched yet") {
		t.Errorf("the first rehearsal ends with %v", err)
	}
	drivertest.Passes(t, b)
	logins := b.pg.ownLogins.In("slow0")
	if found, err := b.Rehearse(b.ctx(), nil); err != nil || len(found) > 0 || logins != 1 {
		t.Errorf("after %d logins to the first database, the rehearsal finds %v, %v", logins, found, err)
	}
}

func TestARehearsalFindsAnEndCommandThatWouldEndTheServer(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	for name, text := range map[string]string{
		"good": "#!/bin/sh\ntouch ran\n", "bare": "touch ran\n", "dos": "#!/bin/sh\r\n", "env": "#!/usr/bin/env gone\n",
	} {
		must(t, writeProgram(b.pg.data().Path(name), text))
		must(t, os.Chmod(b.pg.data().Path(name), 0o755))
	}
	b.writeOwn("plain", "touch ran\n")
	settings, err := os.ReadFile(b.pg.data().Path("postgresql.conf"))
	must(t, err)
	commands := []string{
		"./good %r", "./bare", "./dos", "./env", "./plain", "./gone", "gone", "/tmp", "true", ":", "false",
		"'./gone' x",
		"./gone || true", "./gone; true",
		"true; ./gone;", "./good && ./gone", "test -x ./gone && ./gone", "./gone &",
		"./gone | cat", "echo | ./gone",
		"A=1 ./gone >/dev/null 2>&1", ">out ./good", "exec ./gone", "env A=1 ./good",
		"timeout 9 ./gone", "bash ./plain", "bash ./gone", "cd / && ./bin/true",
		"if false; then ./gone; fi",
		"./good # && ./gone", "echo 'a; ./gone'", "~/gone", "echo $(touch ran)", "true 2>",
	}
	var fatal []string
	for _, command := range commands { // no reload is needed, since a promotion makes one
		b.writeOwn("postgresql.conf", string(settings)+"recovery_end_command = "+pgsql.Quote(command))
		found, err := b.Rehearse(b.ctx(), nil)
		must(t, err)
		if slices.ContainsFunc(found, func(f dbstate.Finding) bool { return f.Needs == "" }) {
			fatal = append(fatal, command)
		}
	}
	if _, err := os.Stat(b.pg.data().Path("ran")); err == nil {
		t.Error("the rehearsal has run a command")
	}
	for _, command := range commands {
		shell := exec.Command("setpriv", "--reuid="+owner(), "sh", "-c", command)
		shell.Dir, shell.Env = b.pg.o.Data, []string{"PATH=/usr/bin:/bin", "HOME=/"}
		_ = shell.Run()
		if status := shell.ProcessState.ExitCode(); status > 125 != slices.Contains(fatal, command) {
			t.Errorf("%s ends with %d, but the rehearsal says otherwise", command, status)
		}
	}

	b.writeOwn("postgresql.conf", string(settings)+"recovery_end_command = './gone hush'\n")
	drivertest.Finds(t, b, problem.CannotConfigure, "recovery_end_command needs ./gone,")
	must(t, a.Kill(a.ctx()))
	_, err = b.CatchUp(b.ctx())
	must(t, err)
	err = b.Promote(b.ctx(), false)
	if text := fmt.Sprint(err); !strings.Contains(text, `FATAL: recovery_end_command "...": command not found`) ||
		strings.Contains(text, "hush") || !strings.Contains(private.Of(err).Reveal(), "./gone hush") {
		t.Errorf("the promotion ends with: %s", text)
	}
}
