package mariadb

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// Expect implements [database.Prover].
func (s *Server) Expect(e database.Expected) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.expected = e; e.Partner != (database.Peer{}) {
		s.partner = &e.Partner
	}
}

// CommitHeartbeat implements [database.Prover].
func (s *Server) CommitHeartbeat(ctx context.Context, h database.Heartbeat) (string, error) {
	c, err := s.forWriting(ctx, s.host.Heartbeats)
	if err != nil {
		return "", err
	}
	defer c.Close()
	before, err := c.commits(ctx)
	if err != nil {
		return "", err
	}
	if err := s.host.WriteHeartbeat(ctx, c.Session, h); err != nil {
		return "", err
	}
	after, err := c.commits(ctx)
	switch {
	case err != nil:
		return "", err
	case after["own"] == before["own"]:
		return "", database.ErrNotLogged
	case before["waits"] == "1" && (after["waits"] != "1" || after["slips"] != before["slips"] || s.strangerAnswers(after["clients"])):
		return "", database.ErrUnconfirmed
	}
	return after["own"], nil
}

// strangerAnswers reports whether an answer may have been another replica's than the partner's.
func (s *Server) strangerAnswers(clients string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return clients != "0" && clients != "1" || s.doubt.strangers != s.doubt.confirmed
}

// commits reads this session's last transaction in the log, whether commits wait, how many
// replicas acknowledge, and how many commits of all sessions have ended without an answer.
func (c *session) commits(ctx context.Context) (map[string]string, error) {
	return c.Row(ctx, `SELECT @@last_gtid AS own, @@global.rpl_semi_sync_master_enabled + 0 AS waits,
		(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_clients') AS clients,
		(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_no_tx') AS slips`)
}

// hopelessAfter is how long a heartbeat has waited when a copy no longer waits for it.
const hopelessAfter = 2 * time.Second

// freeBackup ends the wait of a heartbeat that nobody answers. A backup's lock waits for every
// commit, so with alone_after: never the copy that would bring a partner could not end.
func (s *Server) freeBackup(ctx context.Context) {
	ctx, cancel := mysqlbase.Soon(ctx, tendTime)
	defer cancel()
	c, err := s.session(ctx)
	if err != nil {
		return // it is tried again
	}
	defer c.Close()
	f, err := c.facts(ctx)
	if ms, _ := strconv.ParseFloat(f.firstWaiting()["time_ms"], 64); err == nil && ms > float64(hopelessAfter.Milliseconds()) {
		err = c.endHeartbeat(ctx, f)
	}
	if err != nil {
		s.o.Log.Debug("could not release a heartbeat write from its semi-sync wait", "err", err)
	}
}

// LastHeartbeat implements [database.Prover].
func (s *Server) LastHeartbeat(ctx context.Context) (database.Heartbeat, error) {
	return s.host.LastHeartbeat(ctx)
}

// HasReceived implements [database.Prover].
func (s *Server) HasReceived(ctx context.Context, at string) (bool, error) {
	want, err := parsePosition(at)
	if err != nil || len(want) == 0 {
		return false, fmt.Errorf("%q is not a valid heartbeat position", at)
	}
	c, err := s.wrap(s.host.Watch(ctx))
	if err != nil {
		return false, err
	}
	defer c.Close()
	r, err := c.replica(ctx)
	if err != nil {
		return false, err
	}
	received, err := parsePosition(r["gtid_io_pos"])
	return received.reaches(want), err
}
