package mariadb

import (
	"context"
	"errors"
	"net/netip"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
)

// replication configures the server as a replica, and controls who acknowledges a primary's commits.
type replication struct {
	o          *Options
	host       *mysqlbase.Host
	db         *connections
	data       *dataDir
	optionFile *optionFile
	replicas   *replicaSet
	role       *role
	sqlThread  *sqlThread
	tasks      *primaryTasks
}

func (re *replication) expect(e database.Expected) { re.replicas.expect(e) }

func (re *replication) markGap(ctx context.Context, name string) error {
	return re.host.MarkGap(ctx, name)
}

// privileges let the replication account read the binary log and the replication status.
const privileges = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR"

// memberAccount is the user with which members replicate. It exists only for their addresses, so a
// member's backup that is started elsewhere can't log in with its master.info. It must not even
// connect: with the standby's server_id it ends the standby's connection, and 10.11.19 then hangs
// completely until the standby reconnects.
const memberAccount = "solevip_member"

func isOwnAccount(user string) bool { return user == memberAccount || user == mysqlbase.Account }

func (re *replication) admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	return re.host.Admit(ctx, node, seen, m)
}

// admitMembers gives each other member its account while the password is in the table. A member
// without one then uses the account for all replicas, so a failure is only logged.
func (db *connections) admitMembers(ctx context.Context, members []database.Peer) {
	if len(members) == 0 {
		return
	}
	admit := db.with(func(c *session, ctx context.Context) error { return c.admit(ctx, members) })
	if err := admit(ctx); err != nil && !errors.Is(err, database.ErrNotSetUp) {
		db.o.Log.Info("per-member replication accounts not created; the members use "+mysqlbase.Account, "err", err)
	}
}

func (c *session) admit(ctx context.Context, members []database.Peer) error {
	password, err := c.Password(ctx)
	if err != nil || password == "" {
		return err
	}
	return c.Discreetly(ctx, func() error {
		for _, m := range members {
			who := login{memberAccount, m.Address.Addr().Unmap().WithZone("").String()}
			row, err := c.Row(ctx, `SELECT 1 FROM mysql.user WHERE user = ? AND host = ? AND authentication_string = PASSWORD(?) AND repl_slave_priv = 'Y'`, who.user, who.host, password)
			if row == nil && err == nil {
				err = c.Exec(ctx, "GRANT "+privileges+" ON *.* TO "+who.String()+" IDENTIFIED BY "+mysqlbase.Quote(password))
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// fix stops both threads of a replica only for a new login.
func (re *replication) fix(ctx context.Context) error {
	return re.db.withFacts(ctx, func(c *session, f facts) (err error) {
		for _, r := range f.brokenRules() {
			if r.fixable {
				err = errors.Join(err, c.Exec(ctx, r.statement()))
			}
		}
		if f.waitsAsReplica() {
			err = errors.Join(err, re.db.setSemiSync(ctx, false))
		}
		return errors.Join(err, re.fixApplier(ctx, c, f), re.fixAccount(ctx, c, f),
			re.optionFile.relaySync.Mend(ctx, func() error { return re.fixRelaySync(ctx, c, f) }))
	})
}

func (re *replication) fixApplier(ctx context.Context, c *session, f facts) error {
	switch r := f.replica; {
	case !r.receives() || len(f.filters()) > 0:
		return nil
	case re.sqlThread.mayStepOver(f):
		return re.sqlThread.stepOver(ctx, c, f)
	case r.paused():
		return c.Exec(ctx, "START SLAVE SQL_THREAD")
	case r.limited():
		return c.Do(ctx, "STOP SLAVE SQL_THREAD", "START SLAVE SQL_THREAD")
	}
	return nil
}

// fixRelaySync gives the running server the value of its next start, unless somebody has set
// another.
func (re *replication) fixRelaySync(ctx context.Context, c *session, f facts) error {
	if err := re.optionFile.removeRelaySync(); err != nil || f.set[relaysync.Variable] != "1" {
		return err
	}
	value, err := relaysync.Configured(ctx, f.process.ID, "--mysqld")
	if err != nil {
		return err
	}
	return c.Exec(ctx, "SET GLOBAL "+relaysync.Variable+" = "+value)
}

// fixAccount gives a replica a new login only while it has no lag, because the change discards its
// relay log and starts a new incarnation.
func (re *replication) fixAccount(ctx context.Context, c *session, f facts) error {
	outdated, err := re.host.MendAccount(ctx, c.Session)
	if err != nil || !outdated || !f.replica.receives() || f.replica["seconds_behind_master"] != "0" {
		return err
	}
	return re.follow(ctx, database.Peer{Node: "the primary", Address: f.replica.source()}, f.set["rpl_semi_sync_slave_enabled"] == "ON")
}
