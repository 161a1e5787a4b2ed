package mariadb

import (
	"context"
	"errors"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// privileges are what the account may do: read the binary log, and ask how replication stands.
const privileges = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR"

// createAccount makes the schema and the account, with a password of its own, unless they are
// there.
func (c *session) createAccount(ctx context.Context) error {
	password, err := c.CreateSchema(ctx)
	if err != nil {
		return err
	}
	who := mysqlbase.Quote(mysqlbase.Account) + "@'%'"
	return c.Do(ctx, "CREATE OR REPLACE USER "+who+" IDENTIFIED BY "+mysqlbase.Quote(password), "GRANT "+privileges+" ON *.* TO "+who)
}

// memberAccount is the user with which members replicate. It exists for their addresses alone, so a
// backup of a member that is started elsewhere can't log in with what its master.info holds. That
// must not even connect: with the partner's server_id it ends the partner's connection, and 10.11.19
// then hangs as a whole until the partner connects again.
const memberAccount = "solevip_member"

func isOwnAccount(user string) bool { return user == memberAccount || user == mysqlbase.Account }

// admitMembers gives each other member its account, on this server alone. A member without one uses
// the account for all replicas, so a failure is only logged.
func (s *Server) admitMembers(ctx context.Context) {
	s.mu.Lock()
	members := s.expected.Members
	s.mu.Unlock()
	if len(members) == 0 {
		return
	}
	admit := s.with(func(c *session, ctx context.Context) error { return c.admit(ctx, members) })
	if err := admit(ctx); err != nil && !errors.Is(err, database.ErrNotSetUp) {
		s.o.Log.Info("the members got no accounts of their own, and use "+mysqlbase.Account, "err", err)
	}
}

func (c *session) admit(ctx context.Context, members []database.Peer) error {
	password, err := c.Password(ctx)
	if err != nil {
		return err
	}
	for _, m := range members {
		who := login{memberAccount, m.Address.Addr().Unmap().WithZone("").String()}
		row, err := c.Row(ctx, `SELECT 1 FROM mysql.user WHERE user = ? AND host = ? AND authentication_string = PASSWORD(?) AND repl_slave_priv = 'Y'`, who.user, who.host, password)
		if row == nil && err == nil {
			if err = c.Unlogged(ctx); err == nil {
				err = c.Exec(ctx, "GRANT "+privileges+" ON *.* TO "+who.String()+" IDENTIFIED BY "+mysqlbase.Quote(password))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// logIn connects to the writer as a member, and returns the user. A writer of an older release has no
// account for that, and neither has a member that connects from another of its addresses.
func (s *Server) logIn(ctx context.Context, c *session, writer database.Peer) (there *session, user string, err error) {
	password, err := c.Password(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, user = range []string{memberAccount, mysqlbase.Account} {
		if there, err = s.wrap(s.host.RemoteAs(ctx, user, password, writer)); !mysqlbase.Refused(err) {
			break
		}
	}
	return there, user, err
}
