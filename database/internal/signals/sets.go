package signals

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"regexp"
	"strings"
	"sync"
	"time"
)

// stamp marks solevip's own SETs of sql_log_bin, in every process. It changes nothing. On MariaDB it
// gives the statement a digest of its own. On MySQL it gives that variable the later set_time.
const (
	stampVariable = "range_alloc_block_size"
	stamp         = ", " + stampVariable + " = @@session." + stampVariable
)

// sets stand for other clients' SETs of sql_log_bin. A field gets a new value with each one, and is ""
// if the server remembers none.
type sets struct {
	Last string `json:"last,omitempty"`
	// Recent also covers those within MariaDB's procedures and prepared statements, which have no digest.
	Recent string `json:"recent,omitempty"`
	// Logins stands for SET PASSWORD and SET DEFAULT ROLE, which MariaDB counts like harmless SETs.
	Logins string `json:"logins,omitempty"`
}

func (s sets) hasNews(was sets) bool {
	return s.Last != "" && s.Last != was.Last || s.Recent != "" && s.Recent != was.Recent
}

// sighting is what the server shows of those SETs.
type sighting struct {
	sets
	isBlind   bool   // it doesn't show them all
	user      string // who sent the last one, if that is known
	longest   int64  // milliseconds that a SET STATEMENT has taken
	isCrowded bool   // the table of digests should be emptied
}

func (r *reading) readSets(ctx context.Context) (sighting, error) {
	if r.w.IsMariaDB {
		return r.readDigests(ctx)
	}
	return r.w.foreign.read(ctx, r.Server)
}

// SetLogging sets sql_log_bin for one of solevip's sessions, so that no reading reports it.
func (w *Watcher) SetLogging(ctx context.Context, server Server, on bool) error {
	statement := "SET SESSION sql_log_bin = 0"
	if on {
		statement = "SET SESSION sql_log_bin = 1"
	}
	if !w.IsMariaDB && w.foreign.wouldHide(ctx, server) {
		return server.Exec(ctx, statement)
	}
	return server.Exec(ctx, statement+stamp)
}

// foreignSet is the last SET that wasn't solevip's. MySQL itself remembers only the last one of all.
type foreignSet struct {
	mu        sync.Mutex
	run       string
	at, user  string
	isWatched bool // this process reads the signals
}

// unread is how long the daemon may take to read a SET.
const unread = 3 * time.Second

// wouldHide remembers the SET that solevip's is about to replace. It reports whether that is of no
// use, because another process has still to read it.
func (f *foreignSet) wouldHide(ctx context.Context, server Server) bool {
	last, err := f.remember(ctx, server)
	seconds, _, _ := strings.Cut(last.Last, ".")
	f.mu.Lock()
	defer f.mu.Unlock()
	return err == nil && !f.isWatched && time.Since(time.Unix(number(seconds), 0)) < unread
}

func (f *foreignSet) read(ctx context.Context, server Server) (sighting, error) {
	f.mu.Lock()
	f.isWatched = true
	f.mu.Unlock()
	return f.remember(ctx, server)
}

