package postgresql

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// shortCheckpoint is a checkpoint during which so little changes that another one would gain nothing.
const shortCheckpoint = 50 * time.Millisecond

// Flush repeats checkpoints. Each writes what changed during the previous one, so they get shorter.
// It also ends the WAL segment, because the previous primary will receive the last one twice while
// commits wait. That also shows whether the archiver keeps up.
func (r *role) Flush(ctx context.Context) error {
	c, err := r.conns.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	if err := c.Do(ctx, "SELECT pg_switch_wal()"); err != nil {
		return err
	}
	for before := time.Hour; ; {
		began := time.Now()
		if err := c.Do(ctx, "CHECKPOINT"); err != nil {
			return err
		}
		took := time.Since(began)
		if took < shortCheckpoint || took > before/2 {
			break
		}
		before = took
	}
	poll.Briefly(ctx, 2*time.Second, func() (bool, error) { return len(r.pg.readyFiles()) == 0, nil }) // the next primary archives the rest
	return nil
}

// unfinishedQuery lists the transactions that have written. A statement that is about to write
// has its table's lock already; VACUUM takes the same one on indexes.
const unfinishedQuery = `SELECT pid, coalesce(xact_start::text, backend_xid::text) AS since, usename AS account, coalesce(host(client_addr), 'localhost') AS host
	FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name NOT IN ('solevip', '` + pgsql.HeartbeatSession + `')
	AND coalesce(xact_start < %s, true) AND (backend_xid IS NOT NULL OR %s
		OR pid IN (SELECT pid FROM pg_locks WHERE mode = 'RowExclusiveLock' EXCEPT SELECT pid FROM pg_stat_progress_vacuum))
	ORDER BY xact_start`

// Unfinished lists no backups, because a switchover disconnects them.
func (p *probe) Unfinished(ctx context.Context) ([]database.Work, error) {
	c, err := p.conns.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.unfinished(ctx, "'infinity'", "false")
}

// unfinished lists the transactions that began before a time, and have written or meet a condition.
func (c *session) unfinished(ctx context.Context, before, or string) (out []database.Work, err error) {
	rows, err := c.Rows(ctx, fmt.Sprintf(unfinishedQuery, before, or))
	for _, r := range rows {
		out = append(out, database.Work{
			ID: r["pid"] + " " + r["since"], End: "SELECT pg_terminate_backend(" + r["pid"] + ")",
			Session: fmt.Sprintf("session %s of %s@%s", r["pid"], r["account"], r["host"]),
		})
	}
	return out, err
}

func (r *role) Drain(ctx context.Context) error { return r.conns.with((*session).drain)(ctx) }

// drain makes new transactions read-only, and waits for the running ones. It ignores new ones that
// override the setting, or a busy server would never drain. A transaction that has only read so far
// has a second from its start to write.
func (c *session) drain(ctx context.Context) error {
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

func (c *session) endDrain(ctx context.Context) error {
	return c.Reload(ctx, "ALTER SYSTEM RESET default_transaction_read_only")
}

// standbyWatch queries the standby itself, which reports its replay position to the primary only
// now and then.
type standbyWatch struct {
	conns *connections
	there *session
}

func (r *role) OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (database.StandbyWatch, error) {
	c, err := r.conns.session(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	there, err := r.conns.remote(ctx, c, standby)
	if err != nil {
		return nil, err
	}
	return standbyWatch{r.conns, there}, nil
}

func (w standbyWatch) Close() { w.there.Close() }

func (w standbyWatch) AwaitApplied(ctx context.Context) error {
	c, err := w.conns.session(ctx)
	if err != nil {
		return err
	}
	// WAL that is flushed up to a page boundary may end inside a record. A commit flushes the rest.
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
