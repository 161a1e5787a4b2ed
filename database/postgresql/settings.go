package postgresql

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// adoptable are the settings that both servers should share, and that ALTER SYSTEM can take over.
var adoptable = slices.Concat(limits.Names(), strings.Fields(`max_pred_locks_per_transaction max_replication_slots wal_level
	track_commit_timestamp shared_preload_libraries password_encryption ssl_min_protocol_version TimeZone DateStyle IntervalStyle
	lc_monetary lc_numeric lc_time default_text_search_config bytea_output`))

// The names of facts that are no settings of the server. The files and addresses behind them differ
// from machine to machine.
const (
	authorityName  = "the check of clients' certificates"
	everywhereName = "listening on all addresses"
	localesName    = "the list of missing locales"
)

// manual are the settings that both servers should share, and that a person must change.
var manual = map[string]string{
	"ssl":                           "TLS needs this server's own key and certificate; set ssl, ssl_cert_file and ssl_key_file yourself",
	"archive_mode":                  "archiving needs its program and its storage on this machine; set it up yourself",
	"session_preload_libraries":     "a library that fails to load blocks every login; set it yourself",
	"search_path":                   "set it yourself",
	authorityName:                   "set ssl_ca_file yourself, or clients can't log in with certificates",
	everywhereName:                  "write listen_addresses = '*', and restart the server",
	localesName:                     "clients can't connect to a database whose locale is missing; install it, and restart the server",
	"default_transaction_isolation": "a standby refuses serializable transactions; set it for roles or databases instead",
}

// settingsQuestion reads pg_file_settings first: that makes this session notice changed files
// without a reload. Values that come from a role, a database or the client hide the server's own.
const settingsQuestion = `SELECT lower(name) AS name, setting FROM pg_file_settings WHERE name IS NOT NULL ORDER BY seqno;
SELECT name, current_setting(name) AS value, boot_val, pending_restart, source FROM pg_settings
	WHERE source NOT IN ('global', 'database', 'user', 'database user', 'client', 'session') ORDER BY name`

// Settings implements [database.Configurable].
func (s *Server) Settings(ctx context.Context) ([]database.Setting, error) {
	c, err := s.connect(ctx, "postgres") // a new one: an old session remembers what was pending
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	all, err := c.All(ctx, settingsQuestion)
	if err != nil {
		return nil, err
	}
	written, values := pgsql.Row{}, pgsql.Row{}
	for _, r := range all[0] {
		written[r["name"]] = r["setting"] // the last line counts
	}
	var out []database.Setting
	for _, r := range all[1] {
		set := database.Setting{Name: r["name"], Value: r["value"]}
		values[set.Name] = set.Value
		// The server also flags a file's value that its command line overrides, and a path that it has
		// only spelt otherwise. No restart changes those.
		if r["pending_restart"] == "t" && r["source"] != "command line" {
			next, isWritten := written[strings.ToLower(set.Name)]
			if !isWritten {
				next = r["boot_val"]
			}
			if filepath.Clean(next) != filepath.Clean(set.Value) {
				set.Pending, set.Next = true, next
			}
		}
		if set.Name == "shared_preload_libraries" { // spaces and quotes make no difference
			set.Value, set.Next = strings.Join(pgsql.SplitList(set.Value), ","), strings.Join(pgsql.SplitList(set.Next), ",")
		}
		out = append(out, derived(set)...)
		set.Local = !slices.Contains(adoptable, set.Name) && manual[set.Name] == ""
		if !set.Local || set.Pending {
			out = append(out, set)
		}
	}
	s.programs.RememberConfigFile(values["config_file"])
	path, isWritten := written["search_path"] // this session has its own
	if !isWritten {
		path = `"$user", public`
	}
	locales, err1 := c.missingLocales(ctx)
	rules, err2 := c.accessRules(ctx, values["hba_file"], values["ident_file"])
	return slices.Concat(out, []database.Setting{{Name: "search_path", Value: strings.Join(pgsql.SplitList(path), ",")}, locales}, rules), cmp.Or(err1, err2)
}

// derived is what clients notice of a setting whose value is each machine's own.
func derived(set database.Setting) []database.Setting {
	onOff := map[bool]string{true: "on", false: "off"}
	switch value := set.Configured(); {
	case set.Name == "ssl_ca_file":
		return []database.Setting{{Name: authorityName, Value: onOff[value != ""]}}
	case set.Name == "listen_addresses" && !loopback(value): // the setup mends loopback
		all := slices.ContainsFunc(pgsql.SplitList(value), func(one string) bool { return one == "*" || one == "0.0.0.0" || one == "::" })
		return []database.Setting{{Name: everywhereName, Value: onOff[all]}}
	}
	return nil
}

// lacksLocale recognises a login that fails for the database's locale. The server has no code for
// that, and all other failures of this routine have one.
func lacksLocale(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Routine == "CheckMyDatabase" && e.Code == "XX000"
}

