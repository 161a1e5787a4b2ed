package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
)

const (
	// failureLasts is how long a heartbeat's error explains the next attempts, which wait a second each.
	failureLasts = 3 * time.Second
	// slowestDisk is in bytes a second. A large commit gets the time to be synced at this rate.
	slowestDisk = 5 << 20
)

// obstacles are the errors of a heartbeat that say what it waited for.
var obstacles = map[uint16]dbstate.Obstacle{
	ErrLockWait: dbstate.OnLock,
	1213:        dbstate.OnLock,    // a deadlock
	3:           dbstate.OnStorage, // error writing a file
	1021:        dbstate.OnStorage, // the disk is full
	1026:        dbstate.OnStorage, // error writing the log
	1114:        dbstate.OnStorage, // the table is full
}

// Activity is what a look has read of an open server.
type Activity struct {
	Threads  []map[string]string // the list of processes
	Commits  string              // see [dbstate.State.Commits]
	LogIndex string              // the file that lists the binary logs
	FullDisk string
}

// stalls follows the heartbeat, and the queue of commits from one look to the next.
type stalls struct {
	lane    runner.Lane
	holders runner.Cache[struct{}]

	mu       sync.Mutex
	session  string // of the heartbeat under way, or ""
	failed   dbstate.Obstacle
	failedAt time.Time
	holder   string // who holds the lock, or ""
	commits  string
	queued   []string // the sessions that were committing
	log      logSize
	syncedBy time.Time // until then the disk may be busy with what the log has got
}

type logSize struct {
	file  string
	bytes int64
}

// sizeOfLog is that of the newest binary log. The server would tell it only with the log's lock.
func (h *Host) sizeOfLog(index string) logSize {
	files, _ := h.logs(index) // without them, no commit counts as large
	if len(files) == 0 {
		return logSize{}
	}
	newest := files[len(files)-1]
	info, err := os.Stat(newest)
	if err != nil {
		return logSize{}
	}
	return logSize{newest, info.Size()}
}

// Stall says what the heartbeat waits for. Each look at an open server calls it.
func (h *Host) Stall(a Activity) dbstate.Stall {
	stall := h.stalls.judge(time.Now(), a, h.sizeOfLog(a.LogIndex))
	if stall.On == dbstate.OnLock {
		InBackground(h.o.Log, &h.stalls.lane, &h.stalls.holders, "lock-holder", time.Second,
			func(ctx context.Context) (struct{}, error) { return struct{}{}, h.findHolder(ctx) })
	}
	return stall
}

// begin notes the session in which a heartbeat is written.
func (s *stalls) begin(session int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session = fmt.Sprint(session)
}

// end notes how a heartbeat ended, or the query of its row.
func (s *stalls) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session, s.failed, s.failedAt = "", obstacles[number(err)], time.Now()
	if s.failed != dbstate.OnLock {
		s.holder = ""
	}
}

func (s *stalls) judge(now time.Time, a Activity, log logSize) dbstate.Stall {
	s.mu.Lock()
	defer s.mu.Unlock()
	large := s.noteLog(now, a.Commits, log)
	stands := s.noteQueue(a)
	failed := s.failed
	if now.Sub(s.failedAt) > failureLasts {
		failed = dbstate.OnUnknown
	}
	own := First(a.Threads, func(t map[string]string) bool { return t["id"] == s.session && t["command"] != "Sleep" })
	inQueue := First(a.Threads, func(t map[string]string) bool { return t["info"] == HeartbeatCommit && lockIn(t["state"]) == "" }) != nil
	// The queue comes before a lock: a backup's lock waits for the commits in it, and the heartbeat
	// for that lock.
	switch queues := inQueue || stands; {
	case own == nil && !inQueue && failed == dbstate.OnUnknown:
		return dbstate.Stall{}
	case queues && First(a.Threads, AwaitsAck) != nil:
		return dbstate.Stall{On: dbstate.OnStandby, Detail: "no acknowledgement from the synchronous standby"}
	case a.FullDisk != "" && (queues || lockIn(own["state"]) == "" && failed != dbstate.OnLock):
		return dbstate.Stall{On: dbstate.OnStorage, Detail: "no free space on the disk of " + a.FullDisk}
	case queues && large:
		return dbstate.Stall{On: dbstate.OnQueue, Detail: "a large commit is ahead in the queue"}
	case queues || failed == dbstate.OnStorage:
		return dbstate.Stall{On: dbstate.OnStorage, Detail: "a write to the binary log or the redo log has not finished"}
	case lockIn(own["state"]) != "" || failed == dbstate.OnLock:
		return dbstate.Stall{On: dbstate.OnLock, Detail: "a lock is held by " + cmp.Or(s.holder, "another session, such as a backup")}
	}
	return dbstate.Stall{On: dbstate.OnServer, Detail: "no lock wait is visible in the server"}
}

