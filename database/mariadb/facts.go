package mariadb

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/sleep"
)

// facts are what the server reports about itself.
type facts struct {
	set     map[string]string // global variables
	counts  map[string]string // global status
	threads []map[string]string
	replica replica
	others  []replica // connections with a name; solevip makes none
	process local.Process
	blocked bool // see [connections.recallWriteBlock]
}

// readFacts reads the most important facts first: another session's statement may block the last
// ones.
func (db *connections) readFacts(ctx context.Context) (facts, error) {
	c, err := db.wrap(db.host.Pulse(ctx))
	if err != nil {
		return facts{}, err
	}
	f, err := c.variables(ctx)
	if c.Close(); err != nil {
		return f, err
	}
	if c, err = db.wrap(db.host.Watch(ctx)); err != nil {
		return f, err
	}
	defer c.Close()
	return c.activity(ctx, f)
}

func (c *session) facts(ctx context.Context) (facts, error) {
	f, err := c.variables(ctx)
	if err != nil {
		return f, err
	}
	return c.activity(ctx, f)
}

const readStatus = `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_status
	WHERE variable_name LIKE 'Rpl\_semi\_sync%' OR variable_name IN ('Slave_skipped_errors', 'Threads_connected', 'Binlog_snapshot_file', 'Binlog_snapshot_position')
	OR variable_name IN ('Slave_open_temp_tables', 'Com_create_temporary_table')`

// switchTime is how long a busy server may take from setting the variable to starting semi-sync.
const switchTime = 250 * time.Millisecond

// withStatus adds the status variables. While semi-sync is switched on or off, its variable and its
// status disagree just as they do after a timeout, so both are read again.
func (c *session) withStatus(ctx context.Context, f facts) (facts, error) {
	for waited := time.Duration(0); ; waited += poll.Longest {
		counts, err := c.Pairs(ctx, readStatus)
		if err != nil {
			return f, err
		}
		if f.counts = counts; !f.timedOut() || waited > switchTime {
			return f, nil
		}
		f.counts = nil
		sleep.For(ctx, poll.Longest)
		again, err := c.variables(ctx)
		if err != nil {
			return f, err
		}
		f = again
	}
}

// activity adds what the server is doing.
func (c *session) activity(ctx context.Context, f facts) (_ facts, err error) {
	if f, err = c.withStatus(ctx, f); err != nil {
		return f, err
	}
	if f.threads, err = c.threads(ctx, f); err != nil {
		return f, err
	}
	sources, err := c.Rows(ctx, "SHOW ALL SLAVES STATUS")
	for _, r := range sources {
		if r["connection_name"] == "" {
			f.replica = r
		} else {
			f.others = append(f.others, r)
		}
	}
	f.excuseWorkers()
	return f, err
}

// threads is the list of processes. The full one passes through a table on the disk, which the
// server waits for while that is full. The short one has no query_id, and whole seconds only.
func (c *session) threads(ctx context.Context, f facts) ([]map[string]string, error) {
	if local.FullDisk(filepath.SplitList(f.set["tmpdir"])) == "" {
		return c.Rows(ctx, `SELECT id, user, host, db, command, COALESCE(state, '') AS state, time, time_ms, query_id, LEFT(info, 80) AS info
			FROM information_schema.processlist WHERE id <> CONNECTION_ID()`)
	}
	const short = "SHOW PROCESSLIST /* solevip */"
	threads, err := c.Rows(ctx, short)
	for _, t := range threads {
		t["time_ms"] = t["time"] + "000"
	}
	return slices.DeleteFunc(threads, func(t map[string]string) bool { return t["info"] == short }), err
}

// gtids reads a variable that holds a position.
func (c *session) gtids(ctx context.Context, variable string) (position, error) {
	row, err := c.Row(ctx, "SELECT "+variable+" AS at")
	if err != nil {
		return nil, err
	}
	return parsePosition(row["at"])
}

func (c *session) replica(ctx context.Context) (replica, error) {
	row, err := c.Row(ctx, "SHOW SLAVE STATUS")
	return replica(row), err
}

// listVariables finds those that this release of the server has. It goes through all of them, which
// takes five times as long as reading them by name.
const listVariables = `SELECT variable_name AS name, variable_value AS value FROM information_schema.global_variables WHERE variable_name IN
	('read_only', 'version', 'server_id', 'port', 'datadir', 'gtid_binlog_pos', 'gtid_binlog_state', 'gtid_slave_pos', 'gtid_strict_mode', 'log_bin',
	'log_slave_updates', 'sync_binlog', 'sync_relay_log', 'innodb_flush_log_at_trx_commit', 'expire_logs_days', 'binlog_expire_logs_seconds',
	'rpl_semi_sync_master_enabled', 'rpl_semi_sync_master_timeout', 'rpl_semi_sync_master_wait_point', 'rpl_semi_sync_master_wait_no_slave',
	'rpl_semi_sync_slave_enabled', 'relay_log_index', 'event_scheduler', 'wsrep_on', 'binlog_storage_engine', 'have_ssl', 'read_binlog_speed_limit',
	'innodb_doublewrite', 'slave_net_timeout', 'slave_skip_errors', 'slave_exec_mode', 'gtid_domain_id', 'pid_file',
	'binlog_format', 'tx_read_only', 'transaction_read_only', 'init_connect', 'init_slave', 'ssl_cert', 'performance_schema',
	'log_bin_basename', 'log_bin_index', 'max_connections', 'tmpdir', 'relay_log_basename', 'innodb_log_group_home_dir') OR variable_name LIKE 'replicate\_%'`

