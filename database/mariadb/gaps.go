package mariadb

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

// logStatus has no row once the server has switched its log off. It needs the log's lock, which
// commits keep while they queue behind one that waits, and no KILL ends a wait for that lock.
const logStatus = "SHOW MASTER STATUS /* solevip */"

// logTime is how long a check waits for the status of a log that it has read before.
const logTime = 300 * time.Millisecond

// binlog is what was observed of the binary log in one incarnation of the server's process.
type binlog struct {
	process local.Process
	status  map[string]string // the last row of logStatus; its filters change only with a restart
	off     bool              // the server never switches it on again
	written position          // the primary's last transaction in its own domain
	reset   bool              // that has vanished from the log, and no base backup was sent since
}

// knownLog returns what was seen of the log so far.
func (pr *probe) knownLog() binlog {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	return pr.binlog
}

// watchLog finds out whether the log is still written, and still has what it had before the facts
// were read.
func (pr *probe) watchLog(ctx context.Context, f facts, before binlog) (binlog, error) {
	if before.process != f.process {
		before = binlog{}
	}
	if before.status != nil {
		var cancel context.CancelFunc
		ctx, cancel = mysqlbase.Soon(ctx, logTime)
		defer cancel()
	}
	status, off, err := pr.readLogStatus(ctx, f, before)
	if before.status != nil { // its filters are known, and the heartbeat shows a log that is off, too
		err = nil
	}
	state, _ := parsePosition(f.set["gtid_binlog_state"])
	pr.mu.Lock()
	defer pr.mu.Unlock()
	b := &pr.binlog
	if b.process != f.process {
		*b = binlog{process: f.process}
	}
	if b.off = b.off || off; status != nil {
		b.status = status
	}
	b.reset = f.replica == nil && (b.reset || len(before.written.beyond(state)) > 0)
	if b.written = nil; f.writable() {
		b.written = f.ownLast()
	}
	return *b, err
}

// readLogStatus skips the query while a commit waits, because only a logged commit can wait.
func (pr *probe) readLogStatus(ctx context.Context, f facts, before binlog) (status map[string]string, off bool, err error) {
	if first := f.firstWaiting(); before.off || first != nil && (before.status != nil || overdue(first)) {
		return nil, false, nil
	}
	status, err = mysqlbase.Once(ctx, pr.host.Log, logStatus)
	return status, status == nil && err == nil, err
}

// forgetLogReset is called when a base backup begins, which will contain what the log has lost.
func (pr *probe) forgetLogReset() {
	pr.mu.Lock()
	defer pr.mu.Unlock()
	pr.binlog.reset = false
}

// problems are gaps only on the primary. A replica's data are complete without its log.
func (b binlog) problems(f facts) []dbstate.Problem {
	out := mysqlbase.LogFilters(b.status, f.writable())
	if b.off {
		off := problem.NewBinaryLogOff()
		p := dbstate.Problem{
			Code: off.Code, Text: off.What + ": commits are no longer replicated", Remedy: off.Remedy,
			Breaks: true, Gap: f.replica == nil,
		}
		if f.set["log_bin"] != "ON" {
			p.Text, p.Remedy, p.Gap = "log_bin is OFF: nothing can be replicated", "set log_bin = ON in the server's option file, and restart the server", f.writable()
		}
		out = append(out, p)
	}
	if b.reset {
		out = append(out, dbstate.Problem{
			Code:   problem.WritesLeftOut,
			Text:   "the binary log was reset: GTIDs are being reused, so a replica would skip new writes",
			Remedy: "run solevip db rebuild on each other member",
			Breaks: true, Gap: true,
		})
	}
	return out
}

// An administrator can skip a transaction between two checks, with sql_slave_skip_counter or a
// filter. Both need a restart of the applier, and leave a hole in the replica's own log. So the log
// is searched after each restart, including one of the whole server, which erases a filter.

// applier is what was seen of a replica's applier, with one source.
type applier struct {
	process  local.Process
	source   netip.AddrPort
	thread   string   // "" while it is stopped
	at       position // what it had applied at the last check
	restarts int
	searched int      // that number, when the last search began that has ended
	from     position // where the next search begins
	skipped  bool
}

// watchApplier begins a search if one is due, and adds its result to the state.
func (pr *probe) watchApplier(ctx context.Context, out *dbstate.State, f facts, log binlog) {
	awaitBriefly(ctx, pr.noteApplier(f, log))
	pr.mu.Lock()
	defer pr.mu.Unlock()
	switch a := pr.applier; {
	case a.skipped:
		out.Problems = append(out.Problems, dbstate.Problem{
			Code: problem.WritesLeftOut,
			Text: "the replica has skipped transactions of the primary", Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true, Gap: true,
		})
	case a.searched != a.restarts:
		out.Unsure = "the replication SQL thread was restarted; solevip is checking whether transactions were skipped"
	}
}