// noteLog reports whether the log grows, or has got more than a slow disk could sync since.
func (s *stalls) noteLog(now time.Time, commits string, log logSize) bool {
	grown := log.bytes
	if log.file == s.log.file {
		grown -= s.log.bytes
	} else if s.log.file == "" {
		grown = 0
	}
	if commits != s.commits || s.syncedBy.Before(now) {
		s.syncedBy = now
	}
	s.log, s.syncedBy = log, s.syncedBy.Add(time.Duration(grown)*(time.Second/slowestDisk))
	return s.syncedBy.After(now)
}

// noteQueue reports whether a session has been committing since the last look, and no commit ended.
func (s *stalls) noteQueue(a Activity) (stands bool) {
	before, same := s.queued, s.commits == a.Commits
	s.queued, s.commits = nil, a.Commits
	for _, t := range a.Threads {
		if state := strings.ToLower(t["state"]); state == "commit" || state == "waiting for handler commit" || AwaitsAck(t) {
			s.queued = append(s.queued, t["id"])
			// Reads pass through these states, too, but in no time.
			stands = stands || same && slices.Contains(before, t["id"]) && t["time"] != "0"
		}
	}
	return stands
}

// First returns the first row that matches, or nil.
func First(threads []map[string]string, is func(map[string]string) bool) map[string]string {
	if i := slices.IndexFunc(threads, is); i >= 0 {
		return threads[i]
	}
	return nil
}

// AwaitsAck reports whether a session waits for a replica's acknowledgement.
func AwaitsAck(thread map[string]string) bool {
	return strings.Contains(thread["state"], "semi-sync ACK")
}

// lockIn is the lock that a session's state names, or "". A wait for a row shows no such state.
func lockIn(state string) string {
	lock, waits := strings.CutPrefix(state, "Waiting for ")
	if waits && (strings.HasSuffix(lock, " lock") || lock == "table flush") {
		return lock
	}
	return ""
}

// holderQueries find the sessions whose locks stop a heartbeat. Each server knows only some of the
// tables, and MariaDB fills those for metadata locks only with a plugin or the performance schema.
var holderQueries = []string{
	`SELECT t.processlist_id AS id FROM performance_schema.metadata_locks l JOIN performance_schema.threads t ON t.thread_id = l.owner_thread_id
		WHERE l.object_type IN ('GLOBAL', 'COMMIT') AND l.lock_type = 'SHARED' OR l.lock_type REGEXP 'BACKUP_(FTWRL|WAIT_|BLOCK_DDL)'
		OR l.object_schema = 'solevip' AND l.object_name = 'heartbeat' AND l.lock_status = 'GRANTED' ORDER BY l.lock_type = 'SHARED_READ', 1`,
	`SELECT thread_id AS id FROM information_schema.metadata_lock_info
		WHERE lock_mode REGEXP 'BACKUP_(FTWRL|WAIT_|BLOCK_DDL)' OR table_schema = 'solevip' AND table_name = 'heartbeat' ORDER BY 1`,
	`SELECT t.trx_mysql_thread_id AS id FROM information_schema.innodb_locks l JOIN information_schema.innodb_trx t ON t.trx_id = l.lock_trx_id
		WHERE l.lock_table LIKE '_solevip_._heartbeat_' ORDER BY 1`,
}

// findHolder notes the session that holds the heartbeat up, where the server shows it.
func (h *Host) findHolder(ctx context.Context) error {
	c, err := h.Watch(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	process := h.Find()
	for _, query := range holderQueries {
		rows, err := c.Rows(ctx, query)
		if err != nil && !Refused(err) {
			return err
		}
		if holder := First(rows, func(r map[string]string) bool { return r["id"] != "" && !h.Owns(r["id"], process) }); holder != nil {
			h.stalls.mu.Lock()
			defer h.stalls.mu.Unlock()
			h.stalls.holder = "session " + holder["id"]
			break
		}
	}
	return nil
}
