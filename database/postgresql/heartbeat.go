package postgresql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// heartbeatRow is a sequence in the database postgres. Its value is the heartbeat's number, and its
// comment names the data. A heartbeat leaves one record of the resource manager Sequence in the
// WAL, and a commit that waits like any other.
//
// A table would do harm. Its old versions pile up behind an old snapshot, and their removal cancels
// long queries on standbys. A publication FOR ALL TABLES would send it to subscribers that lack it.
const heartbeatRow = "solevip.heartbeat"

var createHeartbeat = []string{"CREATE SCHEMA IF NOT EXISTS solevip", "CREATE SEQUENCE IF NOT EXISTS " + heartbeatRow + " MINVALUE 0"}

// CommitHeartbeat cancels the wait of this one commit when ctx ends.
func (r *role) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	c, err := r.conns.take(ctx, r.conns.heartbeats)
	if err != nil {
		return "", err
	}
	defer c.Close()
	r.conns.heartbeatPID.Store(c.Conn().PID())
	defer r.conns.heartbeatPID.Store(0)
	before, err := c.Row(ctx, `SELECT pg_is_in_recovery() AS standby, obj_description(to_regclass('`+heartbeatRow+`'), 'pg_class') AS data,
		current_setting('synchronous_standby_names') AS names, current_setting('synchronous_commit') AS level`)
	if err != nil {
		return "", err
	}
	if before["standby"] == "t" {
		return "", errors.New("the server is in recovery")
	}
	synchronous := slices.Contains(replstate.SyncLevels, before["level"])
	var statements []string
	if before["data"] != h.Data || h.Data == "" {
		statements = append(append(statements, createHeartbeat...), "COMMENT ON SEQUENCE "+heartbeatRow+" IS "+pgsql.Quote(h.Data))
	}
	statements = append(statements, c.recordBacklog(ctx, false)...)
	// The position lies between the heartbeat's record and the end of its commit. All statements of
	// one query are one transaction.
	statements = append(statements, fmt.Sprintf("SELECT setval('%s', %d)", heartbeatRow, h.Number),
		"SELECT at, left(pg_walfile_name(at), 8) AS timeline FROM pg_current_wal_insert_lsn() AS at")
	all, err := c.All(ctx, strings.Join(statements, "; "))
	if err != nil {
		return "", err
	}
	position := all[len(all)-1][0]
	if synchronous && before["names"] != "" {
		if err := c.confirmed(ctx, position["at"]); err != nil {
			return "", err
		}
	}
	return position["timeline"] + ":" + position["at"], nil
}

// confirmed fails unless a synchronous standby has flushed the WAL beyond a position. A commit also
// succeeds when its wait is cancelled, or switched off.
func (c *session) confirmed(ctx context.Context, at string) error {
	r, err := c.Row(ctx, "SELECT pid FROM pg_stat_replication WHERE sync_priority > 0 AND flush_lsn > "+pgsql.Quote(at))
	if err == nil && r == nil {
		return database.ErrUnconfirmed
	}
	return err
}

func (p *probe) LastHeartbeat(ctx context.Context) (h dbstate.Heartbeat, err error) {
	err = p.conns.using(ctx, p.conns.heartbeats, func(c *session) error {
		p.conns.heartbeatPID.CompareAndSwap(0, c.Conn().PID()) // a heartbeat begins with this, and may wait here for a lock
		defer p.conns.heartbeatPID.CompareAndSwap(c.Conn().PID(), 0)
		r, err := c.Row(ctx, "SELECT obj_description(id, 'pg_class') AS data, pg_sequence_last_value(id) AS number FROM to_regclass('"+heartbeatRow+"') AS id")
		if err != nil || r["number"] == "" {
			return err
		}
		h.Data = r["data"]
		h.Number, err = strconv.ParseUint(r["number"], 10, 64)
		return err
	})
	return h, err
}

// HasReceived also compares timelines. An old primary's WAL may be longer and still lack the
// heartbeat.
func (p *probe) HasReceived(ctx context.Context, position string) (has bool, err error) {
	first, second, _ := strings.Cut(position, ":")
	timeline, err1 := strconv.ParseUint(first, 16, 32)
	at, err2 := wal.ParseLSN(second)
	if err1 != nil || err2 != nil {
		return false, fmt.Errorf("%q is not a valid heartbeat position", position)
	}
	err = p.conns.using(ctx, p.conns.heartbeats, func(c *session) error {
		r, err := c.Row(ctx, fmt.Sprintf(`SELECT pg_is_in_recovery() AND greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) >= '%s'
			AND coalesce((SELECT received_tli FROM pg_stat_wal_receiver WHERE status = 'streaming'),
				(SELECT greatest(min_recovery_end_timeline, timeline_id) FROM pg_control_recovery(), pg_control_checkpoint())) >= %d AS has`, at, timeline))
		has = r["has"] == "t"
		return err
	})
	return has, err
}
