package postgresql

import (
	"context"
	"sync"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// meter is what [Server.Progress] found at its last poll.
type meter struct {
	mu                 sync.Mutex
	written, confirmed wal.LSN
}

// The views over these functions would copy the state of every session for each poll.
const (
	progressQuestion = `SELECT current_setting('synchronous_standby_names') <> '' AS waits,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS written,
	COALESCE((SELECT max(flush_lsn) FROM pg_stat_get_wal_senders() WHERE sync_state IN ('sync', 'quorum')), '0/0') AS confirmed`
	clientsQuestion = `SELECT 1 FROM pg_stat_get_activity(NULL)
	WHERE wait_event = 'SyncRep' AND (application_name NOT LIKE 'solevip%' OR client_addr IS NOT NULL) LIMIT 1`
)

// Progress implements [database.Meter]. Its unit is the position in the log.
func (s *Server) Progress(ctx context.Context) (database.Progress, error) {
	m := &s.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	c, err := s.polling(ctx)
	if err != nil {
		return database.Progress{}, err
	}
	defer c.Close()
	r, err := c.Row(ctx, "EXECUTE progress")
	if err != nil {
		return database.Progress{}, err
	}
	written, err := wal.ParseLSN(r["written"])
	if err != nil {
		return database.Progress{}, err
	}
	confirmed, err := wal.ParseLSN(r["confirmed"])
	if err != nil {
		return database.Progress{}, err
	}
	p := database.Progress{Waits: r["waits"] == "t", Written: uint64(written), Confirmed: uint64(confirmed)}
	p.Waiting = p.Waits && confirmed < written
	behind := confirmed < m.written || confirmed == m.confirmed
	m.written, m.confirmed = written, confirmed
	if p.Waiting && behind {
		client, err := c.Row(ctx, clientsQuestion)
		p.Client = client != nil || err != nil
	}
	return p, nil
}

// polling is the meter's own connection, or else that of the looks. It never waits for a login.
func (s *Server) polling(ctx context.Context) (*session, error) {
	if conn := s.polls.Idle(); conn != nil {
		return &session{conn, s}, nil
	}
	return s.take(ctx, s.watch)
}

// tendMeter gives the meter a connection of its own, unless that would be one of the last.
func (s *Server) tendMeter(f replstate.Facts) {
	if !f.Standby() && f.Activity["full"] != "t" {
		s.polls.Warm()
	}
}
