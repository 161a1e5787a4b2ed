package mysqlbase

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
)

// adoptable are the variables that both servers should share, and that change while a server runs.
// The character set comes before the collation, because setting it resets the collation.
var adoptable = strings.Fields(`character_set_server collation_server sql_mode time_zone lc_time_names transaction_isolation tx_isolation
	explicit_defaults_for_timestamp innodb_strict_mode log_bin_trust_function_creators local_infile group_concat_max_len
	max_connections max_allowed_packet max_prepared_stmt_count wait_timeout`)

// The names of facts that are no variables of the server.
const (
	tlsName        = "TLS"
	zoneName       = "the machine's time zone"
	authorityName  = "the check of clients' certificates"
	everywhereName = "listening on all addresses"
	pluginsName    = "the list of missing authentication plugins"
)

// manual are the settings that both servers should share, and that a person must change.
var manual = map[string]string{
	tlsName:                    "TLS needs this server's own key and certificate; set ssl_cert and ssl_key yourself",
	zoneName:                   "set it with timedatectl set-timezone, and restart the server",
	authorityName:              "set ssl_ca yourself, or accounts that require a certificate can't log in",
	everywhereName:             "set bind_address = * in the server's option file, and restart the server",
	pluginsName:                "accounts that use these plugins can't log in; load the plugins in the server's option file, and restart the server",
	"require_secure_transport": "set it yourself, once TLS works on both servers",
	"skip_name_resolve":        "this setting changes which accounts match; set it in the server's option file, and restart the server",
	"lower_case_table_names":   "this setting must match the data; reinitialize this server with the primary's value before it is rebuilt",
	"innodb_page_size":         "this setting must match the data; reinitialize this server with the primary's value before it is rebuilt",
}

// zoneQuestion asks for the offsets in January and in July. The zone's name would depend on the
// season in which the server started.
const zoneQuestion = `SELECT CONCAT(TIMESTAMPDIFF(MINUTE, '2025-01-15', CONVERT_TZ('2025-01-15', '+00:00', 'SYSTEM')), '/',
	TIMESTAMPDIFF(MINUTE, '2025-07-15', CONVERT_TZ('2025-07-15', '+00:00', 'SYSTEM')), ' minutes from UTC in January/July') AS zone`

// Settings are those that both servers should share. The query tlsQuestion returns a row if the
// server offers TLS.
func (h *Host) Settings(ctx context.Context, tlsQuestion string) ([]database.Setting, error) {
	c, err := h.Watch(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	names := slices.Concat(adoptable, slices.Sorted(maps.Keys(manual)))
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = Quote(name)
	}
	values, err := c.Pairs(ctx, "SHOW GLOBAL VARIABLES WHERE Variable_name IN ("+strings.Join(quoted, ", ")+", 'ssl_ca', 'ssl_capath', 'bind_address')")
	if err != nil {
		return nil, err
	}
	if limit, err := strconv.Atoi(values["max_connections"]); err == nil {
		values["max_connections"] = strconv.Itoa(h.operatorsLimit(limit))
	}
	if _, has := values["transaction_isolation"]; has { // two names for one variable
		delete(values, "tx_isolation")
	}
	if tls, err := c.Row(ctx, tlsQuestion); err == nil {
		values[tlsName] = OnOff(tls != nil)
	}
	if zone, err := c.Row(ctx, zoneQuestion); err == nil && values["time_zone"] == "SYSTEM" {
		values[zoneName] = zone["zone"]
	}
	values[authorityName] = OnOff(values["ssl_ca"]+values["ssl_capath"] != "")
	if addresses := slices.DeleteFunc(strings.Split(values["bind_address"], ","), Loopback); len(addresses) > 0 { // the setup mends loopback
		values[everywhereName] = OnOff(slices.ContainsFunc(addresses, func(a string) bool { return a == "" || a == "*" || a == "0.0.0.0" || a == "::" }))
	}
	if missing, err := c.missingPlugins(ctx); err == nil {
		values[pluginsName] = strings.Join(missing, ", ")
	}
	var out []database.Setting
	for _, name := range names {
		if value, known := values[name]; known {
			out = append(out, database.Setting{Name: name, Value: value})
		}
	}
	return out, ctx.Err()
}

// missingPlugins are those that accounts need and the server hasn't loaded. A copy brings the
// accounts, but not the options that load their plugins.
func (c *Session) missingPlugins(ctx context.Context) (missing []string, err error) {
	loaded, err1 := c.Pairs(ctx, "SELECT plugin_name AS name, plugin_status AS value FROM information_schema.plugins")
	needed, err2 := c.Rows(ctx, "SELECT DISTINCT plugin FROM mysql.user ORDER BY 1")
	for _, r := range needed {
		if name := strings.ToLower(r["plugin"]); name != "" && loaded[name] != "ACTIVE" {
			missing = append(missing, name)
		}
	}
	return missing, cmp.Or(err1, err2)
}

// plainValue matches what can be written into a statement and into an option file as it is.
var plainValue = regexp.MustCompile(`^[A-Za-z0-9_,+:/.-]*$`)

// Adoptable splits the wanted settings into those that this server can take over while it runs, and
// the others. For each of the others it says what a person must do.
func (h *Host) Adoptable(ctx context.Context, wanted []database.Setting) (can []database.Setting, cannot map[string]string, err error) {
	c, err := h.Session(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()
	cannot = map[string]string{}
	for _, set := range wanted {
		switch {
		case manual[set.Name] != "":
			cannot[set.Name] = manual[set.Name]
		case !slices.Contains(adoptable, set.Name) || !plainValue.MatchString(set.Configured()):
			cannot[set.Name] = "set it yourself"
		case set.Name == "time_zone" && !c.knowsZone(ctx, set.Configured()):
			cannot[set.Name] = "this server has no time zone tables until it gets the base backup; run db init again after that"
		default:
			can = append(can, set)
		}
	}
	return can, cannot, ctx.Err()
}

func (c *Session) knowsZone(ctx context.Context, zone string) bool {
	r, err := c.Row(ctx, "SELECT CONVERT_TZ('2025-01-15', '+00:00', ?) AS at", zone)
	return err == nil && r["at"] != ""
}

// Assignments are the statements that set the variables in a scope, such as GLOBAL.
func Assignments(scope string, all []database.Setting) (out []string) {
	for _, set := range all {
		value := set.Configured()
		if _, err := strconv.ParseUint(value, 10, 64); err != nil {
			value = Quote(value)
		}
		out = append(out, "SET "+scope+" "+set.Name+" = "+value)
	}
	return out
}
