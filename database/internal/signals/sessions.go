package signals

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
)

// session is what the server shows of a client's session.
type session struct {
	idle        int64 // whole seconds, or -1 while it runs a statement
	isOff, isOn bool  // its log is known to be so
	statements  []statement
	counters    counters
	hasCounters bool // MariaDB leaves out a session that it can't inspect at that moment
}

// statement is one of a session's last ones. They are sorted by their numbers.
type statement struct {
	number     int64
	instrument string
	schema     string
	digest     string
	setsLog    string // the text of a statement that names sql_log_bin
	isRunning  bool
	hasRows    bool // it has succeeded, and affected rows
}

// counters are a MariaDB session's.
type counters struct {
	// Logged grows with each statement that it logs: InnoDB prepares those, also within a transaction.
	Logged int64 `json:"logged,omitempty"`
	Rows   int64 `json:"rows,omitempty"` // that it has tried to write
}

// historySize is how many statements of a session the server keeps by default.
const historySize = 10

// readSuspects returns the suspects that are still there, by their numbers. With search, it adds the
// sessions that may have sent a SET since the last reading.
func (r *reading) readSuspects(ctx context.Context, user string, search bool) (map[string]*session, error) {
	if err := r.readAdmins(ctx); err != nil {
		return nil, err
	}
	if user != "" {
		r.admins[user] = true
	}
	rows, err := r.Rows(ctx, `SELECT thread_id, processlist_id AS id, processlist_user AS user,
			IF(processlist_command = 'Sleep', processlist_time, -1) AS idle
		FROM performance_schema.threads WHERE connection_type IS NOT NULL OR name LIKE '%event\_worker'`)
	byID, byThread := map[string]*session{}, map[string]*session{}
	var threads []string
	for _, row := range rows {
		s := &session{idle: number(row["idle"])}
		_, isSuspect := r.was.Suspects[row["id"]]
		mayHaveSet := r.admins[row["user"]] && !r.Owns(row["id"]) && s.wasActiveWithin(r.next.At-r.was.At+1000)
		if isSuspect || search && mayHaveSet {
			r.admins[row["user"]] = true
			byID[row["id"]], byThread[row["thread_id"]], threads = s, s, append(threads, row["thread_id"])
		}
	}
	if err != nil || len(threads) == 0 {
		return byID, err
	}
	where := " WHERE thread_id IN (" + strings.Join(threads, ", ") + ")"
	if !r.w.IsMariaDB {
		return byID, cmp.Or(r.readVariables(ctx, where, byThread), r.readStatements(ctx, where, byThread))
	}
	err = cmp.Or(r.readStatements(ctx, where, byThread), r.readCounters(ctx, where, byThread))
	for _, s := range byID {
		s.inferLogging()
	}
	return byID, err
}

func (r *reading) readVariables(ctx context.Context, where string, byThread map[string]*session) error {
	rows, err := r.Rows(ctx, "SELECT thread_id, variable_value FROM performance_schema.variables_by_thread"+where+
		" AND variable_name = 'sql_log_bin'")
	for _, row := range rows {
		s := byThread[row["thread_id"]]
		s.isOff, s.isOn = row["variable_value"] == "OFF", row["variable_value"] == "ON"
	}
	return err
}

// readStatements reads the running ones first, so that one that ends meanwhile isn't missed.
func (r *reading) readStatements(ctx context.Context, where string, byThread map[string]*session) error {
	const columns = `SELECT thread_id, event_id, event_name, current_schema, digest_text,
		IF(sql_text LIKE '%sql\_log\_bin%', sql_text, '') AS sets_log, end_event_id IS NULL AS is_running,
		errors = 0 AND rows_affected > 0 AS has_rows FROM performance_schema.events_statements_`
	rows, err := r.Rows(ctx, columns+"current"+where+" AND end_event_id IS NULL UNION ALL "+columns+"history"+where+
		" ORDER BY event_id")
	for _, row := range rows {
		s := byThread[row["thread_id"]]
		s.statements = append(s.statements, statement{
			number: number(row["event_id"]), instrument: row["event_name"], schema: row["current_schema"],
			digest: row["digest_text"], setsLog: row["sets_log"],
			isRunning: row["is_running"] == "1", hasRows: row["has_rows"] == "1",
		})
	}
	for _, s := range byThread {
		if s.ended() == 0 && s.idle >= 0 { // a statement has just ended, on a server that keeps no history
			s.statements = nil
		}
	}
	return err
}

