package settings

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
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/limits"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// adoptable are the settings that the members should share, and that ALTER SYSTEM can adopt.
var adoptable = slices.Concat(limits.Names(), strings.Fields(`max_pred_locks_per_transaction max_replication_slots wal_level
	track_commit_timestamp shared_preload_libraries password_encryption ssl_min_protocol_version TimeZone DateStyle IntervalStyle
	lc_monetary lc_numeric lc_time default_text_search_config bytea_output`))

// These names stand for derived facts. The files and addresses behind them differ from node to
// node, so the parameters themselves can't be compared.
const (
	AuthorityName  = "the check of clients' certificates"
	EverywhereName = "listening on all addresses"
	LocalesName    = "the list of missing locales"
)

// manual are the settings that the members should share, and that an operator must change.
var manual = map[string]string{
	"ssl":                           "TLS needs this server's own key and certificate; set ssl, ssl_cert_file and ssl_key_file yourself",
	"archive_mode":                  "archiving needs its program and its storage on this machine; set it up yourself",
	"session_preload_libraries":     "a library that fails to load blocks every login; set it yourself",
	"search_path":                   "set it yourself",
	AuthorityName:                   "set ssl_ca_file yourself, or clients can't log in with certificates",
	EverywhereName:                  "write listen_addresses = '*', and restart the server",
	LocalesName:                     "clients can't connect to a database whose locale is missing; install it, and restart the server",
	"default_transaction_isolation": "a standby refuses serializable transactions; set it for roles or databases instead",
}

// settingsQuery reads pg_file_settings first, so that this session notices changed files without a
// reload. It skips values from a role, a database or the client, which hide the server's own.
const settingsQuery = `SELECT lower(name) AS name, setting FROM pg_file_settings WHERE name IS NOT NULL ORDER BY seqno;
SELECT name, current_setting(name) AS value, boot_val, pending_restart, source FROM pg_settings
	WHERE source NOT IN ('global', 'database', 'user', 'database user', 'client', 'session') ORDER BY name`

// Read returns the settings that the members should share, and all that wait for a restart. It
// needs a new session. It also records in programs where the configuration file is.
func Read(ctx context.Context, c pgsql.Querier, files access.Rules, programs *install.Programs) ([]database.Setting, error) {
	all, err := c.All(ctx, settingsQuery)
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
		// The server also flags a file's value that its command line overrides, and a path that it
		// only spells differently. No restart changes those.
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
	programs.RememberConfigFile(values["config_file"])
	path, isWritten := written["search_path"] // this session has its own
	if !isWritten {
		path = `"$user", public`
	}
	locales, err1 := missingLocales(ctx, c)
	rules, err2 := files.Read(ctx, c, values["hba_file"], values["ident_file"])
	return slices.Concat(out, []database.Setting{{Name: "search_path", Value: strings.Join(pgsql.SplitList(path), ",")}, locales}, rules), cmp.Or(err1, err2)
}

// derived returns what clients notice of a setting whose value differs from node to node.
func derived(set database.Setting) []database.Setting {
	onOff := map[bool]string{true: "on", false: "off"}
	switch value := set.Configured(); {
	case set.Name == "ssl_ca_file":
		return []database.Setting{{Name: AuthorityName, Value: onOff[value != ""]}}
	case set.Name == "listen_addresses" && !loopback(value): // db init corrects loopback
		all := slices.ContainsFunc(pgsql.SplitList(value), func(one string) bool { return one == "*" || one == "0.0.0.0" || one == "::" })
		return []database.Setting{{Name: EverywhereName, Value: onOff[all]}}
	}
	return nil
}

// LacksLocale reports whether a login failed for the database's locale. The server has no SQLSTATE
// for that, while all other failures of this routine have one.
func LacksLocale(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Routine == "CheckMyDatabase" && e.Code == "XX000"
}

// errBadValue is the SQLSTATE invalid_parameter_value.
const errBadValue = "22023"

// missingLocales lists the locales that the databases need and this node lacks. A standby
// replicates such a database without complaint.
func missingLocales(ctx context.Context, c pgsql.Querier) (database.Setting, error) {
	needed, err := c.Rows(ctx, "SELECT DISTINCT unnest(ARRAY[datcollate, datctype]) AS name FROM pg_database WHERE datallowconn ORDER BY 1")
	var missing []string
	for _, r := range needed {
		if _, refused := c.Rows(ctx, "SELECT set_config('lc_time', "+pgsql.Quote(r["name"])+", true)"); pgsql.HasCode(refused, errBadValue) {
			missing = append(missing, r["name"])
		} else {
			err = cmp.Or(err, refused)
		}
	}
	return database.Setting{Name: LocalesName, Value: strings.Join(missing, ", ")}, err
}

// Obstacle says what an operator must do about a setting that can't be adopted safely, or returns
// "". The server's shared libraries are in the directory libraries.
func Obstacle(ctx context.Context, c pgsql.Querier, set database.Setting, libraries string) string {
	switch {
	case set.Name == access.HBAName || set.Name == access.IdentName:
		return access.Obstacle(set)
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

// AlterSystem returns the statement that adopts a setting.
func AlterSystem(set database.Setting) string {
	values := []string{set.Configured()}
	if set.Name == "shared_preload_libraries" { // one quoted text would be one library
		values = pgsql.SplitList(set.Configured())
	}
	for i := range values {
		values[i] = pgsql.Quote(values[i])
	}
	return "ALTER SYSTEM SET " + set.Name + " = " + strings.Join(values, ", ")
}
