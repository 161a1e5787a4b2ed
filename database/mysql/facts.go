package mysql

import (
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// facts are what the server reports about itself.
type facts struct {
	process  local.Process
	copy     string            // see [dbstate.State.Copy]
	set      map[string]string // global variables
	counts   map[string]string // global status
	threads  []map[string]string
	replica  map[string]string   // the status of the default channel; nil without a source
	channels []map[string]string // that of all other channels
	// Only a check reads the remaining fields, and a setup the first four of them.
	unpersisted []string          // see [session.missingAtStart]
	filters     []string          // see [session.filters]
	log         map[string]string // the result of [facts.logStatus]
	logKnown    bool              // this server process has answered that query
	oldestLog   string            // see [dataDir.oldestLog]
	backup      string            // see [dbstate.State.Backup]
	discards    bool              // see [session.discardsRelayLog]
	failure     failure
	ackSources
}

// dictionary is the file that identifies a data directory, because the server never recreates it.
const dictionary = "mysql.ibd"

// errNoVariable is the server's error number for a variable that it doesn't have.
const errNoVariable = 1193

var (
	serverVariables = selectVariables(`version read_only super_read_only server_id server_uuid gtid_executed gtid_purged gtid_mode enforce_gtid_consistency
		log_bin log_bin_index log_replica_updates sync_binlog sync_relay_log innodb_flush_log_at_trx_commit innodb_doublewrite
		replica_skip_errors replica_exec_mode replica_net_timeout binlog_expire_logs_seconds binlog_error_action event_scheduler offline_mode
		log_bin_basename relay_log_basename innodb_log_group_home_dir max_connections relay_log_recovery
		ssl_ca ssl_cert ssl_key init_connect`)
	pluginVariables = selectVariables(pluginNames)
)

const pluginNames = `rpl_semi_sync_source_enabled rpl_semi_sync_source_timeout rpl_semi_sync_source_wait_point
	rpl_semi_sync_source_wait_no_replica rpl_semi_sync_source_wait_for_replica_count rpl_semi_sync_replica_enabled`

// selectVariables makes a query that needs no table. Switches come as 0 and 1.
func selectVariables(names string) string {
	var columns []string
	for name := range strings.FieldsSeq(names) {
		columns = append(columns, fmt.Sprintf("@@global.%s AS `%[1]s`", name))
	}
	return "SELECT " + strings.Join(columns, ", ")
}

// variables reads the facts that no other statement can block.
func (db connections) variables(ctx context.Context) (facts, error) {
	set, err := mysqlbase.Once(ctx, db.host.Pulse, serverVariables)
	if mysqlbase.Is(err, errNoVariable) {
		return facts{}, fmt.Errorf("MySQL 8.0.27 or later is needed; for MariaDB write database: mariadb (%w)", err)
	}
	if err != nil {
		return facts{}, err
	}
	more, err := mysqlbase.Once(ctx, db.host.Pulse, pluginVariables)
	if err != nil && !mysqlbase.Is(err, errNoVariable) { // the plugins are missing before db init
		return facts{}, err
	}
	maps.Copy(set, more)
	return facts{process: db.host.Find(), copy: local.CopyID(filepath.Join(db.o.Data, dictionary)), set: set}, nil
}

func (db connections) facts(ctx context.Context, c session) (facts, error) {
	f, err := db.variables(ctx)
	if err != nil {
		return f, err
	}
	return c.activity(ctx, f)
}

// activity adds what the server is doing. The counters come last: if the relay log was deleted
// before the replica's status was read, [facts.incarnation] has changed.
func (c session) activity(ctx context.Context, f facts) (_ facts, err error) {
	if f.threads, err = c.Rows(ctx, "SHOW PROCESSLIST"); err != nil {
		return f, err
	}
	if f.replica, f.channels, err = c.replica(ctx); err != nil {
		return f, err
	}
	f.counts, err = c.counts(ctx)
	return f, err
}

// filterChanges counts the statements CHANGE REPLICATION FILTER.
const filterChanges = "com_change_repl_filter"

func (c session) counts(ctx context.Context) (map[string]string, error) {
	return c.Pairs(ctx, `SHOW GLOBAL STATUS WHERE variable_name LIKE 'Rpl\_semi\_sync%' OR variable_name IN ('Threads_connected', 'Com_reset', 'Com_change_replication_source', 'Com_change_repl_filter')`)
}

// replica returns the status of the default channel, and that of the others.
func (c session) replica(ctx context.Context) (status map[string]string, others []map[string]string, err error) {
	rows, err := c.Rows(ctx, "SHOW REPLICA STATUS")
	for _, r := range rows {
		if r["channel_name"] != "" {
			others = append(others, r)
		} else {
			status = r
		}
	}
	return status, others, err
}

// filters lists, as "NAME is RULE", the filters of the default channel, and the global ones that
// apply to each new channel.
func (c session) filters(ctx context.Context) (out []string, err error) {
	rows, err := c.Rows(ctx, `SELECT filter_name, filter_rule FROM performance_schema.replication_applier_global_filters WHERE filter_rule <> ''
		UNION SELECT filter_name, filter_rule FROM performance_schema.replication_applier_filters WHERE filter_rule <> '' AND channel_name = ''`)
	for _, r := range rows {
		out = append(out, strings.ToLower(r["filter_name"])+" is "+r["filter_rule"])
	}
	return out, err
}

func (f facts) isReplica() bool { return f.replica != nil && f.on("read_only") }

// byOurAccount reports whether replication is set up as [replication.Follow] does it.
func (f facts) byOurAccount() bool {
	return f.replica["auto_position"] == "1" && f.replica["source_user"] == mysqlbase.Account
}

func (f facts) on(variable string) bool { return f.set[variable] == "1" }

func (f facts) count(name string) int {
	n, _ := strconv.Atoi(f.counts[name])
	return n
}

// connected is the number of connections, dead ones too, that acknowledge commits.
func (f facts) connected() int { return f.count("rpl_semi_sync_source_clients") }

// waits reports whether commits wait exactly as [connections.setSemiSync] has set it.
func (f facts) waits() bool {
	return f.on("rpl_semi_sync_source_enabled") && f.counts["rpl_semi_sync_source_status"] != "OFF" &&
		!slices.ContainsFunc(waitRules, func(r rule) bool { return !r.holds(f) })
}

func (f facts) timesOut() bool {
	ms, _ := strconv.ParseUint(f.set["rpl_semi_sync_source_timeout"], 10, 64)
	return ms < uint64(mysqlbase.LeastWait.Milliseconds())
}

// waiting counts the commits that wait for a replica, or behind one that does.
func (f facts) waiting() int {
	first, behind := 0, 0
	for _, t := range f.threads {
		switch {
		case mysqlbase.AwaitsAck(t):
			first++
		case strings.Contains(t["state"], "handler commit"):
			behind++
		}
	}
	if first == 0 {
		return 0
	}
	return first + behind
}

// dumps returns the ids of the replicas' sessions.
func (f facts) dumps() (out []string) {
	for _, t := range f.threads {
		if strings.HasPrefix(t["command"], "Binlog Dump") {
			out = append(out, t["id"])
		}
	}
	return out
}

// stranded reports whether commits wait, and no replica is connected that could release them.
func (f facts) stranded() bool { return f.waiting() > 0 && f.connected() == 0 }

// incarnation changes with anything that can delete the relay log: a restart (after a power cut),
// RESET REPLICA, or CHANGE REPLICATION SOURCE. Stopping and starting replication keeps the log.
func (f facts) incarnation() string {
	h := fnv.New64a()
	fmt.Fprintln(h, f.process, f.set["server_uuid"], f.counts["com_reset"], f.counts["com_change_replication_source"])
	return strconv.FormatUint(h.Sum64(), 16)
}

func (f facts) source() netip.AddrPort { return mysqlbase.Source(f.replica) }

// before reports whether the server is older than a version.
func (f facts) before(version ...int) bool {
	own := make([]int, 3)
	fmt.Sscanf(f.set["version"], "%d.%d.%d", &own[0], &own[1], &own[2])
	return slices.Compare(own, version) < 0
}