func (f *foreignSet) remember(ctx context.Context, server Server) (sighting, error) {
	last, err := readSetTime(ctx, server)
	f.mu.Lock()
	isNew := last.at != f.at
	f.mu.Unlock()
	if err == nil && last.isForeign && isNew { // solevip's own may have been read between its two parts
		var again setTime
		again, err = readSetTime(ctx, server)
		last.isForeign = again.isForeign || again.at != last.at
	}
	if err != nil {
		return sighting{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.run != server.Run {
		f.run, f.at, f.user = server.Run, "", ""
	}
	if last.isForeign {
		f.at, f.user = last.at, last.user
	}
	return sighting{sets: sets{Last: f.at}, user: f.user, isBlind: !last.isKnown}, nil
}

type setTime struct {
	at, user           string
	isKnown, isForeign bool
}

func readSetTime(ctx context.Context, c Conn) (last setTime, err error) {
	rows, err := c.Rows(ctx, `SELECT variable_name AS name, UNIX_TIMESTAMP(set_time) AS at, set_user
		FROM performance_schema.variables_info WHERE variable_name IN ('sql_log_bin', '`+stampVariable+`')`)
	stamped := ""
	for _, row := range rows {
		if row["name"] == stampVariable {
			stamped = row["at"]
		} else {
			last = setTime{at: row["at"], user: row["set_user"], isKnown: true}
		}
	}
	last.isForeign = last.at > stamped // both have ten digits and six decimals, or are empty
	return last, err
}

var (
	setsLogging = regexp.MustCompile("(?is)\\bSET\\b.*\\bsql_log_bin`?\\s*:?=\\s*['\"]?(\\w*)")
	setsLogin   = regexp.MustCompile(`(?i)^SET (PASSWORD|DEFAULT ROLE)\b`)
)

func isForeignSet(text string) bool {
	return setsLogging.MatchString(text) && !strings.Contains(text, stampVariable)
}

// mostDigests is how many digests a reading searches in about a millisecond.
const mostDigests = 400

// digestsQuery also returns the digest NULL, which counts the statements that found the table full.
const digestsQuery = `SELECT IF(digest IS NULL OR digest_text LIKE 'SET %sql\_log\_bin%'
		OR digest_text LIKE 'SET PASSWORD%' OR digest_text LIKE 'SET DEFAULT ROLE%',
		COALESCE(digest_text, 'full'), '') AS text, COUNT(*) AS digests, SUM(count_star - sum_errors) AS n,
		MIN(UNIX_TIMESTAMP(first_seen)) AS since, MAX(max_timer_wait) DIV 1000000000 AS longest
	FROM performance_schema.events_statements_summary_by_digest GROUP BY 1 ORDER BY 1`

const recentQuery = `SELECT thread_id, event_id, sql_text FROM performance_schema.events_statements_history_long
	WHERE errors = 0 AND sql_text LIKE '%sql\_log\_bin%' AND (sql_text LIKE 'SET STATEMENT%' OR event_name IN (
		'statement/sql/set_option', 'statement/sp/stmt', 'statement/sql/prepare_sql',
		'statement/sql/execute_immediate', 'statement/com/Prepare', 'statement/com/Execute')) ORDER BY timer_end`

// readDigests finds MariaDB's SETs among the digests and the last statements of all sessions.
func (r *reading) readDigests(ctx context.Context) (s sighting, err error) {
	rows, err := r.Rows(ctx, digestsQuery)
	if err != nil || len(rows) == 0 { // even a login of solevip's leaves a digest
		return sighting{isBlind: true}, err
	}
	digests := int64(0)
	for _, row := range rows {
		digests += number(row["digests"])
		mark := row["since"] + " " + row["n"]
		switch text := row["text"]; {
		case text == "full":
			s.isBlind = true
		case row["n"] == "0":
		case setsLogin.MatchString(text):
			s.Logins = hash(s.Logins, mark)
		case isForeignSet(text):
			s.Last, s.longest = hash(s.Last, mark), max(s.longest, number(row["longest"]))
		}
	}
	s.isCrowded = digests > mostDigests
	s.Recent, err = r.readRecent(ctx)
	return s, err
}

func (r *reading) readRecent(ctx context.Context) (last string, err error) {
	rows, err := r.Rows(ctx, recentQuery)
	for _, row := range rows {
		if isForeignSet(row["sql_text"]) {
			last = row["thread_id"] + "." + row["event_id"]
		}
	}
	return last, err
}

// emptyDigests keeps the table small enough to be searched every second, and never full. It leaves
// the table alone if SELECTs are counted there: then it serves the operator's monitoring, too.
func (r *reading) emptyDigests(ctx context.Context, s sighting) (_ sighting, isEmptied bool, err error) {
	rows, err := r.Rows(ctx, `SELECT 1 FROM performance_schema.setup_instruments
		WHERE name = 'statement/sql/select' AND enabled = 'NO'`)
	if err != nil || len(rows) == 0 {
		return s, false, err
	}
	const truncate = "SET STATEMENT sql_log_bin = 0" + stamp + ", lock_wait_timeout = 0 " +
		"FOR TRUNCATE performance_schema.events_statements_summary_by_digest"
	if r.Exec(ctx, truncate) != nil { // a backup may hold a lock, and the next reading tries again
		return s, false, context.Cause(ctx)
	}
	recent, err := r.readRecent(ctx) // it has a SET that came after the digests were read
	s.Recent = cmp.Or(recent, s.Recent)
	return s, true, err
}

func hash(texts ...string) string {
	h := fnv.New64a()
	fmt.Fprint(h, texts)
	return fmt.Sprintf("%x", h.Sum64())
}
