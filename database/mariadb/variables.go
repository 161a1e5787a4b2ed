package mariadb

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// listVariables finds those that this release of the server has. It goes through all of them, which
// takes five times as long as reading them by name.
const listVariables = `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_variables WHERE variable_name IN
	('read_only', 'version', 'server_id', 'port', 'datadir', 'gtid_binlog_pos', 'gtid_binlog_state', 'gtid_slave_pos', 'gtid_strict_mode', 'log_bin',
	'log_slave_updates', 'sync_binlog', 'sync_relay_log', 'innodb_flush_log_at_trx_commit', 'expire_logs_days', 'binlog_expire_logs_seconds',
	'rpl_semi_sync_master_enabled', 'rpl_semi_sync_master_timeout', 'rpl_semi_sync_master_wait_point', 'rpl_semi_sync_master_wait_no_slave',
	'rpl_semi_sync_slave_enabled', 'relay_log_index', 'event_scheduler', 'wsrep_on', 'binlog_storage_engine', 'have_ssl', 'read_binlog_speed_limit',
	'innodb_doublewrite', 'slave_net_timeout', 'slave_skip_errors', 'slave_exec_mode', 'gtid_domain_id',
	'log_bin_basename', 'log_bin_index', 'max_connections', 'tmpdir', 'relay_log_basename', 'innodb_log_group_home_dir') OR variable_name LIKE 'replicate\_%'`

// errUnknownVariable is the server's error number for a name that it doesn't have.
const errUnknownVariable = 1193

// variableList is what [listVariables] answered in one life of the server's process.
type variableList struct {
	process process
	values  map[string]string
	query   string // reads the same variables by name
}

func newVariableList(p process, values map[string]string) *variableList {
	var columns []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		columns = append(columns, "@@global."+name+" AS `"+name+"`")
	}
	return &variableList{p, maps.Clone(values), "SELECT " + strings.Join(columns, ", ")}
}

// read spells switches as the list does: by name they are 1 or 0.
func (l *variableList) read(ctx context.Context, c *session) (map[string]string, error) {
	set, err := c.Row(ctx, l.query)
	for name, value := range set {
		if was := l.values[name]; (was == "ON" || was == "OFF") && (value == "1" || value == "0") {
			set[name] = mysqlbase.OnOff(value == "1")
		}
	}
	return set, err
}

// variables lists them once for each process, and again when the server doesn't know a name.
func (c *session) variables(ctx context.Context) (f facts, err error) {
	f.process = c.s.host.Find()
	if list := c.s.variables.Load(); list != nil && list.process == f.process {
		if f.set, err = list.read(ctx, c); !mysqlbase.Is(err, errUnknownVariable) {
			return f, err
		}
	}
	set, err := c.Pairs(ctx, listVariables)
	if err == nil {
		f.set = set
		c.s.variables.Store(newVariableList(f.process, set))
	}
	return f, err
}