func (pr *probe) noteApplier(f facts, log binlog) (search *runner.Job) {
	at, _ := parsePosition(f.set["gtid_slave_pos"])
	thread := f.applierThread()
	pr.mu.Lock()
	defer pr.mu.Unlock()
	a := &pr.applier
	logsAll := f.replica != nil && f.set["log_slave_updates"] == "ON" && len(log.problems(f)) == 0 && !f.mayLeaveGaps()
	if a.source != f.replica.source() || !logsAll {
		// A check may have the new source, and still the position from before this server wrote itself.
		*a = applier{process: f.process, source: f.replica.source(), thread: thread, at: f.position()}
		return nil
	}
	restarted := a.process != f.process
	if restarted {
		a.process, a.skipped = f.process, false // the keeper has noted that
	}
	if restarted || thread != a.thread || thread == "" && !slices.Equal(at, a.at) {
		if a.searched == a.restarts {
			a.from = a.at
		}
		a.restarts++
	}
	a.thread, a.at = thread, at
	if a.searched == a.restarts || pr.reads.Running("search") != nil {
		return nil
	}
	was := *a
	search, _ = pr.reads.Start(context.Background(), "search", pr.background(func(ctx context.Context) error {
		skipped, err := pr.hasHole(ctx, was.from)
		pr.mu.Lock()
		defer pr.mu.Unlock()
		if err == nil && a.process == was.process && a.source == was.source && a.restarts >= was.restarts {
			a.searched, a.skipped = was.restarts, a.skipped || skipped
		}
		return err
	}))
	return search
}

// hasHole reports whether the log lacks a transaction that counts as applied since a position. In
// doubt it reports false: a new primary may omit numbers, and only the end of an encrypted log is read.
func (pr *probe) hasHole(ctx context.Context, from position) (bool, error) {
	row, err := mysqlbase.Once(ctx, pr.host.Watch, "SELECT @@global.gtid_slave_pos AS at, @@log_bin_index AS logs, @@global.server_id AS id")
	if err != nil {
		return false, err
	}
	to, err1 := parsePosition(row["at"])
	paths, err2 := logfile.Index(row["logs"], pr.o.Data)
	own, err3 := strconv.ParseUint(row["id"], 10, 32)
	if err := errors.Join(err1, err2, err3); err != nil {
		return false, err
	}
	for _, first := range from {
		i := slices.IndexFunc(to, func(g gtid) bool {
			return g.domain == first.domain && g.server == first.server && g.number > first.number
		})
		if i >= 0 && pr.db.lacksBetween(ctx, paths[max(0, len(paths)-searchedLogs):], first, to[i].number, uint32(own)) {
			return true, nil
		}
	}
	return false, nil
}

// searchedLogs is how many of the newest logs a search reads at most.
const searchedLogs = 3

// lacksBetween reports whether some logs have a transaction, and not all of its server's that follow
// it up to a number. It reports false if another server was primary meanwhile. This server's own
// transactions are no excuse: one that took a number is the usual reason for a skip.
func (db *connections) lacksBetween(ctx context.Context, paths []string, first gtid, last uint64, own uint32) bool {
	begins, anotherWrote, found := false, false, uint64(0)
	for _, path := range slices.Backward(paths) {
		whole, err := db.readRecent(ctx, path, func(t gtid) {
			switch {
			case t.domain != first.domain:
			case t.server != first.server:
				anotherWrote = anotherWrote || t.server != own && t.number > first.number && t.number <= last
			case t.number <= first.number:
				begins = true
			case t.number <= last:
				found++
			}
		})
		if err != nil || begins || !whole {
			lacks := last - first.number - min(found, last-first.number) // a promotion skips more
			return err == nil && begins && !anotherWrote && lacks > 0 && lacks < skippedNumbers
		}
	}
	return false
}

// readRecent calls a function for each transaction of a log. The server must list an encrypted log,
// which is slow, so the beginning of a long one is left out.
func (db *connections) readRecent(ctx context.Context, path string, each func(gtid)) (whole bool, err error) {
	log, err := logfile.Read(db.o.Data, path, func(_ logfile.Log, t logfile.Transaction) { each(gtidOf(t)) })
	if err != nil || !log.Encrypted {
		return true, err
	}
	c, err := db.host.Watch(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	return log.Recent == 0, c.LogEvents(ctx, path, max(log.Recent, 4), func(e map[string]string) bool {
		if g, is := gtidIn(e); is {
			each(g)
		}
		return true
	})
}
