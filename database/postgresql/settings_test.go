package postgresql

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/test/kit/tuning"
)

// setting is what the server reports under a name.
func (n *node) setting(name string) database.Setting {
	n.t.Helper()
	all, err := n.Settings(n.ctx())
	must(n.t, err)
	if i := slices.IndexFunc(all, func(s database.Setting) bool { return s.Name == name }); i >= 0 {
		return all[i]
	}
	return database.Setting{}
}

func (n *node) restartReadOnly() {
	n.t.Helper()
	must(n.t, n.process.Shutdown(n.ctx()))
	must(n.t, n.Start(n.ctx(), database.Replica))
}

func TestThePrimarysSettingsAreTakenOver(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", "max_connections = 120", "timezone = 'Asia/Tokyo'", "shared_preload_libraries = 'pg_stat_statements, auto_explain'")
	b := newNode(t, "b")
	rules := a.pg.data().Path("pg_hba.conf")
	text, err := os.ReadFile(rules)
	must(t, err)
	method := "ldap ldapserver=none.invalid ldapbasedn=o ldapbinddn=me ldapbindpasswd=hush"
	if v := a.major(); v < 17 && v != 15 { // the builds that setup-postgresql.sh fetches have no LDAP
		method = "radius radiusservers=127.0.0.1 radiussecrets=hush"
	}
	must(t, os.WriteFile(rules, append(text, "host shop app 10.0.0.0/24 "+method+"\n"...), 0o600))
	a.promote()
	b.promote()
	names := []string{"max_connections", "TimeZone", "shared_preload_libraries", access.HBAName}
	wanted := []database.Setting{{Name: "ssl", Value: "on"}, {Name: "lc_time", Value: "no_such"}}
	for _, name := range names {
		wanted = append(wanted, a.setting(name))
	}
	if shown := strings.Join(a.setting(access.HBAName).Rules, "\n"); !strings.Contains(shown, "host shop app 10.0.0.0") || strings.Contains(shown, "hush") {
		t.Errorf("the rules that people see: %s", shown)
	}
	plan, err := b.PlanAdoption(b.ctx(), wanted)
	must(t, err)
	if len(plan.Manual) != 2 || plan.Manual["ssl"] == "" || plan.Manual["lc_time"] == "" {
		t.Errorf("left to a person: %v", plan.Manual)
	}
	for _, step := range plan.Steps {
		must(t, step.Do(b.ctx()))
	}
	if got := b.setting("max_connections"); !got.Pending || got.Value != "100" || got.Next != "120" {
		t.Errorf("before the restart: %+v", got)
	}
	b.restartReadOnly()
	for _, name := range names {
		if here, there := b.setting(name), a.setting(name); here.Pending || here.Value != there.Value || !slices.Equal(here.Rules, there.Rules) {
			t.Errorf("%s: %+v, want %+v", name, here, there)
		}
	}
	if backups, _ := filepath.Glob(b.pg.data().Path("pg_hba.before-solevip-*.conf")); len(backups) != 1 {
		t.Errorf("backups: %v", backups)
	}
}