func (r *reading) readCounters(ctx context.Context, where string, byThread map[string]*session) error {
	rows, err := r.Rows(ctx, `SELECT thread_id, variable_name AS name, variable_value AS value
		FROM performance_schema.status_by_thread`+where+` AND variable_name IN
		('Binlog_bytes_written', 'Handler_prepare', 'Handler_write', 'Handler_update', 'Handler_delete')`)
	for _, row := range rows {
		byThread[row["thread_id"]].hasCounters = true
		c := &byThread[row["thread_id"]].counters
		if name := row["name"]; name == "Binlog_bytes_written" || name == "Handler_prepare" {
			c.Logged += number(row["value"])
		} else {
			c.Rows += number(row["value"])
		}
	}
	return err
}

var (
	meansOff = regexp.MustCompile(`(?i)^(0|off|false)$`)
	meansOn  = regexp.MustCompile(`(?i)^(1|on|true)$`)
	// setsOnce matches a SET that lasts for one statement, or that is only prepared.
	setsOnce = regexp.MustCompile(`(?i)\bSET\s+STATEMENT\b|^\s*PREPARE\b`)
	// resets matches the commands that give a session the variables and counters of a new one.
	resets = regexp.MustCompile(`/com/(Reset connection|Change user)$`)
	// runsOther matches the instruments of statements whose text may hide a SET.
	runsOther = regexp.MustCompile(`/(execute_sql|execute_immediate|Execute)$`)
)

// inferLogging takes the state of a MariaDB session's log from its last statements, if they show it.
func (s *session) inferLogging() {
	s.isOn = s.ended() > 0 && s.ended() < historySize && s.idle >= 0 // it began so, and this is all that it did
	for _, st := range s.statements {
		value := setsLogging.FindStringSubmatch(st.setsLog)
		isPlain := st.instrument == "statement/sql/set_option" && !setsOnce.MatchString(st.setsLog)
		switch {
		case resets.MatchString(st.instrument):
			s.isOff, s.isOn = false, true
		case value != nil && isPlain && !st.isRunning:
			s.isOff, s.isOn = meansOff.MatchString(value[1]), meansOn.MatchString(value[1])
		case value != nil || runsOther.MatchString(st.instrument):
			s.isOff, s.isOn = s.isOff && value == nil, false
		}
	}
}

func (s *session) wasActiveWithin(milliseconds int64) bool { return s.idle*1000 <= milliseconds }

func (st statement) mayWrite() bool {
	return !harmless.MatchString(st.instrument) || setsLogin.MatchString(st.digest)
}

// commits matches the harmless statements that can end a transaction.
var commits = regexp.MustCompile(`/sql/(commit|begin|set_option|(un)?lock_tables|flush|analyze|optimize|check)$`)

func (s *session) isWriting() bool {
	return slices.ContainsFunc(s.statements, func(st statement) bool { return st.isRunning && st.mayWrite() })
}

var defines = regexp.MustCompile(`/sql/(create_|alter_|drop_|rename_|truncate|grant|revoke)`)

func (s *session) hasDefinedAfter(seen int64) bool {
	return s.last(func(st statement) bool { return defines.MatchString(st.instrument) }) > seen
}

// hasWrittenAfter reports whether a later statement than the given one may have written, or with
// orCommitted, ended a transaction. That is so if the history doesn't reach back to it.
func (s *session) hasWrittenAfter(seen int64, orCommitted bool) bool {
	if s.ended() == 0 || s.ended() >= historySize && s.statements[0].number > seen+1 {
		return true
	}
	return slices.ContainsFunc(s.statements, func(st statement) bool {
		return st.number > seen && (st.mayWrite() || orCommitted && commits.MatchString(st.instrument))
	})
}

// ended is the number of statements in its history.
func (s *session) ended() (n int) {
	for _, st := range s.statements {
		if !st.isRunning {
			n++
		}
	}
	return n
}

// last returns the number of the last statement that matches, or 0.
func (s *session) last(matches func(statement) bool) int64 {
	for _, st := range slices.Backward(s.statements) {
		if matches(st) {
			return st.number
		}
	}
	return 0
}

func (s *session) lastBegun() int64 { return s.last(func(statement) bool { return true }) }

func (s *session) lastSet() int64 {
	return s.last(func(st statement) bool { return setsLogging.MatchString(st.setsLog) })
}

// lastEnded is the number up to which all statements have ended. A procedure's own end before it does.
func (s *session) lastEnded() int64 {
	if i := slices.IndexFunc(s.statements, func(st statement) bool { return st.isRunning }); i >= 0 {
		return s.statements[i].number - 1
	}
	return s.lastBegun()
}
