package mariadb

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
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

// privileges let the replication account read the binary log and the replication status.
const privileges = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR"

// memberAccount is the user with which members replicate. It exists only for their addresses, so a
// member's backup that is started elsewhere can't log in with its master.info. It must not even
// connect: with the standby's server_id it ends the standby's connection, and 10.11.19 then hangs
// completely until the standby reconnects.
const memberAccount = "solevip_member"

func isOwnAccount(user string) bool { return user == memberAccount || user == mysqlbase.Account }

// admitMembers gives each other member its account while the password is in the table. A member
// without one then uses the account for all replicas, so a failure is only logged.
func (db *connections) admitMembers(ctx context.Context) {
	members := db.host.Expected().Members
	if len(members) == 0 {
		return
	}
	if err := db.withSession(ctx, func(c *session) error { return c.admit(ctx, members) }); err != nil && !errors.Is(err, database.ErrNotSetUp) {
		db.o.Log.Info("per-member replication accounts not created; the members use "+mysqlbase.Account, "err", err)
	}
}

func (c *session) admit(ctx context.Context, members []dbstate.Peer) error {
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

// Expect implements [database.Replication].
func (re *replication) Expect(e dbstate.Expected) { re.replicas.expect(e) }

// EnableSync implements [database.Replication].
func (re *replication) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	return re.db.withSession(ctx, func(c *session) error {
		return re.host.EnableSync(standby, func() error { return re.enableSync(ctx, c, standby) })
	})
}
