package postgresql

import (
	"context"
	"sync"

	"github.com/solevip/solevip/database"
)

// meter has the connection on which [Server.Progress] polls.
type meter struct {
	mu sync.Mutex
	c  *session // nil: none

	written, confirmed lsn // at the last poll
}

// The views over these functions would copy the state of every session for each poll.
const (
	progressQuestion = `SELECT current_setting('synchronous_standby_names') <> '' AS waits,
	CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END AS written,
	COALESCE((SELECT max(flush_lsn) FROM pg_stat_get_wal_senders() WHERE sync_state IN ('sync', 'quorum')), '0/0') AS confirmed`
	clientsQuestion = `SELECT 1 FROM pg_stat_get_activity(NULL)
	WHERE wait_event = 'SyncRep' AND (application_name NOT LIKE 'solevip%' OR client_addr IS NOT NULL) LIMIT 1`
	roomQuestion = `SELECT count(*) + 3 <= current_setting('max_connections')::int AS room FROM pg_stat_activity WHERE backend_type = 'client backend'`
)

// Progress implements [database.Meter]. Its unit is the position in the log.
func (s *Server) Progress(ctx context.Context) (p database.Progress, err error) {
	m := &s.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.c
	if c == nil {
		if c, err = s.session(ctx); err != nil {
			return p, err
		}
		if !m.keep(ctx, c) {
			defer c.Close()
		}
	}
	if p, err = m.poll(ctx, c); err != nil && m.c != nil {
		m.c.drop()
		m.c = nil
	}
	return p, err
}

// keep makes a connection the meter's own, unless the server is nearly full. Its reserved
// connections are needed for looks and steps, so polls then share theirs.
func (m *meter) keep(ctx context.Context, c *session) bool {
	if r, err := c.row(ctx, roomQuestion); err != nil || r["room"] != "t" {
		return false
	}
	if c.do(ctx, "PREPARE progress AS "+progressQuestion) != nil { // to plan it costs more than to run it
		return false
	}
	m.c = c
	c.do(ctx, "SET log_statement = none; SET log_duration = off; SET log_min_duration_statement = -1") // if it fails, the polls are logged
	return true
}

func (m *meter) poll(ctx context.Context, c *session) (database.Progress, error) {
	question := progressQuestion
	if c == m.c {
		question = "EXECUTE progress"
	}
	r, err := c.row(ctx, question)
	if err != nil {
		return database.Progress{}, err
	}
	written, err := parseLSN(r["written"])
	if err != nil {
		return database.Progress{}, err
	}
	confirmed, err := parseLSN(r["confirmed"])
	if err != nil {
		return database.Progress{}, err
	}
	p := database.Progress{Waits: r["waits"] == "t", Written: uint64(written), Confirmed: uint64(confirmed)}
	p.Waiting = p.Waits && confirmed < written
	behind := confirmed < m.written || confirmed == m.confirmed
	m.written, m.confirmed = written, confirmed
	if p.Waiting && behind {
		client, err := c.row(ctx, clientsQuestion)
		p.Client = client != nil || err != nil
	}
	return p, nil
}

func (m *meter) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.c != nil {
		m.c.drop()
		m.c = nil
	}
}
