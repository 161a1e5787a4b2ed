package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/drift"
	"github.com/solevip/solevip/database/internal/setup"
	"github.com/solevip/solevip/database/local"
)

// uncompared matches the variables in which the members may differ.
var uncompared = regexp.MustCompile(`^(` +
	// The machine's paths, addresses and identity.
	`\w*(dir|directory|directories|_path|(pid|log|query|info)_file|socket|_address|ssl_(ca|capath|cert|key|crl|crlpath))|(\w+_)?port|` +
	`log_error|(log_bin|relay_log)(_basename|_index)?|server_u*id|report_\w+|version\w*|auto_increment_offset|open_files_limit|` +
	// A password, which must not leave the machine.
	`file_key_management_filekey|` +
	// The role, and what solevip sets or checks itself.
	`(super_|tx_|transaction_)?read_only|offline_mode|event_scheduler|(enforce_gtid|gtid|rpl_semi_sync|replicate|wsrep)_\w+|` +
	`\w*(slave|replica)_(start|updates|net_timeout|exec_mode|skip_\w+)|sync_(binlog|relay_log)|innodb_flush_log_at_trx_commit|binlog_error_action|` +
	// Commands, and values that follow from others.
	`host_cache_size|` + // follows from max_connections, and a promotion assigns it
	`innodb_(\w+_(now|abort)|monitor_\w+)|(character_set|collation)_(client|connection|database|results|system))$`)

// uncomparedNames caches the matches by name, because a server has hundreds of variables.
var uncomparedNames sync.Map

func isUncompared(name string) bool {
	matches, known := uncomparedNames.Load(name)
	if !known {
		matches = uncompared.MatchString(name)
		uncomparedNames.Store(name, matches)
	}
	return matches.(bool)
}

// untracked matches the variables that a server reports as defaults even if an option has set them.
var untracked = regexp.MustCompile(`^((character_set|collation|lc)_\w+|\w+_storage_engine|time_zone|(tx|transaction)_isolation|autocommit|slave_parallel_mode|binlog_expire_logs_seconds)$`)

// The names of facts that are no variables of the server.
const (
	tlsName       = "TLS"
	zoneName      = "the machine's time zone"
	authorityName = "the check of clients' certificates"
)

// manual are the settings that both servers should share, and that a person must change.
var manual = map[string]string{
	tlsName:                    "TLS needs this server's own key and certificate; set ssl_cert and ssl_key yourself",
	zoneName:                   "set it with timedatectl set-timezone, and restart the server",
	authorityName:              "set ssl_ca yourself, or accounts that require a certificate can't log in",
	"require_secure_transport": "set it yourself, once TLS works on both servers",
}

// zoneQuestion asks for the offsets in January and in July. The zone's name would depend on the
// season in which the server started.
const zoneQuestion = `SELECT CONCAT(TIMESTAMPDIFF(MINUTE, '2025-01-15', CONVERT_TZ('2025-01-15', '+00:00', 'SYSTEM')), '/',
	TIMESTAMPDIFF(MINUTE, '2025-07-15', CONVERT_TZ('2025-07-15', '+00:00', 'SYSTEM')), ' minutes from UTC in January/July') AS zone`

