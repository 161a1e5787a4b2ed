package mysql

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
)

// Expect implements [database.Prover].
func (s *Server) Expect(e database.Expected) { s.roll.expect(e) }

// CommitHeartbeat implements [database.Prover]. The position is the newest GTID of this server
// after the commit. A replica receives them in order, so with that one it has the heartbeat.
func (s *Server) CommitHeartbeat(ctx context.Context, h database.Heartbeat) (string, error) {
	conn, err := s.host.Heartbeats(ctx)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	c := session{conn}
	began := time.Now()
	before, err := c.commits(ctx)
	if err != nil {
		return "", err
	}
	// A compressed heartbeat couldn't be told from a client's write in the log.
	if err := c.Exec(ctx, "SET SESSION binlog_transaction_compression = OFF"); err != nil {
		return "", err
	}
	if err := s.host.WriteHeartbeat(ctx, conn, h); err != nil {
		return "", err
	}
	after, err := c.commits(ctx)
	switch {
	case err != nil:
		return "", err
	case after.newest() == before.newest():
		return "", database.ErrNotLogged
	case !before.waits():
		return after.newest(), nil
	case !after.waits() || after.slips() != before.slips():
		return "", database.ErrUnconfirmed
	}
	if err := s.confirm(ctx, c, began); err != nil {
		return "", err
	}
	return after.newest(), nil
}

// confirm makes sure that the partner has a heartbeat that was acknowledged, and so all before it.
// Where a stranger may have answered, the partner is asked.
func (s *Server) confirm(ctx context.Context, c session, began time.Time) error {
	acks, err := c.acknowledgers(ctx)
	if err != nil {
		return err
	}
	if who := s.roll.call(acks, s.roll.entitled()); len(who.strangers) > 0 || len(acks) == 0 || s.doubt.raisedSince(began) {
		began = time.Now()
		if err := s.askAll(ctx); err != nil {
			return fmt.Errorf("%w: %w", database.ErrUnconfirmed, err)
		}
	}
	s.doubt.settle(began)
	return nil
}

// commits reads the facts that say what is committed, and whether it waited.
func (c session) commits(ctx context.Context) (f facts, err error) {
	if f.set, err = c.Row(ctx, selectVariables("server_uuid gtid_executed "+pluginNames)); err != nil {
		return f, err
	}
	f.counts, err = c.counts(ctx)
	return f, err
}

// newest is the last GTID that this server has made itself.
func (f facts) newest() string {
	uuid := f.set["server_uuid"]
	return fmt.Sprintf("%s:%d", uuid, lastOf(f.set["gtid_executed"], uuid))
}

// slips changes whenever the wait was switched off, or a commit ended without an acknowledgement.
// KILL is no such case: it disconnects the client, and the commit waits on.
func (f facts) slips() [2]int {
	return [2]int{f.count("rpl_semi_sync_source_no_times"), f.count("rpl_semi_sync_source_no_tx")}
}

// LastHeartbeat implements [database.Prover].
func (s *Server) LastHeartbeat(ctx context.Context) (database.Heartbeat, error) {
	return s.host.LastHeartbeat(ctx)
}

// HasReceived implements [database.Prover].
func (s *Server) HasReceived(ctx context.Context, position string) (bool, error) {
	c, err := s.host.Watch(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	has, err := session{c}.value(ctx, `GTID_SUBSET(?, CONCAT_WS(',', @@global.gtid_executed,
		(SELECT received_transaction_set FROM performance_schema.replication_connection_status WHERE channel_name = '')))`, position)
	return has == "1" && position != "", err
}
