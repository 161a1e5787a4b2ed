package pgsql

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database/postgresql/internal/kept"
)

// Pool keeps one connection to the local server for one purpose, so that no other purpose can
// block it. It has more connections only while callers overlap.
type Pool struct {
	server Endpoint
	first  string
	conns  *kept.Lane
}

// NewPool returns a pool without a connection. It runs the statements in first after each login.
func NewPool(server Endpoint, first string) *Pool { return &Pool{server, first, kept.NewLane()} }

// Take returns a session that has just answered. The caller closes it.
func (p *Pool) Take(ctx context.Context) (*Session, error) {
	conn, err := p.conns.Take(ctx, p.login)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	return &Session{conn, p.server.Socket()}, nil
}

// All is [Session.All] over a session that it takes only for that long.
func (p *Pool) All(ctx context.Context, queries string) ([][]Row, error) {
	c, err := p.Take(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.All(ctx, queries)
}

// Rows is [Session.Rows], like [Pool.All].
func (p *Pool) Rows(ctx context.Context, query string) ([]Row, error) {
	all, err := p.All(ctx, query)
	if len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// Idle returns the kept session without testing it, or nil if none is ready.
func (p *Pool) Idle() *Session {
	if conn := p.conns.Idle(); conn != nil {
		return &Session{conn, p.server.Socket()}
	}
	return nil
}

// Warm makes sure in the background that the next caller finds a working connection.
func (p *Pool) Warm() { p.conns.Tend(p.login) }

// LockedOut reports whether the pool has no connection only because its login is still under way,
// or was turned away. That says nothing about the server's health.
func (p *Pool) LockedOut() bool { return p.conns.Outside() }

// Drain closes the connection unless it is in use.
func (p *Pool) Drain() { p.conns.Drain() }

// Close ends the logins and closes the connections. Those in use are closed when they come back.
func (p *Pool) Close() { p.conns.Close() }

// ignoreRoleCommitLevel keeps solevip's commits synchronous if its role or its database has another
// synchronous_commit. A parameter of the login would also hide the server's value from every check.
const ignoreRoleCommitLevel = `SELECT set_config(name, 'on', false) FROM pg_settings
	WHERE name = 'synchronous_commit' AND source IN ('global', 'database', 'user', 'database user');`

// login makes a connection for the pool. If that takes the server's last ordinary connection, it
// changes to a replication connection, so that an administrator can still log in.
func (p *Pool) login(ctx context.Context) (*kept.Conn, error) {
	c, err := p.server.Dial(ctx, "postgres", kept.Connect)
	if err != nil {
		return nil, err
	}
	r, _ := c.Row(ctx, `SELECT count(*) >= current_setting('max_connections')::int AND bool_or(pid = pg_backend_pid()) AS last
			FROM pg_stat_activity WHERE backend_type = 'client backend'`)
	if r["last"] == "t" {
		if spare, err := p.server.Dial(ctx, "postgres", kept.Spare); err == nil {
			c.Drop()
			c = spare
		}
	}
	if err := c.Do(ctx, ignoreRoleCommitLevel+p.first); err != nil {
		c.Drop()
		return nil, err
	}
	return c.conn, nil
}
