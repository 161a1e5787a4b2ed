package mariadb

import (
	"context"
	"slices"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

func (ro *role) CommitHeartbeat(ctx context.Context, h dbstate.Heartbeat) (string, error) {
	c, err := ro.db.forWriting(ctx, ro.host.Heartbeats)
	if err != nil {
		return "", err
	}
	defer c.Close()
	was, replacing := ro.replicas.current(), ro.host.Replacing()
	before, err := c.commits(ctx)
	if err != nil {
		return "", err
	}
	if err := ro.host.WriteHeartbeat(ctx, c.Session, h); err != nil {
		return "", err
	}
	after, err := c.commits(ctx)
	switch {
	case err != nil:
		return "", err
	case after["own"] == before["own"]:
		return "", database.ErrNotLogged
	case before["waits"] == "1" && (after["waits"] != "1" || after["interrupted"] != before["interrupted"] || ro.foreignMayHaveAcked(was, replacing || ro.host.Replacing(), before["clients"], after["clients"])):
		return "", database.ErrUnconfirmed
	}
	return after["own"], nil
}

// foreignMayHaveAcked takes the identification before a commit, and the client counts around it.
func (ro *role) foreignMayHaveAcked(was identification, replacing bool, clients ...string) bool {
	now := ro.replicas.current()
	return now.foreign || now.evicted != was.in(now.process).evicted || !replacing && slices.ContainsFunc(clients, func(n string) bool { return n != "0" && n != "1" })
}

// commits reads this session's last transaction in the log, whether commits wait, how many
// replicas acknowledge, and how many commits of all sessions have ended unacknowledged.
func (c *session) commits(ctx context.Context) (map[string]string, error) {
	return c.Row(ctx, `SELECT @@last_gtid AS own, @@global.rpl_semi_sync_master_enabled + 0 AS waits,
		(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_clients') AS clients,
		(SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Rpl_semi_sync_master_no_tx') AS interrupted`)
}
