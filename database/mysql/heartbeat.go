package mysql

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// CommitHeartbeat returns this server's newest GTID after the commit. A replica receives GTIDs in
// order, so if it has that one, it has the heartbeat.
func (r *role) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	conn, err := r.host.Heartbeats(ctx)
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
	// In the log, a compressed heartbeat would be indistinguishable from a client's write.
	if err := c.Exec(ctx, "SET SESSION binlog_transaction_compression = OFF"); err != nil {
		return "", err
	}
	if err := r.host.WriteHeartbeat(ctx, conn, h); err != nil {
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
	case !after.waits() || after.asyncMark() != before.asyncMark():
		return "", database.ErrUnconfirmed
	}
	if err := r.verifyHeartbeat(ctx, c, began); err != nil {
		return "", err
	}
	return after.newest(), nil
}

// verifyHeartbeat makes sure that the standby has an acknowledged heartbeat, and thus all earlier
// commits. If a foreign replica may have sent the acknowledgement, it queries the standby.
func (r *role) verifyHeartbeat(ctx context.Context, c session, began time.Time) error {
	acks, err := c.acknowledgers(ctx)
	if err != nil {
		return err
	}
	bypassed, _ := r.replicas.lastBypass()
	if who := r.replicas.classify(acks, r.replicas.entitled()); len(who.foreign) > 0 || len(acks) == 0 || !bypassed.Before(began) {
		began = time.Now()
		if err := r.replicas.queryAll(ctx); err != nil {
			return fmt.Errorf("%w: %w", database.ErrUnconfirmed, err)
		}
	}
	r.replicas.noteConfirmed(began)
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

// asyncMark changes whenever semi-sync was switched off, or a commit ended unacknowledged. KILL is
// no such case: it disconnects the client, and the commit keeps waiting.
func (f facts) asyncMark() uint64 {
	return uint64(f.count("rpl_semi_sync_source_no_times"))<<32 + uint64(f.count("rpl_semi_sync_source_no_tx"))
}
