package replstate

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
)

// CommitWatch finds out whether commits end on a primary, and what one waits for. It compares each
// answer with the one before. Its zero value is ready.
type CommitWatch struct {
	mu       sync.Mutex
	snapshot string // of the transactions that had ended
	flushed  string // the end of the log on the disk
	count    uint64 // of answers that showed a commit
}

// Only a transaction that writes has a number. The server's own counters include those that only
// read, and its log also grows without a commit. Of many transactions the newest are enough.
const question = `SELECT now::text AS snapshot, pg_current_wal_flush_lsn() AS flushed, EXISTS (
	SELECT FROM (SELECT pg_snapshot_xip(was) UNION ALL SELECT generate_series(greatest(pg_snapshot_xmax(was)::text::bigint,
		pg_snapshot_xmax(now)::text::bigint - 1000), pg_snapshot_xmax(now)::text::bigint - 1)::text::xid8) AS ended (id)
	WHERE CASE WHEN pg_visible_in_snapshot(id, now) THEN pg_xact_status(id) = 'committed' END) AS committed,
	a.state, a.wait_event_type AS kind, a.wait_event AS event,
	CASE WHEN a.wait_event_type = 'Lock' THEN (SELECT min(pid) FROM unnest(pg_blocking_pids(a.pid)) AS pid) END AS blocker
	FROM pg_current_snapshot() AS now CROSS JOIN coalesce(nullif('%s', '')::pg_snapshot, now) AS was
	LEFT JOIN pg_stat_get_activity(%d) AS a ON true`

// Question has one row for an answer. The heartbeat is the number of its process, or 0.
func (w *CommitWatch) Question(heartbeat uint32) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprintf(question, w.snapshot, heartbeat)
}

// Read returns [dbstate.State.Commits] and [dbstate.State.Stall].
func (w *CommitWatch) Read(answer map[string]string) (string, dbstate.Stall) {
	w.mu.Lock()
	defer w.mu.Unlock()
	advances := w.flushed != answer["flushed"]
	w.snapshot, w.flushed = answer["snapshot"], answer["flushed"]
	if answer["committed"] == "t" {
		w.count++
	}
	return strconv.FormatUint(w.count, 10), stall(answer, advances)
}

// stall sorts the heartbeat's wait event. The first case that fits counts.
func stall(r map[string]string, advances bool) dbstate.Stall {
	kind, event := r["kind"], r["event"]
	forLog := kind == "LWLock" && strings.HasPrefix(event, "WAL") // its holder writes or syncs the log
	switch {
	case r["state"] == "" || r["state"] == "idle":
		return dbstate.Stall{}
	case kind == "Lock" && r["blocker"] == "0":
		return dbstate.Stall{On: dbstate.OnLock, Detail: "a prepared transaction holds a lock"}
	case kind == "Lock" && r["blocker"] != "":
		return dbstate.Stall{On: dbstate.OnLock, Detail: "the session with pid " + r["blocker"] + " holds a lock"}
	case kind == "Lock":
		return dbstate.Stall{On: dbstate.OnLock}
	case event == "SyncRep":
		return dbstate.Stall{On: dbstate.OnStandby}
	case advances && (kind == "LWLock" || kind == "IPC" || kind == "Buffer"): // before 19, a page's lock is an LWLock
		return dbstate.Stall{On: dbstate.OnQueue}
	case kind == "IO" || forLog:
		return dbstate.Stall{On: dbstate.OnStorage, Detail: "wait event " + event}
	case event != "":
		return dbstate.Stall{On: dbstate.OnServer, Detail: "wait event " + event}
	}
	return dbstate.Stall{On: dbstate.OnServer}
}
