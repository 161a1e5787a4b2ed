package postgresql

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/demote"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
	"github.com/solevip/solevip/internal/problem"
)

// lastCheckpointTime is how long clients are kept out for the checkpoint of a shutdown. Without that
// checkpoint the server's next start replays its log, while the partner serves.
const lastCheckpointTime = 3 * time.Second

// quitTime is how long a server may take to end after that.
const quitTime = 5 * time.Second

// Close implements [database.Server]. A standby is closed already; any other server is stopped.
func (s *Server) Close(ctx context.Context, patient bool) error {
	if s.lingers() || !s.runs() && !pgsql.Listens(s.endpoint().Socket()) {
		return nil
	}
	return demote.OrKill(ctx, s.o.Log, patient, s.closePolitely, s.Kill)
}

func (s *Server) closePolitely(ctx context.Context, patient bool) error {
	c, err := s.session(ctx)
	if _, rejected := errors.AsType[*database.LoginError](err); rejected && !patient && s.postmaster().Runs() {
		stop := s.shutdown() // a signal needs no login
		stop.Within = lastCheckpointTime
		return stop.Run(ctx)
	} else if err != nil {
		return err
	}
	defer c.Close()
	all, err := c.All(ctx, `SELECT pg_is_in_recovery() AS standby, max(pid) AS checkpointer FROM pg_stat_get_activity(NULL) WHERE backend_type = 'checkpointer';
		SELECT pid, sync_priority > 0 AS partner, application_name AS name FROM pg_stat_replication WHERE application_name NOT LIKE 'solevip%' OR sync_priority > 0`)
	if err != nil {
		return err
	}
	standby, senders := all[0][0]["standby"] == "t", all[1]
	if _, err := os.Stat(s.data().Path("promote")); standby && err != nil { // with that file it is about to open
		return nil
	}
	stop := s.shutdown()
	stop.Within = lastCheckpointTime
	if patient && !standby {
		life := postmaster.Life{First: stop.Postmaster, Checkpointer: s.kernel().Child(all[0][0]["checkpointer"])}
		stop.Done = func() bool { return s.kernel().Emptied(life) }
		if err := c.handOver(ctx); err != nil {
			return err
		}
		// A stop can't be taken back, so it goes on for a moment when the time is up.
		stop.Within = max(min(stop.Within, demote.GracePeriod(ctx)), pause)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), stop.Within+quitTime)
		defer cancel()
	}
	for _, r := range senders {
		if r["partner"] == "t" {
			stop.Partner = append(stop.Partner, s.kernel().Child(r["pid"]))
		} else {
			s.o.Log.Warn("demoting the primary disconnects a backup tool or an asynchronous replica", "name", r["name"])
		}
	}
	if err = stop.Run(ctx); err == nil && patient {
		s.handedOver.Store(&stop.Postmaster)
	}
	return err
}

// handOver returns when the partner has all that was committed, also without waiting for it.
func (c *session) handOver(ctx context.Context) error {
	if !c.s.autoconf().Draining() {
		if err := c.calm(ctx); err != nil {
			return err
		}
	}
	last := append([]string{"SET LOCAL synchronous_commit = on", "SELECT pg_logical_emit_message(true, 'solevip', 'closing')"}, c.recordBacklog(ctx, true)...)
	if err := c.Do(ctx, strings.Join(last, "; ")); err != nil {
		return fmt.Errorf("the synchronous standby doesn't confirm the last commit: %w", err)
	}
	return nil
}

// Flush implements [database.Flusher]. Each checkpoint writes what has changed during the one before,
// so they get shorter. It also ends the log's file, which shows whether the archiver keeps up.
func (s *Server) Flush(ctx context.Context) error {
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	if err := c.Do(ctx, "SELECT pg_switch_wal() WHERE current_setting('archive_mode') = 'on'"); err != nil {
		return err
	}
	for before := time.Hour; ; {
		began := time.Now()
		if err := c.Do(ctx, "CHECKPOINT"); err != nil {
			return err
		}
		took := time.Since(began)
		if took < time.Second || took > before/2 {
			break
		}
		before = took
	}
	brief, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_ = poll.Until(brief, func() (bool, error) { return len(s.readyFiles()) == 0, nil }) // the next writer archives the rest
	return nil
}