// Settings returns the variables that both servers should share. explicitQuery lists those that were
// set, with any persisted value.
func (h *Host) Settings(ctx context.Context, explicitQuery string) ([]database.Setting, error) {
	c, err := h.Watch(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	values, err1 := c.Pairs(ctx, "SHOW GLOBAL VARIABLES")
	explicit, err2 := c.Pairs(ctx, explicitQuery)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	values["init_connect"] = OperatorsPart(values["init_connect"])
	if text, known := values["init_slave"]; known {
		values["init_slave"] = OperatorsPart(text)
	}
	if limit, err := strconv.Atoi(values["max_connections"]); err == nil {
		values["max_connections"] = strconv.Itoa(h.operatorsLimit(limit))
	}
	if tls, err := c.Row(ctx, h.kind.OffersTLS); err == nil && !h.Trust.Wanted() { // or solevip turns it on
		values[tlsName] = OnOff(tls != nil)
	}
	if zone, err := c.Row(ctx, zoneQuestion); err == nil && values["time_zone"] == "SYSTEM" {
		values[zoneName] = zone["zone"]
	}
	values[authorityName] = OnOff(values["ssl_ca"]+values["ssl_capath"] != "")
	out := []database.Setting{drift.Version(series.FindString(values["version"]))}
	newerName := strings.NewReplacer("slave", "replica", "master", "source", "tx_", "transaction_") // some variables have two names
	for _, name := range slices.Sorted(maps.Keys(values)) {
		newer := newerName.Replace(name)
		if _, has := values[newer]; has && newer != name || isUncompared(name) {
			continue
		}
		next, isSet := explicit[name]
		set := database.Setting{Name: name, Value: values[name], Explicit: isSet, Default: !isSet && manual[name] == "" && !untracked.MatchString(name)}
		if next != set.Value && integer.MatchString(next) && integer.MatchString(set.Value) { // other values have several spellings
			set.Pending, set.Next = true, next
		}
		out = append(out, set)
	}
	return out, ctx.Err()
}

var (
	ofTheData = regexp.MustCompile(`^(lower_case_table_names|innodb_(page_size|undo_tablespaces)|aria_block_size)$`)
	// risky matches the variables that need files, keys or hardware, disable a protection, or fill a disk.
	risky = regexp.MustCompile(`(^|_)encrypt(_|ion$|$)|key_management|keyring|[._]file(name)?$|^(secure_file_priv|large_pages|relay_log_\w+|skip_(networking|grant_tables)|` +
		`general_log|(foreign_key|unique)_checks|innodb_(read_only|force_recovery|doublewrite|dedicated_server|\w+_aio))$`)
	buffer  = regexp.MustCompile(`(buffer|buffer_pool|query_cache)_size$`)
	integer = regexp.MustCompile(`^\d+$`)
	numeric = regexp.MustCompile(`^-?\d+(\.\d+)?$`)
)

// Adoptable splits the wanted settings into those that fit this server, and the others with the
// reason. The query storableQuery lists the names of the variables that the server can store.
func (h *Host) Adoptable(ctx context.Context, storableQuery string, wanted []database.Setting) (can []database.Setting, cannot map[string]string, err error) {
	storable, err := h.rows(ctx, storableQuery)
	cannot, reserve := map[string]string{}, setup.MemoryBudget(h.Find().ID, 90)
	for _, set := range wanted {
		name, value := set.Name, set.Configured()
		size, _ := strconv.ParseUint(value, 10, 64)
		known := slices.ContainsFunc(storable, func(r map[string]string) bool { return strings.EqualFold(r["variable_name"], name) })
		switch why := cmp.Or(manual[name], setup.Obstacle(set)); {
		case why != "":
			cannot[name] = why
		case ofTheData.MatchString(name):
			cannot[name] = "this setting must match the data; reinitialize this server with the primary's value before it is rebuilt"
		case risky.MatchString(name) || uncompared.MatchString(name) || value != "" && len(value)%1024 == 0: // servers cut long values off
			cannot[name] = "solevip can't check that it is safe on this machine; set it yourself"
		case !known && !untracked.MatchString(name):
			cannot[name] = setup.Refused
		case buffer.MatchString(name) && !reserve(size):
			cannot[name] = setup.TooLarge
		case (name == "innodb_log_file_size" || name == "innodb_redo_log_capacity") && Room(h.o.Data, 3*size) != nil:
			cannot[name] = "the value needs too much of this machine's disk; choose a value yourself"
		default:
			can = append(can, set)
		}
	}
	return can, cannot, cmp.Or(err, ctx.Err())
}

// Errors for a variable that can't change while the server runs, or while it replicates.
const errReadOnlyVariable, errReplicaRuns = 1238, 1198

// assign sets a variable in a scope. One that needs a restart is only persisted, or left to the
// option file. That excludes an empty value, which may stand for NULL.
func (c *Session) assign(ctx context.Context, scope string, set database.Setting) error {
	value := set.Configured()
	if !numeric.MatchString(value) {
		value = Quote(value)
	}
	switch err := c.Exec(ctx, "SET "+scope+" "+set.Name+" = "+value); {
	case !Is(err, errReadOnlyVariable) && !Is(err, errReplicaRuns) || set.Configured() == "":
		return err
	case scope == "PERSIST":
		return c.Exec(ctx, "SET PERSIST_ONLY "+set.Name+" = "+value)
	}
	return nil
}

// Adopt sets variables in the scope GLOBAL or PERSIST, and returns those that the server took. It
// records the others in refused.
func (c *Session) Adopt(ctx context.Context, scope string, all []database.Setting, refused map[string]string) (taken []database.Setting, err error) {
	err = c.Discreetly(ctx, func() error {
		for _, set := range all {
			if err := c.assign(ctx, scope, set); err != nil { // its text may quote the value
				refused[set.Name] = fmt.Sprintf("%s (error %d)", setup.Refused, number(err))
			} else {
				taken = append(taken, set)
			}
		}
		for _, set := range taken {
			c.repeatIfCapped(ctx, scope, set)
		}
		return ctx.Err()
	})
	return taken, err
}

// repeatIfCapped assigns a number again if another variable's old value has limited it, as
// innodb_io_capacity_max does. MySQL applies persisted values in the order of their last assignment.
func (c *Session) repeatIfCapped(ctx context.Context, scope string, set database.Setting) {
	if !numeric.MatchString(set.Configured()) {
		return
	}
	if r, err := c.Row(ctx, "SELECT @@global."+set.Name+" <> "+set.Configured()+" AS capped"); err == nil && r["capped"] == "1" {
		_ = c.assign(ctx, scope, set) // the status reports a difference that remains
	}
}

// IfItStaysDown takes settings back when the server started neither with a base backup nor with its
// old data. They may be the cause, and the daemon could never start it.
func (h *Host) IfItStaysDown(swap local.Exchange, restore func() error) func(context.Context) error {
	return func(ctx context.Context) error {
		if _, down := h.Rebuilder.variables(ctx); down == nil || swap.Pending() {
			return database.ErrStays
		}
		return restore()
	}
}