func TestWhatWouldBreakTheServerIsNotTakenOver(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	n.promote()
	plan, err := n.PlanAdoption(n.ctx(), []database.Setting{{Name: "shared_preload_libraries", Value: "no_such"}, {Name: access.HBAName, File: "host all @staff all md5\n"}})
	if err != nil || len(plan.Steps) != 0 || len(plan.Manual) != 2 {
		t.Errorf("a missing library, and an included file: %+v, %v", plan, err)
	}
	before := n.setting(access.HBAName).File
	for _, text := range []string{"local all all reject\n", "local all all nonsense\n"} {
		plan, err := n.PlanAdoption(n.ctx(), []database.Setting{{Name: access.HBAName, File: text}})
		must(t, err)
		if err := plan.Steps[0].Do(n.ctx()); err == nil || n.setting(access.HBAName).File != before {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestALimitIsLoweredByASwitchover(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	for _, n := range []*node{a, b} {
		n.do("ALTER SYSTEM SET max_connections = 50")
	}
	b.restartReadOnly()
	if got := b.setting("max_connections"); got.Value != "100" || got.Next != "50" {
		t.Fatalf("the standby after its restart: %+v", got)
	}
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	a.do("INSERT INTO public.orders VALUES (1)")
	must(t, a.Demote(a.ctx(), true))
	b.takeOver()
	if got := b.setting("max_connections"); got.Value != "50" || got.Pending || !b.check().Writable {
		t.Fatalf("the new primary: %+v", got)
	}
	must(t, a.Start(a.ctx(), database.Replica))
	must(t, a.Follow(a.ctx(), b.peer, true))
	must(t, b.EnableSync(b.ctx(), a.peer))
	b.do("INSERT INTO public.orders VALUES (2)")
	a.await("it has both rows", func() bool { return a.get("SELECT count(*) FROM public.orders") == "2" })
	a.restartReadOnly()
	if got := a.setting("max_connections"); got.Value != "50" || got.Pending {
		t.Errorf("the former primary: %+v", got)
	}
}

func TestAStartThatFailsForALimitNamesIt(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", "max_connections = 50")
	control, err := os.ReadFile(n.pg.o.Control)
	must(t, err)
	must(t, writeProgram(n.pg.o.Control, strings.Replace(string(control), " -D ", " -c max_connections=50 -D ", 1)))
	if err := n.Start(n.ctx(), database.Replica); err == nil || !strings.Contains(err.Error(), "max_connections is 50, and these data need at least 100") {
		t.Errorf("with a value on the command line, which no file overrides: %v", err)
	}
}

func TestWhatClientsWouldMissIsReported(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", "search_path = 'shop, public'", "ssl_ca_file = 'server.crt'",
		"max_files_per_process = 100")
	control, err := os.ReadFile(n.pg.o.Control)
	must(t, err)
	must(t, writeProgram(n.pg.o.Control, strings.Replace(string(control), " -D ", " -c max_files_per_process=200 -D ", 1)))
	must(t, n.pg.autoconf().Configure(autoconf.Set("hba_file", n.pg.o.Data+"//pg_hba.conf")))
	n.promote()
	all, err := n.Settings(n.ctx())
	must(t, err)
	if i := slices.IndexFunc(all, func(s database.Setting) bool { return s.Pending }); i >= 0 {
		t.Errorf("no restart would change %+v", all[i])
	}
	for name, want := range map[string]string{
		"search_path": "shop,public", settings.AuthorityName: "on",
	} {
		if got := n.setting(name).Value; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	n.do("UPDATE pg_database SET datctype = 'no_such' WHERE datname = 'postgres'")
	must(t, n.process.Shutdown(n.ctx()))
	ctx := n.ctx()
	if err := n.Start(ctx, database.Replica); err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), "install the locales") {
		t.Errorf("a start without the locale: %v", err)
	}
}

func TestRulesKeepTheirLinkAndLetTheAccountIn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	const local = "local all,replication all peer\r\n"
	link, file := n.pg.data().Path("pg_hba.conf"), n.dir+"/run/rules"
	must(t, errors.Join(os.WriteFile(file, []byte(local), 0o644), os.Remove(link), os.Symlink(file, link)))
	n.promote()
	c, err := n.conns.session(n.ctx())
	must(t, err)
	defer c.Close()
	own, err := n.installer.accessSteps(n.ctx(), c, true)
	must(t, err)
	must(t, own[0].Do(n.ctx()))
	method := "radius radiusservers=127.0.0.1 radiussecrets=hush"
	if n.major() >= 19 { // it has no RADIUS, and some older builds have no LDAP
		method = "ldap ldapserver=127.0.0.1 ldapbasedn=dc=example ldapbindpasswd=hush"
	}
	writers := local + "host replication solevip_replica 192.0.2.2/32 scram-sha-256\r\nhost all app all " + method + "\r\n"
	plan, err := n.PlanAdoption(n.ctx(), []database.Setting{{Name: access.HBAName, File: writers}})
	must(t, err)
	must(t, plan.Steps[0].Do(n.ctx()))
	if text, _ := os.ReadFile(file); string(text) != hba.Open+writers {
		t.Errorf("the file behind the link:\n%s", text)
	}
	if got := n.setting(access.HBAName); len(got.Rules) != 2 || strings.Contains(got.Rules[1], "hush") || len(got.Secrets) != 1 {
		t.Errorf("%+v", got)
	}
	must(t, os.WriteFile(file, []byte(local+"host all all nonsense\n"), 0o644))
	if plan, err := n.PlanAdoption(n.ctx(), []database.Setting{n.setting(access.HBAName)}); err != nil || len(plan.Steps) > 0 {
		t.Errorf("a file with an error is taken over: %+v, %v", plan, err)
	}
}

