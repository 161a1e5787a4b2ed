package mariadb

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/logfile"
	"github.com/solevip/solevip/internal/problem"
)

// An administrator can skip a transaction between two looks, with sql_slave_skip_counter or a filter.
// Each way needs a restart of the applier, and leaves a hole in the replica's own log. So that is
// searched after each restart, also of the whole server: that forgets a filter.

// applier is what was seen of a replica's applier, with one source.
type applier struct {
	process  process
	source   netip.AddrPort
	thread   string   // "" while it is stopped
	at       position // what it had applied at the last look
	restarts int
	searched int      // that number, when the last search began that has ended
	from     position // where the next search begins
	skipped  bool
}

// watchApplier begins a search if one is due, and adds its result to the state.
func (s *Server) watchApplier(ctx context.Context, out *database.State, f facts, log binlog) {
	if done := s.noteApplier(f, log); done != nil {
		ctx, cancel := context.WithTimeout(ctx, tendWait)
		defer cancel()
		select {
		case <-done:
		case <-ctx.Done():
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch a := s.applier; {
	case a.skipped:
		out.Problems = append(out.Problems, database.Problem{
			Code: problem.WritesLeftOut,
			Text: "the replica has skipped transactions of the primary", Remedy: "rebuild the replica: on that server, run solevip db rebuild", Breaks: true, Gap: true,
		})
	case a.searched != a.restarts:
		out.Unsure = "the replication SQL thread was restarted; solevip is checking whether transactions were skipped"
	}
}

func (s *Server) noteApplier(f facts, log binlog) (search chan struct{}) {
	at, _ := parsePosition(f.set["gtid_slave_pos"])
	thread := f.applierThread()
	s.mu.Lock()
	defer s.mu.Unlock()
	a := &s.applier
	logsAll := f.replica != nil && f.set["log_slave_updates"] == "ON" && len(log.problems(f)) == 0
	if a.source != f.replica.source() || !logsAll {
		// A look may have the new source, and still the position from before this server wrote itself.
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
	if a.searched == a.restarts || s.tending.end[searching] != nil {
		return nil
	}
	was := *a
	return s.begin(searching, func(ctx context.Context) error {
		skipped, err := s.hasHole(ctx, was.from)
		s.mu.Lock()
		defer s.mu.Unlock()
		if err == nil && a.process == was.process && a.source == was.source && a.restarts >= was.restarts {
			a.searched, a.skipped = was.restarts, a.skipped || skipped
		}
		return err
	})
}

// applierThread is the number of the applier's session, or "".
func (f facts) applierThread() string {
	for _, t := range f.threads {
		if t["command"] == "Slave_SQL" {
			return t["id"]
		}
	}
	return ""
}

// hasHole reports whether the log lacks a transaction that counts as applied since a position. It
// says no where it can't tell: a new writer may leave numbers out, and a log may be encrypted.
func (s *Server) hasHole(ctx context.Context, from position) (bool, error) {
	c, err := s.host.Watch(ctx)
	if err != nil {
		return false, err
	}
	row, err := c.Row(ctx, "SELECT @@global.gtid_slave_pos AS at, @@log_bin_index AS logs, @@global.server_id AS id")
	if c.Close(); err != nil {
		return false, err
	}
	to, err1 := parsePosition(row["at"])
	paths, err2 := logfile.Index(row["logs"], s.o.Data)
	own, err3 := strconv.ParseUint(row["id"], 10, 32)
	if err := errors.Join(err1, err2, err3); err != nil {
		return false, err
	}
	for _, first := range from {
		i := slices.IndexFunc(to, func(g gtid) bool {
			return g.domain == first.domain && g.server == first.server && g.number > first.number
		})
		if i >= 0 && lacksBetween(s.o.Data, paths[max(0, len(paths)-searchedLogs):], first, to[i].number, uint32(own)) {
			return true, nil
		}
	}
	return false, nil
}

// searchedLogs is how many of the newest logs a search reads at most.
const searchedLogs = 3

// lacksBetween reports whether some logs have a transaction, and not all of its server's that follow
// it up to a number. It says no if another writer took a turn in between. This server's own
// transactions are no excuse: one that took a number is the usual reason for a skip.
func lacksBetween(data string, paths []string, first gtid, last uint64, own uint32) bool {
	begins, anotherWrote, found := false, false, uint64(0)
	for _, path := range slices.Backward(paths) {
		_, err := logfile.Read(data, path, func(_ logfile.Log, t logfile.Transaction) {
			switch {
			case t.Domain != first.domain:
			case t.Server != first.server:
				anotherWrote = anotherWrote || t.Server != own && t.Number > first.number && t.Number <= last
			case t.Number <= first.number:
				begins = true
			case t.Number <= last:
				found++
			}
		})
		if err != nil || begins {
			return err == nil && !anotherWrote && found < last-first.number
		}
	}
	return false
}
