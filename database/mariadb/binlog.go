package mariadb

import (
	"context"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// logStatus has no row once the server has switched its log off. It needs the log's lock, which
// commits keep while they queue behind one that waits, and no KILL ends a wait for that lock.
const logStatus = "SHOW MASTER STATUS /* solevip */"

// logTime is how long a look waits for a log that it has seen before.
const logTime = 300 * time.Millisecond

// binlog is what was seen of the binary log in one life of the server's process.
type binlog struct {
	process process
	status  map[string]string // the last row of logStatus; its filters change only with a restart
	off     bool              // the server never switches it on again
	written position          // the open server's last transaction in its own domain
	reset   bool              // that has vanished from the log, and no copy was sent since
}

// knownLog returns what was seen of the log so far.
func (s *Server) knownLog() binlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.binlog
}

// watchLog finds out whether the log is still written, and still has what it had before the facts
// were read.
func (s *Server) watchLog(ctx context.Context, f facts, before binlog) (binlog, error) {
	if before.process != f.process {
		before = binlog{}
	}
	if before.status != nil {
		var cancel context.CancelFunc
		ctx, cancel = mysqlbase.Soon(ctx, logTime)
		defer cancel()
	}
	status, off, err := s.askLog(ctx, f, before)
	if before.status != nil { // its filters are known, and the heartbeat shows a log that is off, too
		err = nil
	}
	state, _ := parsePosition(f.set["gtid_binlog_state"])
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.binlog
	if b.process != f.process {
		*b = binlog{process: f.process}
	}
	if b.off = b.off || off; status != nil {
		b.status = status
	}
	b.reset = f.replica == nil && (b.reset || len(before.written.beyond(state)) > 0)
	if b.written = nil; f.open() {
		b.written = f.ownLast()
	}
	return *b, err
}

// askLog leaves the server alone while a commit waits: only one that was logged does.
func (s *Server) askLog(ctx context.Context, f facts, before binlog) (status map[string]string, off bool, err error) {
	if first := f.firstWaiting(); before.off || first != nil && (before.status != nil || lasts(first)) {
		return nil, false, nil
	}
	status, err = mysqlbase.Once(ctx, s.host.Log, logStatus)
	return status, status == nil && err == nil, err
}

// copied notes that a new copy begins: that will have what the log has lost.
func (s *Server) copied() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.binlog.reset = false
}

// problems are gaps on the writer only. A replica's data are whole without its log.
func (b binlog) problems(f facts) []database.Problem {
	out := mysqlbase.LogFilters(b.status, f.open())
	if b.off {
		p := database.Problem{
			Code:   problem.NoLog,
			Text:   "the database server turned its binary log off after an error: commits are no longer replicated",
			Remedy: "fix the cause shown in the server's error log, and restart the server",
			Breaks: true, Gap: f.replica == nil,
		}
		if f.set["log_bin"] != "ON" {
			p.Text, p.Remedy, p.Gap = "log_bin is OFF: nothing can be replicated", "set log_bin = ON in the server's option file, and restart the server", f.open()
		}
		out = append(out, p)
	}
	if b.reset {
		out = append(out, database.Problem{
			Code:   problem.WritesLeftOut,
			Text:   "the binary log was reset: GTIDs are being reused, so a replica would skip new writes",
			Remedy: "run solevip db rebuild on each other member",
			Breaks: true, Gap: true,
		})
	}
	return out
}