// unfinishedQuestion lists the transactions that have written. A statement that is about to write
// has its table's lock already; VACUUM takes the same one on indexes.
const unfinishedQuestion = `SELECT pid, coalesce(xact_start::text, backend_xid::text) AS since, usename AS account, coalesce(host(client_addr), 'localhost') AS host
	FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name NOT IN ('solevip', '` + pgsql.HeartbeatSession + `')
	AND coalesce(xact_start < %s, true) AND (backend_xid IS NOT NULL OR %s
		OR pid IN (SELECT pid FROM pg_locks WHERE mode = 'RowExclusiveLock' EXCEPT SELECT pid FROM pg_stat_progress_vacuum))
	ORDER BY xact_start`

// Unfinished implements [database.Mover]. A backup is no such work: a move disconnects it.
func (s *Server) Unfinished(ctx context.Context) ([]database.Work, error) {
	c, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.unfinished(ctx, "'infinity'", "false")
}

// unfinished lists the transactions that began before a time, and have written or meet a condition.
func (c *session) unfinished(ctx context.Context, before, or string) (out []database.Work, err error) {
	rows, err := c.Rows(ctx, fmt.Sprintf(unfinishedQuestion, before, or))
	for _, r := range rows {
		out = append(out, database.Work{ID: r["pid"] + " " + r["since"], Session: fmt.Sprintf("session %s of %s@%s", r["pid"], r["account"], r["host"])})
	}
	return out, err
}

// Drain implements [database.Mover].
func (s *Server) Drain(ctx context.Context) error { return s.with((*session).calm)(ctx) }

// calm lets transactions that have begun end, while new ones are read-only. Those that insist on
// writing aren't waited for, or a busy server would never drain. One that has only read so far has a
// second from its start to write.
func (c *session) calm(ctx context.Context) error {
	if err := c.Reload(ctx, "ALTER SYSTEM SET default_transaction_read_only = "+pgsql.Quote(autoconf.DrainValue)); err != nil {
		return err
	}
	r, err := c.Row(ctx, "SELECT clock_timestamp() AS now")
	if err != nil {
		return err
	}
	var holds error
	return poll.Until(ctx, func() (bool, error) {
		work, err := c.unfinished(ctx, pgsql.Quote(r["now"]), "xact_start > clock_timestamp() - interval '1 second'")
		switch {
		case err != nil && ctx.Err() != nil && holds != nil:
			return true, holds
		case err != nil || len(work) == 0:
			return true, err
		}
		holds = work[0].Holds()
		return false, holds
	})
}

// barProblems name a drain that outlasts its move: on the former writer, or after the daemon died.
func (s *Server) barProblems() []database.Problem {
	if !s.autoconf().Draining() {
		return nil
	}
	return []database.Problem{{Code: problem.BeingMended, Text: "default_transaction_read_only is on for a switchover; solevip turns it off afterwards", Mendable: true}}
}

func (c *session) unbar(ctx context.Context) error {
	return c.Reload(ctx, "ALTER SYSTEM RESET default_transaction_read_only")
}

// partnerWatch asks the partner itself: a standby reports to the writer only now and then what it
// has applied.
type partnerWatch struct {
	s     *Server
	there *session
}

// WatchPartner implements [database.Mover].
func (s *Server) WatchPartner(ctx context.Context, partner database.Peer) (database.PartnerWatch, error) {
	c, err := s.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	there, err := s.remote(ctx, c, partner)
	if err != nil {
		return nil, err
	}
	return partnerWatch{s, there}, nil
}

func (w partnerWatch) Close() { w.there.Close() }

func (w partnerWatch) AwaitApplied(ctx context.Context) error {
	c, err := w.s.session(ctx)
	if err != nil {
		return err
	}
	// A log that is flushed up to a page may end inside a record. A commit has the rest flushed.
	all, err := c.All(ctx, fmt.Sprintf(`SELECT at, CASE WHEN (at - '0/0') %% %d = 0 THEN pg_logical_emit_message(true, 'solevip', 'moving') END
		FROM pg_current_wal_flush_lsn() AS at`, wal.PageSize))
	c.Close()
	if err != nil {
		return err
	}
	return poll.Until(ctx, func() (bool, error) {
		r, err := w.there.Row(ctx, "SELECT pg_last_wal_replay_lsn() >= "+pgsql.Quote(all[0][0]["at"])+" AS applied")
		return err != nil || r["applied"] == "t", err
	})
}

// Reopen implements [database.Server]. A server that has begun to stop can't be kept from it.
func (s *Server) Reopen(ctx context.Context) error {
	return s.withFacts(ctx, func(c *session, f replstate.Facts) error {
		if f.Standby() {
			return errors.New("the server has restarted since it was demoted")
		}
		return c.unbar(ctx)
	})
}
