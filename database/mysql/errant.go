package mysql

import (
	"cmp"
	"context"
	"database/sql/driver"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// A replica may have transactions that the writer lacks, and that change no client's data: a former
// writer's last heartbeat, or the FLUSH of a backup. It follows all the same, and offers their GTIDs
// to the writer, which commits them empty. Otherwise the writer would ask for them after a
// switchover, when they may be purged.

const (
	// offer is the user variable in which a replica's session on the writer holds those GTIDs. The
	// account for replication may not commit them itself.
	offer     = "solevip_harmless"
	offerTime = 10 * time.Second
	// recompareEvery is how often a replica is compared while it differs from the writer.
	recompareEvery = 5 * time.Second
)

// comparison is how a replica differed from its writer.
type comparison struct {
	copy, own string // the replica then: see [facts.own]
	extra     string // the transactions that the writer lacked
	harmless  bool
}

// own are the GTIDs that this server has made itself. They don't change on a replica.
func (f facts) own() string { return partOf(f.set["gtid_executed"], f.set["server_uuid"]) }

// differ compares this server's transactions with the writer's, and keeps the result for Look.
func (s *Server) differ(ctx context.Context, c, there session, f facts) (comparison, error) {
	own, err1 := c.executed(ctx) // before the writer's, as both may grow
	theirs, err2 := there.logged(ctx)
	writer, err3 := there.value(ctx, "@@server_uuid")
	extra, err4 := c.lacking(ctx, own, theirs)
	if err := cmp.Or(err1, err2, err3, err4); err != nil {
		return comparison{}, err
	}
	s.mu.Lock()
	was := s.compared
	s.mu.Unlock()
	is := comparison{copy: f.copy, own: partOf(own, f.set["server_uuid"]), extra: extra, harmless: was.harmless}
	if extra != "" && (extra != was.extra || f.copy != was.copy) {
		// The writer would use GTIDs of its own again, and this server would skip them.
		harmless, err := s.harmless(ctx, c, extra)
		if is.harmless = harmless && partOf(extra, writer) == ""; err != nil {
			return is, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.compared = is
	return is, nil
}

// harmless reports whether all transactions of a set are in the log, and change no client's data.
func (s *Server) harmless(ctx context.Context, c session, set string) (bool, error) {
	left, plain := parseSet(set)
	if !plain {
		return false, nil
	}
	logs, err := c.logsWith(ctx, set)
	count, within, harmless := left.size(), false, true
	for _, log := range logs {
		err = cmp.Or(err, s.readLog(log, int64(len(logMagic)), func(e event) bool {
			if e.begins() {
				if within = e.kind == gtidEvent && left.has(e.uuid, e.number); within {
					count--
				}
			}
			harmless = harmless && (!within || e.harmless)
			return harmless && ctx.Err() == nil
		}), ctx.Err())
	}
	return harmless && count == 0, err
}

// errant says how a replica differs from its writer, and has it compared where that isn't known.
func (s *Server) errant(f facts) (unsure string, problems []database.Problem) {
	if !f.isReplica() || !f.byOurAccount() {
		return "", nil
	}
	s.mu.Lock()
	last := s.compared
	s.mu.Unlock()
	switch {
	case last.copy == f.copy && last.extra != "" && !last.harmless:
		s.comparing.Found(s.o.Log, recompareEvery, s.recompare)
		return "", []database.Problem{{
			Code:   problem.ExtraTransactions,
			Text:   "the replica has errant transactions: " + last.extra,
			Remedy: "save any that you need, then discard them with solevip db rebuild; to list them", Verb: "extra", Breaks: true,
		}}
	case last.copy != f.copy || last.own != f.own():
		s.comparing.Found(s.o.Log, stuckAfter, s.recompare)
		return "the replica has not been checked for errant transactions yet", nil
	case last.extra != "":
		s.comparing.Found(s.o.Log, recompareEvery, s.recompare)
	}
	return "", nil
}

// recompare compares a replica with its source, and offers harmless GTIDs to that.
func (s *Server) recompare(ctx context.Context) ([]database.Problem, error) {
	return nil, s.with(ctx, func(c session, f facts) error {
		brief, cancel := mysqlbase.Soon(ctx, recompareEvery)
		defer cancel()
		there, err := s.remote(brief, c, database.Peer{Node: "the primary", Address: f.source()})
		if err != nil {
			return err
		}
		defer there.Close()
		for began := time.Now(); ; {
			is, err := s.differ(ctx, c, there, f)
			if err != nil || is.extra == "" || !is.harmless || time.Since(began) > offerTime {
				return err
			}
			if err := there.Exec(ctx, "SET @"+offer+" = ?", is.extra); err != nil {
				return err
			}
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(stuckAfter):
			}
		}
	})
}

// mayBeOffered reports whether a member's daemon has a session here.
func (f facts) mayBeOffered() bool {
	return slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return t["user"] == mysqlbase.Account && !strings.HasPrefix(t["command"], "Binlog Dump")
	})
}

// acceptOffers commits an empty transaction for each GTID that a replica offers.
func (s *Server) acceptOffers(ctx context.Context) ([]database.Problem, error) {
	conn, err := s.host.Lasting(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	c := session{conn}
	offers, err := c.Rows(ctx, `SELECT GTID_SUBTRACT(variable_value, @@global.gtid_executed) AS gtids, @@server_uuid AS own
		FROM performance_schema.user_variables_by_thread JOIN performance_schema.threads USING (thread_id)
		WHERE variable_name = ? AND processlist_user = ?`, offer, mysqlbase.Account)
	for _, o := range offers {
		set, plain := parseSet(o["gtids"])
		if !plain || partOf(o["gtids"], o["own"]) != "" {
			continue
		}
		for gtid := range set.all() {
			if err := c.commitEmpty(ctx, gtid); err != nil {
				return nil, fmt.Errorf("empty transaction for %s: %w", gtid, err)
			}
		}
	}
	return nil, err
}

// commitEmpty checks for itself that the server is open: super_read_only lets such a commit pass.
func (c session) commitEmpty(ctx context.Context, gtid string) error {
	if closed, err := c.value(ctx, "@@global.read_only"); closed != "0" {
		return cmp.Or(err, mysqlbase.ErrClosed)
	}
	err := c.Do(ctx, "SET gtid_next = "+mysqlbase.Quote(gtid), "BEGIN", mysqlbase.HeartbeatCommit, "SET gtid_next = AUTOMATIC")
	if err != nil {
		c.Raw(func(any) error { return driver.ErrBadConn }) // nobody else may get a session with that GTID
	}
	return err
}