func TestAValueThatStopsTheServerIsTakenBack(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	n.promote()
	must(t, os.WriteFile(n.dir+"/broken.so", nil, 0o644))
	plan, err := n.PlanAdoption(n.ctx(), []database.Setting{{Name: "shared_preload_libraries", Value: n.dir + "/broken"}})
	must(t, err)
	must(t, plan.Steps[0].Do(n.ctx()))
	n.holdUp(2 * checkTime)
	if err := plan.Steps[0].Undo(n.ctx()); !errors.Is(err, database.ErrStays) {
		t.Errorf("while the server runs, and misses a look: %v", err)
	}
	must(t, n.process.Shutdown(n.ctx()))
	if err := n.Start(n.ctx(), database.Replica); err == nil {
		t.Fatal("the server starts with an empty library")
	}
	must(t, plan.Steps[0].Undo(n.ctx()))
	must(t, n.Start(n.ctx(), database.Replica))
}

func TestEverySettingThatFitsIsCopied(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	a := newNode(t, "a", "work_mem = 32768", "statement_timeout = 300s", "idle_session_timeout = 1h", `search_path = '"$user", Sales, "Odd One"'`,
		`app.secret = 'hush ''a'' \\b'`, "shared_preload_libraries = pg_stat_statements", "pg_stat_statements.max = 200", "session_preload_libraries = auto_explain",
		"auto_explain.log_min_duration = 60000", "tcp_keepalives_idle = 61", "archive_command = hush", "app.file = '/no/such'", "cluster_name = a",
		"default_transaction_isolation = 'repeatable read'", "log_statement = all")
	b := newNode(t, "b", "random_page_cost = 2", "log_statement = all")
	a.promote()
	b.promote()
	a.do("ALTER SYSTEM SET shared_buffers = '7TB'", "ALTER DATABASE postgres SET work_mem = '1MB'")
	tuning.Adopt(t, b, a, b.restartReadOnly, "app.file archive_command shared_buffers")
	for name, want := range map[string]string{"work_mem": "32MB", "statement_timeout": "5min", "idle_session_timeout": "1h", "search_path": "$user,sales,Odd One",
		"app.secret": `hush 'a' \b`, "pg_stat_statements.max": "200", "auto_explain.log_min_duration": "1min", "tcp_keepalives_idle": "61", "random_page_cost": "4"} {
		if got := b.setting(name).Value; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if log, err := os.ReadFile(b.dir + "/log"); err != nil || strings.Contains(string(log), "'hush") {
		t.Errorf("the server's log has a statement with the secret, or: %v", err)
	}
}

func TestTheSettingsNameTheMajorVersion(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	n.promote()
	all, err := n.Settings(n.ctx())
	must(t, err)
	want, err := os.ReadFile(n.pg.data().Path("PG_VERSION"))
	must(t, err)
	if got := (drift.Server{Settings: all}).Version(); got != strings.TrimSpace(string(want)) {
		t.Errorf("version %q, want %s", got, want)
	}
}