// errUnknownVariable is the server's error number for a name that it doesn't have.
const errUnknownVariable = 1193

// variableList is what [listVariables] answered in one incarnation of the server's process.
type variableList struct {
	process local.Process
	values  map[string]string
	query   string // reads the same variables by name
}

func newVariableList(p local.Process, values map[string]string) *variableList {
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
	f.process = c.db.host.Find()
	defer func() { f.blocked = err == nil && c.db.recallWriteBlock(f) }()
	if list := c.db.variables.Load(); list != nil && list.process == f.process {
		if f.set, err = list.read(ctx, c); !mysqlbase.Is(err, errUnknownVariable) {
			return f, err
		}
	}
	set, err := c.Pairs(ctx, listVariables)
	if err == nil {
		f.set = set
		c.db.variables.Store(newVariableList(f.process, set))
	}
	return f, err
}

// writable reports whether clients can write.
func (f facts) writable() bool { return f.set["read_only"] == "OFF" }

func (f facts) primary() bool { return f.writable() && f.replica == nil }

// commits is the place in the log of the last commit that has ended. The GTIDs advance earlier.
func (f facts) commits() string {
	if f.counts["binlog_snapshot_file"] == "" {
		return ""
	}
	return f.counts["binlog_snapshot_file"] + ":" + f.counts["binlog_snapshot_position"]
}

// count is the value of a status variable.
func (f facts) count(name string) int {
	n, _ := strconv.Atoi(f.counts[name])
	return n
}

// ownLast is the log's last transaction in the domain in which this server writes.
func (f facts) ownLast() position {
	logged, _ := parsePosition(f.set["gtid_binlog_pos"])
	return slices.DeleteFunc(logged, func(g gtid) bool { return fmt.Sprint(g.domain) != f.set["gtid_domain_id"] })
}

// position is the end of the log, or what was received by a server whose log is empty.
func (f facts) position() position {
	logged, _ := parsePosition(f.set["gtid_binlog_pos"])
	applied, _ := parsePosition(f.set["gtid_slave_pos"])
	return append(logged, applied...).last()
}

// overdue reports whether a session's statement has taken longer than a commit should.
func overdue(thread map[string]string) bool {
	ms, _ := strconv.ParseFloat(thread["time_ms"], 64)
	return ms > float64(stuckAfter.Milliseconds())
}

// committing returns the sessions whose commit waits for a replica, or behind one that does. Only
// the first shows the wait in its state.
func (f facts) committing() []map[string]string {
	if f.firstWaiting() == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.threads), func(t map[string]string) bool {
		return t["state"] != "Commit" && !mysqlbase.AwaitsAck(t)
	})
}

// firstWaiting is the client for whose commit the others wait, too, or nil.
func (f facts) firstWaiting() map[string]string {
	return mysqlbase.First(f.threads, mysqlbase.AwaitsAck)
}

// applierThread is the number of the applier's session, or "".
func (f facts) applierThread() string {
	return mysqlbase.First(f.threads, func(t map[string]string) bool { return t["command"] == "Slave_SQL" })["id"]
}

// inEngineLog reports the binary log of 12.3 that InnoDB keeps.
func (f facts) inEngineLog() bool {
	return f.set["binlog_storage_engine"] != "" && !strings.EqualFold(f.set["binlog_storage_engine"], "none")
}

// replica is a row of SHOW SLAVE STATUS. It is nil on a server without a source.
type replica map[string]string

func (r replica) source() netip.AddrPort { return mysqlbase.Source(r) }

// left reports whether something was received and isn't applied.
func (r replica) left(applied string) bool {
	received, err1 := parsePosition(r["gtid_io_pos"])
	done, err2 := parsePosition(applied)
	return err1 != nil || err2 != nil || !done.reaches(received)
}

// receives reports whether the receiver runs, connected or not.
func (r replica) receives() bool { return r != nil && r["slave_io_running"] != "No" }

func (r replica) applies() bool { return r["slave_sql_running"] == "Yes" }

// paused reports whether somebody stopped the applier alone. It can go on with all that was received.
func (r replica) paused() bool { return r.receives() && !r.applies() && r["last_sql_errno"] == "0" }

// limited reports whether the applier was started with UNTIL, and will stop by itself.
func (r replica) limited() bool { return r.applies() && r["until_condition"] != "None" }

// filters returns the replication filters that are set, with their values.
func (f facts) filters() []string {
	var out []string
	for _, name := range slices.Sorted(maps.Keys(f.set)) {
		value := f.set[name]
		switch {
		case name == "replicate_annotate_row_events" || name == "replicate_events_marked_for_skip" && value == "REPLICATE":
		case strings.HasPrefix(name, "replicate_") && value != "":
			out = append(out, name+" is "+value)
		}
	}
	return out
}

// refuseFilters fails for a server with a filter.
func (f facts) refuseFilters() error {
	if filters := f.filters(); len(filters) > 0 {
		return fmt.Errorf("as a replica this server would skip writes (%s); remove the filter from the server's option file, and restart the server", strings.Join(filters, ", "))
	}
	return nil
}
