package mariadb

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// connections hands out sessions on this server and on the other members' servers.
type connections struct {
	o         *Options
	host      *mysqlbase.Host
	variables atomic.Pointer[variableList]
	choices   choices
	blocked   atomic.Pointer[local.Process] // see [connections.recallWriteBlock]
}

// session is one connection, with the statements that only MariaDB has.
type session struct {
	*mysqlbase.Session
	db *connections
}

// errNoSuchQuery is the server's answer to KILL QUERY ID for a statement that has ended.
const errNoSuchQuery = 1957

// session takes a connection, to be closed by the caller.
func (db *connections) session(ctx context.Context) (*session, error) {
	return db.wrap(db.host.Session(ctx))
}

// remote is a connection to another node's server, with the account for replication.
func (db *connections) remote(ctx context.Context, c *session, peer dbstate.Peer) (*session, error) {
	return db.wrap(db.host.Remote(ctx, c.Session, peer))
}

func (db *connections) wrap(c *mysqlbase.Session, err error) (*session, error) {
	if err != nil {
		return nil, err
	}
	return &session{c, db}, nil
}

// withFacts runs a step with a connection and the server's facts.
func (db *connections) withFacts(ctx context.Context, do func(*session, facts) error) error {
	return db.withSession(ctx, func(c *session) error {
		f, err := c.facts(ctx)
		if err != nil {
			return err
		}
		return do(c, f)
	})
}

func (db *connections) withSession(ctx context.Context, do func(*session) error) error {
	c, err := db.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(c)
}

func (db *connections) with(do func(*session, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return db.withSession(ctx, func(c *session) error { return do(c, ctx) })
	}
}

// forWriting takes a pooled connection, and makes it write under the current server_id. Otherwise
// it would use the id from when it connected. After a change such writes count as another server's,
// and mariadb-backup omits them from a backup's position. It also takes the current binlog_format.
func (db *connections) forWriting(ctx context.Context, take func(context.Context) (*mysqlbase.Session, error)) (*session, error) {
	c, err := db.wrap(take(ctx))
	if err != nil {
		return nil, err
	}
	row, err := c.Row(ctx, `SELECT @@session.server_id = @@global.server_id
		AND @@session.binlog_format = @@global.binlog_format AS same`)
	if err == nil && row["same"] != "1" {
		err = c.Exec(ctx, "SET SESSION server_id = @@global.server_id, binlog_format = @@global.binlog_format")
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// logIn connects to the primary as a member. While the password is in the table, a primary of an
// older release has no such account, and neither has a member that connects from another address.
func (db *connections) logIn(ctx context.Context, c *session, primary dbstate.Peer) (*session, error) {
	return db.wrap(db.host.Remote(ctx, c.Session, primary, memberAccount))
}

// facts reads them without using the connections that are reserved for checks.
func (db *connections) facts(ctx context.Context) (out facts, err error) {
	err = db.withFacts(ctx, func(_ *session, f facts) error { out = f; return nil })
	return out, err
}

// meanwhile runs do, and calls other periodically until do returns.
func meanwhile(every time.Duration, other, do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(every):
			if err := other(); err != nil {
				return errors.Join(err, <-done)
			}
		}
	}
}