// missingLocales lists the locales that the databases need and this machine lacks. A standby
// applies such a database without complaint.
func (c *session) missingLocales(ctx context.Context) (database.Setting, error) {
	needed, err := c.Rows(ctx, "SELECT DISTINCT unnest(ARRAY[datcollate, datctype]) AS name FROM pg_database WHERE datallowconn ORDER BY 1")
	var missing []string
	for _, r := range needed {
		if _, refused := c.Rows(ctx, "SELECT set_config('lc_time', "+pgsql.Quote(r["name"])+", true)"); pgsql.HasCode(refused, errBadValue) {
			missing = append(missing, r["name"])
		} else {
			err = cmp.Or(err, refused)
		}
	}
	return database.Setting{Name: localesName, Value: strings.Join(missing, ", ")}, err
}

// PlanAdoption implements [database.Configurable]. A copy and a rewind keep this server's own
// postgresql.auto.conf, so what ALTER SYSTEM writes lasts.
func (s *Server) PlanAdoption(ctx context.Context, wanted []database.Setting) (database.Adoption, error) {
	out := database.Adoption{Manual: map[string]string{}}
	c, err := s.session(ctx)
	if err != nil {
		return out, err
	}
	defer c.Close()
	paths, err := c.Row(ctx, `SELECT current_setting('hba_file') AS "`+hbaName+`", current_setting('ident_file') AS "`+identName+`",
		(SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR') AS libraries`)
	if err != nil {
		return out, err
	}
	var change, changed []string
	var files []ruleFile
	for _, set := range wanted {
		switch why := c.obstacle(ctx, set, paths["libraries"]); {
		case why != "":
			out.Manual[set.Name] = why
		case set.Name == hbaName: // the writer's may have rules for the account that only fit there
			files = append(files, ruleFile{paths[set.Name], s.withOwnRules(set.File)})
		case set.Name == identName:
			files = append(files, ruleFile{paths[set.Name], set.File})
		default:
			change, changed = append(change, alterSystem(set)), append(changed, strings.ToLower(set.Name))
		}
	}
	if len(files) > 0 {
		out.Steps = append(out.Steps, s.replaceRules(files))
	}
	if len(change) > 0 {
		out.Steps = append(out.Steps, database.Step{
			Text: strings.Join(change, "; "),
			Do: s.with(func(c *session, ctx context.Context) error {
				return c.Reload(ctx, change...)
			}),
			Undo: s.ifItStaysDown(s.autoconf().Snapshot(changed)),
		})
	}
	return out, ctx.Err()
}

// ifItStaysDown takes settings back when the server started neither with a copy nor with its old
// data. They may be the cause, and the daemon could never start it.
func (s *Server) ifItStaysDown(restore func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if s.exchange().Pending() || s.runs() && database.AwaitAnswer(ctx, s).Up {
			return database.ErrStays
		}
		return restore(ctx)
	}
}

// obstacle says what a person must do about a setting that can't be taken over safely, or "".
func (c *session) obstacle(ctx context.Context, set database.Setting, libraries string) string {
	switch {
	case set.Name == hbaName || set.Name == identName:
		return rulesObstacle(set)
	case manual[set.Name] != "":
		return manual[set.Name]
	case !slices.Contains(adoptable, set.Name):
		return "set it yourself"
	case set.Name == "shared_preload_libraries":
		return librariesObstacle(pgsql.SplitList(set.Configured()), libraries)
	}
	// This tries the value for one statement: a locale or a time zone may be missing here.
	_, err := c.Rows(ctx, "SELECT set_config(name, "+pgsql.Quote(set.Configured())+", true) FROM pg_settings WHERE context = 'user' AND name = "+pgsql.Quote(set.Name))
	if err != nil {
		return "this server refuses the value; install what it names, and run db init again"
	}
	return ""
}

// librariesObstacle refuses a list with which the server wouldn't start.
func librariesObstacle(names []string, dir string) string {
	if len(names) == 0 { // ALTER SYSTEM would write a library with an empty name
		return "remove the libraries from this server's settings yourself"
	}
	for _, library := range names {
		path := strings.TrimPrefix(library, "$libdir/")
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if _, err := os.Stat(strings.TrimSuffix(path, ".so") + ".so"); err != nil {
			return "the library " + library + " is missing here; install it, and run db init again"
		}
	}
	return ""
}

func alterSystem(set database.Setting) string {
	values := []string{set.Configured()}
	if set.Name == "shared_preload_libraries" { // one quoted text would be one library
		values = pgsql.SplitList(set.Configured())
	}
	for i := range values {
		values[i] = pgsql.Quote(values[i])
	}
	return "ALTER SYSTEM SET " + set.Name + " = " + strings.Join(values, ", ")
}
