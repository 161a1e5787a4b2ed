package signals

import (
	"context"
	"regexp"
	"time"
)

// harmless matches the instruments of statements that write no row and change no definition. A stored
// function's statements are counted by themselves.
var harmless = regexp.MustCompile(`^statement/(abstract/.*|scheduler/.*|sp/([^s].*|set.*)|` +
	`com/(Quit|Init DB|Field List|Refresh|Statistics|Processlist|Kill|Debug|Ping|Change user|Binlog Dump.*|` +
	`Register .*|Prepare|Long Data|Close stmt|Reset .*|Set option|Fetch|Error|Shutdown)|` +
	`sql/(select|do|show_.*|set_option|change_db|flush|analyze|optimize|check|checksum|kill|purge.*|backup.*|` +
	`(un)?lock_(tables|instance)|begin|commit|rollback.*|(release_)?savepoint|ha_.*|help|empty_query|error|` +
	`prepare_sql|dealloc_sql|get_diagnostics|(start|stop)_slave|(slave|replica)_(start|stop)|))$`)

// baseline is how many other statements each user had completed before any SET that is still unread.
type baseline struct {
	writes      map[string]int64 // nil if it is unknown
	definitions int64            // those of all users that define something
	own         int64            // solevip's own writes that may be among them
	due         int64            // when to read the next one
}

// CountOwnWrite is called before solevip sends a heartbeat's one writing statement. The result is
// called when a later statement on that connection has shown that the server has counted it, or not.
func (w *Watcher) CountOwnWrite() (end func(isCounted bool)) {
	w.ownBegun.Add(1)
	return func(isCounted bool) {
		if isCounted {
			w.ownEnded.Add(1)
		} else {
			w.ownBegun.Add(-1)
		}
	}
}

// baselineLasts is how many milliseconds a baseline is used at least. An old one is safe, but
// dismisses fewer SETs.
const baselineLasts = 5000

// readBaseline takes at most a two-hundredth of the time, also with many users and sessions.
func (r *reading) readBaseline(ctx context.Context) (baseline, error) {
	began := time.Now()
	rows, err := r.Rows(ctx, `SELECT user, event_name, count_star
		FROM performance_schema.events_statements_summary_by_user_by_event_name WHERE count_star > 0`)
	b := baseline{own: r.w.ownBegun.Load(), due: r.next.At + max(baselineLasts, 200*time.Since(began).Milliseconds())}
	if len(rows) > 0 {
		b.writes = map[string]int64{}
	}
	for _, row := range rows {
		if !harmless.MatchString(row["event_name"]) {
			b.writes[row["user"]] += number(row["count_star"])
		}
		if defines.MatchString(row["event_name"]) {
			b.definitions += number(row["count_star"])
		}
	}
	return b, err
}

// mayHaveWritten reports whether an administrator may have completed a write since the baseline. It
// also returns the counters that it has seen.
func (r *reading) mayHaveWritten(ctx context.Context) (may bool, now baseline, err error) {
	if err := r.readAdmins(ctx); err != nil {
		return true, now, err
	}
	for range 2 { // a reading can miss the counters of a session that is just ending
		own := max(r.w.ownEnded.Load()-r.baseline.own, 0)
		if now, err = r.readBaseline(ctx); err != nil || r.baseline.writes == nil || now.writes == nil {
			return true, now, err
		}
		var written int64
		for user := range r.admins {
			written += now.writes[user] - r.baseline.writes[user]
		}
		if written != own { // it is less if somebody has reset the counters
			return true, now, nil
		}
	}
	countsAll, err := r.countsAllWrites(ctx)
	return !countsAll, now, err
}

// countsAllWrites reports whether performance_schema is set up to count every user's every write.
func (r *reading) countsAllWrites(ctx context.Context) (bool, error) {
	off, err := r.Rows(ctx, `SELECT name FROM performance_schema.setup_instruments
			WHERE name LIKE 'statement/%' AND enabled = 'NO'
		UNION ALL SELECT name FROM performance_schema.setup_consumers
			WHERE name LIKE '%\_instrumentation' AND enabled = 'NO'
		UNION ALL SELECT 'actors' FROM performance_schema.setup_actors
			HAVING COALESCE(MIN(enabled = 'YES') AND MAX(host = '%' AND user = '%'), 0) = 0`)
	for _, row := range off {
		if name := row["name"]; !harmless.MatchString(name) || isAbstract.MatchString(name) {
			return false, err
		}
	}
	return true, err
}

// isAbstract matches the instruments through which every statement passes.
var isAbstract = regexp.MustCompile(`/abstract/(Query|new_packet)$`)

// readAdmins finds the users that may be able to set sql_log_bin. Any role may allow that.
func (r *reading) readAdmins(ctx context.Context) error {
	if r.admins != nil {
		return nil
	}
	query := `SELECT user FROM mysql.user WHERE super_priv = 'Y' OR @@global.mandatory_roles <> ''
		UNION ALL SELECT user FROM mysql.global_grants
			WHERE priv IN ('SYSTEM_VARIABLES_ADMIN', 'SESSION_VARIABLES_ADMIN')
		UNION ALL SELECT to_user FROM mysql.role_edges`
	if r.w.IsMariaDB { // the bits are SUPER and BINLOG ADMIN
		query = `SELECT user FROM mysql.global_priv WHERE JSON_VALUE(priv, '$.access') & (1 << 15 | 1 << 36)
			UNION ALL SELECT user FROM mysql.roles_mapping`
	}
	rows, err := r.Rows(ctx, query)
	r.admins = map[string]bool{}
	for _, row := range rows {
		r.admins[row["user"]] = true
	}
	return err
}
