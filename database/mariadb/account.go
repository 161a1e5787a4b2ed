package mariadb

import (
	"context"
	"errors"
	"net/netip"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// privileges are what the account may do: read the binary log, and ask how replication stands.
const privileges = "REPLICATION SLAVE, SLAVE MONITOR, BINLOG MONITOR"

// memberAccount is the user with which members replicate. It exists for their addresses alone, so a
// backup of a member that is started elsewhere can't log in with what its master.info holds. That
// must not even connect: with the partner's server_id it ends the partner's connection, and 10.11.19
// then hangs as a whole until the partner connects again.
const memberAccount = "solevip_member"

func isOwnAccount(user string) bool { return user == memberAccount || user == mysqlbase.Account }

// Admit implements [account.Admitter].
func (s *Server) Admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	return s.host.Admit(ctx, node, seen, m)
}

// admitMembers gives each other member its account while the password is in the table. A member
// without one then uses the account for all replicas, so a failure is only logged.
func (s *Server) admitMembers(ctx context.Context) {
	s.mu.Lock()
	members := s.expected.Members
	s.mu.Unlock()
	if len(members) == 0 {
		return
	}
	admit := s.with(func(c *session, ctx context.Context) error { return c.admit(ctx, members) })
	if err := admit(ctx); err != nil && !errors.Is(err, database.ErrNotSetUp) {
		s.o.Log.Info("per-member replication accounts not created; the members use "+mysqlbase.Account, "err", err)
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

// logIn connects to the writer as a member. While the password is in the table, a writer of an older
// release has no account for that, and neither has a member that connects from another address.
func (s *Server) logIn(ctx context.Context, c *session, writer database.Peer) (*session, error) {
	tabled, err := c.Password(ctx)
	if err != nil {
		return nil, err
	}
	return s.wrap(s.host.LogIn(ctx, tabled, writer, memberAccount))
}

// mendAccount gives a replica a new login only while that keeps up: it forgets its relay log then,
// and begins a new life.
func (s *Server) mendAccount(ctx context.Context, c *session, f facts) error {
	outdated, err := s.host.MendAccount(ctx, c.Session)
	if err != nil || !outdated || !f.replica.receives() || f.replica["seconds_behind_master"] != "0" {
		return err
	}
	return s.Follow(ctx, database.Peer{Node: "the primary", Address: f.replica.source()}, f.set["rpl_semi_sync_slave_enabled"] == "ON")
}
