package settings

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/install"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/versions"
)

// local matches the settings that are not compared. Those in the first line belong to the machine,
// and the others to solevip or the server's role.
var local = regexp.MustCompile(`^(\w+_(file|dir|directory)|unix_socket_\w+|port|listen_addresses|cluster_name|max_slot_wal_keep_size|` +
	`primary_\w+|synchron\w+_standby_\w+|sync_replication_slots|recovery_(target\w*|min_apply_delay)|default_transaction_read_only|` +
	`wal_log_hints|restart_after_crash|application_name)$`)

// initial are the values with which db init replaces PostgreSQL's defaults. They count as defaults.
var initial = map[string]string{"wal_keep_size": "1GB", "wal_receiver_timeout": "10s", "wal_retrieve_retry_interval": "500ms"}

// quotedList matches the settings in which ALTER SYSTEM quotes each element.
var quotedList = regexp.MustCompile(`^(search_path|temp_tablespaces|\w+_libraries)$`)

// AuthorityName stands for a derived fact. The file behind it differs from node to node, so the
// parameter itself can't be compared.
const AuthorityName = "the check of clients' certificates"

// hidden is true where this session's own value hides the server's.
const hidden = `source IN ('global', 'database', 'user', 'database user', 'client', 'session')`

// settingsQuery reads pg_file_settings first, so that this session notices changed files without a
// reload. current_setting hides TCP's values on a unix socket, and archive_command while it is off.
const settingsQuery = `SELECT lower(name) AS name, setting FROM pg_file_settings WHERE name IS NOT NULL ORDER BY seqno;
SELECT name, CASE WHEN name ~ '^(tcp_|archive_command)' THEN reset_val ELSE current_setting(name) END AS value,
	boot_val, pending_restart, source, ` + hidden + ` AS hidden FROM pg_settings WHERE context <> 'internal' ORDER BY name;
SELECT current_setting('server_version_num')::int / 10000 AS major`

// hiddenQuery takes the hidden values from the files. It sets each for one statement, so that the
// server spells it as usual: 300s becomes 5min.
const hiddenQuery = `SELECT s.name, set_config(s.name, coalesce(f.setting, boot_val), true) AS value
	FROM pg_settings AS s LEFT JOIN pg_file_settings AS f ON lower(f.name) = lower(s.name) AND applied
	WHERE ` + hidden + ` AND s.name !~ '^(application_name|transaction_(isolation|read_only|deferrable))$'`

// Read returns all of the server's settings. It needs a new session. It also records in programs
// where the configuration file is.
func Read(ctx context.Context, c pgsql.Querier, files access.Rules, programs *install.Programs) ([]database.Setting, error) {
	all, err := c.All(ctx, settingsQuery)
	if err != nil {
		return nil, err
	}
	written, values := pgsql.Row{}, pgsql.Row{}
	for _, r := range all[0] {
		written[r["name"]] = r["setting"] // the last line counts
	}
	revealed, _ := c.Rows(ctx, hiddenQuery) // if it fails, those settings are not compared
	for _, r := range slices.Concat(all[1], revealed) {
		if r["hidden"] != "t" {
			values[r["name"]] = r["value"]
		}
	}
	out := []database.Setting{drift.Version(all[2][0]["major"])}
	major, _ := strconv.Atoi(all[2][0]["major"])
	collations, _ := versions.ReadDefaults(ctx, c, major) // the rehearsal reports a locale that is missing
	for _, r := range collations {
		out = append(out, drift.CollationVersion(r["name"], r["version"]))
	}
	for _, r := range all[1] {
		set := fromRow(r, values, written)
		out = append(out, derived(set)...)
		if set.Local && !set.Pending {
			set.Value = ""
		}
		out = append(out, set)
		delete(written, strings.ToLower(set.Name))
	}
	for name, value := range written { // pg_settings lacks custom settings
		out = append(out, database.Setting{Name: name, Value: value, Explicit: true})
	}
	programs.RememberConfigFile(values["config_file"])
	rules, err := files.Read(ctx, c, values["hba_file"], values["ident_file"])
	return append(out, rules...), err
}

// fromRow converts a row of pg_settings, given the values in force and those in the files.
func fromRow(r, values, written pgsql.Row) database.Setting {
	name := r["name"]
	value, known := values[name]
	next, isWritten := written[strings.ToLower(name)]
	if !isWritten {
		next = r["boot_val"]
	}
	set := database.Setting{Name: name, Value: value}
	// The server also flags a file's value that its command line overrides, and a path that it only
	// spells differently. No restart changes those.
	if r["pending_restart"] == "t" && r["source"] != "command line" && filepath.Clean(next) != filepath.Clean(value) {
		set.Pending, set.Next = true, next
	}
	if quotedList.MatchString(name) {
		set.Value, set.Next = plainList(name, set.Value), plainList(name, set.Next)
	}
	set.Explicit = (isWritten || r["source"] == "command line" || r["source"] == "configuration file") && (value == "" || value != initial[name])
	set.Default = !set.Explicit
	bySolevip := value == autoconf.NoArchive || autoconf.Set(name, next) == autoconf.Feedback
	set.Local = !known || bySolevip || local.MatchString(name)
	return set
}

