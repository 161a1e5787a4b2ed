package mysqlbase

import (
	"context"
	"database/sql/driver"
	"errors"
	"net"
	"net/netip"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/greeting"
	"github.com/solevip/solevip/database/internal/trust"
)

// unblockHostEvery is far below the 100 failed handshakes in a row after which a server blocks a host. Such
// a block would stop replication.
const unblockHostEvery = 20

// Greet implements [database.Probe]. The server counts a connection without a login as an error, so
// this logs in and quits. The account, and the certificate that the server must show, are replication's.
func (h *Host) Greet(ctx context.Context, server dbstate.Peer, at netip.AddrPort) dbstate.Greeting {
	ctx, cancel := Soon(ctx, loginTime)
	defer cancel()
	source := greeting.Source(h.o.Account)
	if source.Is4() != at.Addr().Is4() {
		return dbstate.Greeting{Failure: "the replication account has no address of that family", Untried: true}
	}
	config, err := h.greetConfig(ctx, server)
	if err != nil {
		return dbstate.Greeting{Failure: err.Error(), Untried: true}
	}
	var conn *greeting.Conn
	config.DialFunc = func(ctx context.Context, _, _ string) (_ net.Conn, err error) {
		if conn, err = greeting.Dial(ctx, source, at); err != nil {
			return nil, err
		}
		return conn, nil
	}
	switch err = logInAndQuit(ctx, config); {
	case err == nil:
		h.unfinished.Store(0)
		return dbstate.Greeting{}
	case conn == nil:
		return greeting.NotConnected(err)
	case !Refused(err) && h.unfinished.Add(1)%unblockHostEvery == 0:
		_ = h.accounts.AskToUnblock(ctx, server.Address) // there are four more chances
	}
	switch {
	case conn.Err != nil:
		return dbstate.Greeting{Failure: greeting.Failure(conn.Err), Counted: true}
	case errors.Is(err, trust.ErrUntrusted):
		return dbstate.Greeting{Failure: trust.ErrUntrusted.Error(), Counted: true}
	}
	return dbstate.Greeting{Counted: true}
}

// greetConfig differs from that of [Host.RemoteAs] in one way: it never asks for a login without TLS
// after the server has offered none.
func (h *Host) greetConfig(ctx context.Context, server dbstate.Peer) (*mysql.Config, error) {
	login := Login{h.kind.Member, h.accounts.Secret().Password}
	if login.Password == "" {
		c, err := h.Session(ctx)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		if login.Password, err = c.Password(ctx); err != nil {
			return nil, err
		}
		login.User = Account
	}
	config, err := h.remoteConfig(login.User, login.Password, server)
	if err == nil && h.Trust.Active() {
		config.AllowFallbackToPlaintext = h.Trust.Secure(ctx, config.TLS, server.Address)
	}
	return config, err
}

// logInAndQuit pings, because the server runs init_connect only after it has accepted the login.
func logInAndQuit(ctx context.Context, config *mysql.Config) error {
	config.Logger = &mysql.NopLogger{}
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return err
	}
	c, err := connector.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.(driver.Pinger).Ping(ctx)
}
