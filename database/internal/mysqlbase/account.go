package mysqlbase

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
)

// Account is the user as which servers replicate from each other, and look at each other's
// positions.
const Account = "solevip_replica"

const createSchema = "CREATE DATABASE IF NOT EXISTS solevip"

// schema keeps what every copy needs: the account's password, the heartbeat, the marker of
// [Session.BeginMarker], and which scheduled events the writer runs. Only root may read it.
var schema = []string{
	createSchema,
	createHeartbeat,
	"CREATE TABLE IF NOT EXISTS solevip.marker (id CHAR(36) CHARACTER SET ascii PRIMARY KEY) ENGINE = InnoDB",
	"CREATE TABLE IF NOT EXISTS solevip.event (place VARCHAR(64), name VARCHAR(64), PRIMARY KEY (place, name)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin ENGINE = InnoDB",
	"CREATE TABLE IF NOT EXISTS solevip.account (name VARCHAR(80) PRIMARY KEY, password VARCHAR(80) NOT NULL) ENGINE = InnoDB",
}

// Password is that of the account for replication.
func (c *Session) Password(ctx context.Context) (string, error) {
	row, err := c.Row(ctx, "SELECT password FROM solevip.account WHERE name = ?", Account)
	if row == nil && err == nil || Missing(err) {
		return "", database.ErrNotSetUp
	}
	return row["password"], err
}

// CreateSchema makes the schema unless it is there, and returns the password for the account.
func (c *Session) CreateSchema(ctx context.Context) (string, error) {
	if err := c.Do(ctx, schema...); err != nil {
		return "", err
	}
	password, err := c.Password(ctx)
	if errors.Is(err, database.ErrNotSetUp) {
		password = "Aa1-" + rand.Text() // what rules for passwords ask for
		err = c.Exec(ctx, "INSERT INTO solevip.account VALUES (?, ?)", Account, password)
	}
	return password, err
}

// AccountReady reports whether the account for replication is there with its password.
func (c *Session) AccountReady(ctx context.Context) (bool, error) {
	_, err := c.Password(ctx)
	if errors.Is(err, database.ErrNotSetUp) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	row, err := c.Row(ctx, "SELECT COUNT(*) AS n FROM mysql.user WHERE user = ? AND host = '%'", Account)
	return row["n"] == "1", err
}

// Remote is a connection to another node's server, with the account for replication.
func (h *Host) Remote(ctx context.Context, c *Session, peer database.Peer) (*Session, error) {
	password, err := c.Password(ctx)
	if err != nil {
		return nil, err
	}
	return h.RemoteAs(ctx, Account, password, peer)
}

// RemoteAs is a connection to another node's server, with any account.
func (h *Host) RemoteAs(ctx context.Context, user, password string, peer database.Peer) (*Session, error) {
	config := mysql.NewConfig()
	config.User, config.Passwd, config.Net, config.Addr = user, password, "tcp", peer.Address.String()
	config.TLSConfig = "preferred" // the password isn't sent in the clear without it, either
	there, err := h.reach(ctx, peer, config)
	if err != nil {
		return nil, fmt.Errorf("server of %s at %s: connect to %s: %w", peer.Node, peer.Address, h.kind.Name, err)
	}
	return there, nil
}

// BeginMarker begins the write by which a partner is proved complete. The caller commits it.
func (c *Session) BeginMarker(ctx context.Context) error {
	// A marker that waits still locks its row, so each has its own. Those that are done are cleared
	// away.
	err := c.begin(ctx)
	old, err2 := c.Rows(ctx, "SELECT id FROM solevip.marker LIMIT 100 FOR UPDATE SKIP LOCKED")
	err = errors.Join(err, err2)
	for _, row := range old {
		err = errors.Join(err, c.Exec(ctx, "DELETE FROM solevip.marker WHERE id = ?", row["id"]))
	}
	if err == nil {
		err = c.Exec(ctx, "INSERT INTO solevip.marker (id) VALUES (UUID())")
	}
	return err
}

// Source is the address in a replica's status. It is invalid where that is a name.
func Source(host, port string) netip.AddrPort {
	at, _ := netip.ParseAddrPort(net.JoinHostPort(host, port))
	return at
}