// plainList removes spaces and quotes from a list. Unquoted SQL names become lower case.
func plainList(name, value string) string {
	parts := strings.Split(value, `"`)
	for i := 0; i < len(parts) && !strings.HasSuffix(name, "_libraries"); i += 2 {
		parts[i] = strings.ToLower(parts[i])
	}
	return strings.Join(pgsql.SplitList(strings.Join(parts, `"`)), ",")
}

// derived returns what clients notice of a setting whose value differs from node to node.
func derived(set database.Setting) []database.Setting {
	onOff := map[bool]string{true: "on", false: "off"}
	switch value := set.Configured(); {
	case set.Name == "ssl_ca_file":
		return []database.Setting{{Name: AuthorityName, Value: onOff[value != ""]}}
	}
	return nil
}

// LacksLocale reports whether a login failed for the database's locale. The server has no SQLSTATE
// for that, while all other failures of this routine have one.
func LacksLocale(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Routine == "CheckMyDatabase" && e.Code == "XX000"
}

// manual are the settings that the members should share, and that an operator must change.
var manual = map[string]string{
	"ssl":         "TLS needs this server's own key and certificate; set ssl, ssl_cert_file and ssl_key_file yourself",
	AuthorityName: "set ssl_ca_file yourself, or clients can't log in with certificates",
}

var (
	external = regexp.MustCompile(`^(\w+_command|archive_(mode|library)|huge_page\w+|io_method|(dynamic_library|extension_control)_path|local_preload_libraries)$`)
	buffer   = regexp.MustCompile(`^\w+_(buffers|mem|memory)$`)
)

// Obstacle says what an operator must do about a setting that can't be adopted safely, or returns
// "". The server's shared libraries are in the directory libraries.
func Obstacle(ctx context.Context, c pgsql.Querier, set database.Setting, libraries string, reserve func(bytes uint64) bool) string {
	name, value := set.Name, set.Configured()
	switch {
	case name == access.HBAName || name == access.IdentName:
		return access.Obstacle(set)
	case manual[name] != "":
		return manual[name]
	case external.MatchString(name) || local.MatchString(name):
		return "the setting depends on this machine's programs, storage or kernel; set it up yourself"
	case name == "default_transaction_isolation" && value == "serializable":
		return "a standby refuses serializable transactions; set it for roles or databases instead"
	case slices.ContainsFunc(rules, func(r rule) bool { return r.name == name && !slices.Contains(r.fine, value) }):
		return "the value is unsafe; correct it on the primary"
	case quotedList.MatchString(name) && strings.HasSuffix(name, "_libraries"):
		return librariesObstacle(pgsql.SplitList(value), libraries)
	case buffer.MatchString(name):
		r, err := c.Row(ctx, `SELECT pg_size_bytes(v) * CASE WHEN v ~ 'B' THEN 1 ELSE pg_size_bytes(regexp_replace(unit, '^(?=\D)', '1')) END AS bytes
			FROM pg_settings, btrim(`+pgsql.Quote(value)+") AS v WHERE name = "+pgsql.Quote(name))
		if bytes, _ := strconv.ParseUint(r["bytes"], 10, 64); err != nil || !reserve(bytes) {
			return setup.TooLarge
		}
	}
	// This tries the value for one statement: a locale or a time zone may be missing here.
	_, err := c.Rows(ctx, "SELECT set_config(name, "+pgsql.Quote(value)+", true) FROM pg_settings WHERE context IN ('user', 'superuser') AND name = "+pgsql.Quote(name))
	if err != nil && !quotedList.MatchString(name) { // a list has lost its quotes
		return setup.Refused
	}
	return setup.Obstacle(set)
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

// AlterSystem returns the statements that adopt a setting. The first one defines a custom setting
// in the session, because ALTER SYSTEM refuses unknown names before version 17.
func AlterSystem(set database.Setting) []string {
	values := []string{set.Configured()}
	if quotedList.MatchString(set.Name) {
		values = strings.Split(set.Configured(), ",")
	}
	for i := range values {
		values[i] = pgsql.Quote(values[i])
	}
	return []string{
		fmt.Sprintf("SELECT set_config(%s, '', false) WHERE current_setting(%[1]s, true) IS NULL", pgsql.Quote(set.Name)),
		"ALTER SYSTEM SET " + pgsql.Ident(strings.ToLower(set.Name)) + " = " + strings.Join(values, ", "),
	}
}
