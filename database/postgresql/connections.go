package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"sync/atomic"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/peertls"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/settings"
	"github.com/solevip/solevip/database/postgresql/internal/slotsync"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// connections are solevip's sessions with the local server and with those of the other members.
type connections struct {
	pg       *instance
	accounts *accounts.Store

	// A step or a heartbeat may wait for long, so each has its own connection. The progress poll
	// must not wait, so it has one too, unless the server is full. The server logs only steps.
	steps, heartbeats, checks, polls *pgsql.Pool
	peers                            kept.Peers
	ways                             peertls.Chooser
	heartbeatPID                     atomic.Uint32 // the backend that commits a heartbeat now, or 0
	torn                             replstate.TornWatch
}

// pause is the interval for polling something that will happen soon.
const pause = poll.Longest

// session is one connection. For another node's server only Session is set.
type session struct {
	*pgsql.Session
	pg   *instance
	torn *replstate.TornWatch
}

const unlogged = "SET log_statement = none; SET log_min_duration_statement = -1; SET log_duration = off; "

func newConnections(pg *instance, store *accounts.Store) *connections {
	const metering = unlogged + "PREPARE progress AS " + progressQuery // planning it costs more than running it
	server := pg.endpoint()
	return &connections{
		pg: pg, accounts: store,
		steps: pgsql.NewPool(server, ""), checks: pgsql.NewPool(server, metering), polls: pgsql.NewPool(server, metering),
		heartbeats: pgsql.NewPool(server, unlogged+"SET lock_timeout = 0; SET application_name = "+pgsql.Quote(pgsql.HeartbeatSession)),
	}
}

func (cs *connections) pools() []*pgsql.Pool {
	return []*pgsql.Pool{cs.checks, cs.steps, cs.heartbeats, cs.polls}
}

// session takes the connection for steps, to be closed by the caller.
func (cs *connections) session(ctx context.Context) (*session, error) { return cs.take(ctx, cs.steps) }

func (cs *connections) take(ctx context.Context, from *pgsql.Pool) (*session, error) {
	return cs.wrap(from.Take(ctx))
}

// takeIdle returns a pool's connection if it is free, and otherwise the one for checks. It never
// waits for that pool's user, or for its login.
func (cs *connections) takeIdle(ctx context.Context, from *pgsql.Pool) (*session, error) {
	if conn := from.Idle(); conn != nil {
		return cs.wrap(conn, nil)
	}
	return cs.take(ctx, cs.checks)
}

// connect makes a new connection to one of the server's databases. That may take many seconds.
func (cs *connections) connect(ctx context.Context, name string) (*session, error) {
	return cs.wrap(cs.pg.endpoint().Connect(ctx, name))
}

func (cs *connections) wrap(c *pgsql.Session, err error) (*session, error) {
	if err != nil {
		return nil, err
	}
	return &session{c, cs.pg, &cs.torn}, nil
}

// warm opens the connections before they are needed. Later, clients may have used them all up, or
// logins may be slow.
func (cs *connections) warm() {
	cs.steps.Warm()
	cs.heartbeats.Warm()
	cs.peers.Sweep()
}

// using runs do over a pool's connection.
func (cs *connections) using(ctx context.Context, from *pgsql.Pool, do func(*session) error) error {
	c, err := cs.take(ctx, from)
	if err != nil {
		return err
	}
	defer c.Close()
	return do(c)
}

// with returns a function that runs do over the connection for steps.
func (cs *connections) with(do func(*session, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		return cs.using(ctx, cs.steps, func(c *session) error { return do(c, ctx) })
	}
}

// reloading returns a function that runs statements as a step, and reloads the server.
func (cs *connections) reloading(statements ...string) func(context.Context) error {
	return cs.with(func(c *session, ctx context.Context) error { return c.Reload(ctx, statements...) })
}

// withFacts runs a step with a connection and the server's facts.
func (cs *connections) withFacts(ctx context.Context, do func(*session, replstate.Facts) error) error {
	return cs.with(func(c *session, ctx context.Context) error {
		f, err := c.facts(ctx)
		if err != nil {
			return err
		}
		return do(c, f)
	})(ctx)
}

func (c *session) facts(ctx context.Context) (replstate.Facts, error) {
	return replstate.Read(ctx, c, c.pg.data(), c.torn)
}

// facts takes a snapshot over the connection for checks.
func (cs *connections) facts(ctx context.Context) (replstate.Facts, error) {
	c, err := cs.take(ctx, cs.checks)
	if err != nil {
		return replstate.Facts{}, err
	}
	defer c.Close()
	return c.facts(ctx)
}

func (cs *connections) rowsIn(ctx context.Context, db, query string) ([]pgsql.Row, error) {
	c, err := cs.connect(ctx, db)
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	return c.Rows(ctx, query)
}

// position returns the result of a function such as pg_current_wal_flush_lsn().
func (c *session) position(ctx context.Context, function string) (wal.LSN, error) {
	r, err := c.Row(ctx, "SELECT "+function+" AS at")
	if err != nil {
		return 0, err
	}
	return wal.ParseLSN(r["at"])
}

// alter changes settings, and reloads the server. It skips those that the settings file has
// already, because each ALTER SYSTEM syncs several times.
func (c *session) alter(ctx context.Context, change ...autoconf.Setting) error {
	var statements []string
	for _, set := range change {
		if line, err := c.pg.autoconf().LineFor(set.Name); err != nil || line != set.Line() {
			statements = append(statements, "ALTER SYSTEM SET "+set.Line())
		}
	}
	return c.Reload(ctx, statements...)
}

// readSettings returns the settings that the members should share, and records the path of the
// configuration file.
func (cs *connections) readSettings(ctx context.Context) ([]database.Setting, error) {
	c, err := cs.connect(ctx, "postgres") // a new session, since an old one remembers what was pending
	if err != nil {
		return nil, err
	}
	defer c.Drop()
	all, err := settings.Read(ctx, c, cs.access(), cs.pg.programs)
	if cs.accounts.TLS().Mode == accounts.Automatic {
		ignoreSSL(all)
	}
	return all, err
}

func (cs *connections) access() access.Rules {
	return access.Rules{Data: cs.pg.data(), Accounts: cs.accounts, Server: cs.pg.endpoint()}
}

// endOwnSessions ends solevip's sessions, also those of other nodes, once a smart shutdown waits
// only for them.
func (cs *connections) endOwnSessions(ctx context.Context) {
	if !cs.pg.kernel().Stopping() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, checkTime)
	defer cancel()
	c, err := cs.take(ctx, cs.checks)
	if err == nil {
		err = c.Do(ctx, `WITH a AS (SELECT pid, application_name IN ('solevip', '`+pgsql.HeartbeatSession+`') AS own FROM pg_stat_activity WHERE backend_type = 'client backend')
			SELECT pg_terminate_backend(pid) FROM a WHERE NOT EXISTS (SELECT FROM a WHERE NOT own) ORDER BY pid = pg_backend_pid()`)
		c.Close()
	}
	if err != nil {
		for _, l := range cs.pools() {
			l.Drain()
		}
	}
}

// remote returns the pooled connection to another node's server, as the replication account. The
// caller closes it.
func (cs *connections) remote(ctx context.Context, c *session, peer dbstate.Peer) (*session, error) {
	password, err := cs.readPassword(ctx, c)
	if err != nil {
		return nil, err
	}
	return cs.takePeer(ctx, password, peer)
}

// takePeer is like remote. Given no password, it reads one when it has to log in.
func (cs *connections) takePeer(ctx context.Context, password string, peer dbstate.Peer) (*session, error) {
	conn, err := cs.peers.At(peer.Address).Take(ctx, func(ctx context.Context) (_ *kept.Conn, err error) {
		password := password
		if password == "" {
			if password, err = cs.password(ctx); err != nil {
				return nil, err
			}
		}
		there, err := cs.login(ctx, password, peer)
		if err != nil {
			return nil, err
		}
		return there.Conn(), nil
	})
	if err != nil {
		return nil, fmt.Errorf("the database server on %s (%s): %w", peer.Node, peer.Address, err)
	}
	return &session{Session: pgsql.Remote(conn)}, nil
}

// onPrimary runs ask over the kept connection to the primary.
func (cs *connections) onPrimary(ctx context.Context, source netip.AddrPort, ask func(there *session) error) error {
	there, err := cs.takePeer(ctx, "", dbstate.Peer{Node: "the primary", Address: source})
	if err != nil {
		return err
	}
	defer there.Close()
	return ask(there)
}

// newSlotSyncer uses the connection for checks, because a step may be waiting for the standby.
func (cs *connections) newSlotSyncer(reads *runner.Lane) *slotsync.Syncer {
	return slotsync.New(slotsync.Options{
		Data: cs.pg.data(), Server: cs.pg.endpoint(), Log: cs.pg.o.Log, Exclusively: cs.pg.exclusively,
		Reads: reads, Ask: peerQuery("slots"),
		Here: func(ctx context.Context, do func(pgsql.Querier, replstate.Facts) error) error {
			return cs.using(ctx, cs.checks, func(c *session) error {
				f, err := c.facts(ctx)
				if err != nil {
					return err
				}
				return do(c, f)
			})
		},
		OnPrimary: func(ctx context.Context, at netip.AddrPort, ask func(pgsql.Querier) error) error {
			return cs.onPrimary(ctx, at, func(there *session) error { return ask(there) })
		},
	})
}

// Codes of the server's errors.
const (
	errNoRule      = "28000"
	errBadPassword = "28P01"
)

// login connects to a member's server. If that refuses, its node is asked to admit this one.
func (cs *connections) login(ctx context.Context, password string, peer dbstate.Peer) (there *session, err error) {
	refused := func(err error) bool { return pgsql.HasCode(err, errNoRule) || pgsql.HasCode(err, errBadPassword) }
	err = cs.accounts.LogIn(ctx, peer, password, refused, func(password string) error {
		conn, err := cs.connectPeer(ctx, password, peer.Address)
		if err == nil {
			there = &session{Session: pgsql.Remote(conn)}
		}
		return err
	})
	return there, err
}

// readPassword returns the password to try first, or "" if no member has sent it to this node yet.
func (cs *connections) readPassword(ctx context.Context, c *session) (string, error) {
	password, err := pgrole.PasswordInTable(ctx, c)
	if err == nil && password == "" {
		password = cs.accounts.Secret().Password
	}
	return password, err
}

func (cs *connections) password(ctx context.Context) (password string, err error) {
	err = cs.using(ctx, cs.checks, func(c *session) error {
		password, err = cs.readPassword(ctx, c)
		return err
	})
	return password, err
}

// passwordAt returns the password for a new login at another server. It may have changed since the
// pooled connection logged in.
func (cs *connections) passwordAt(ctx context.Context, c *session, there *session) string {
	if there.Conn().Password == cs.accounts.Secret().Password { // this standby may have yet to replay its change
		return there.Conn().Password
	}
	password, _ := cs.readPassword(ctx, c)
	return cmp.Or(password, there.Conn().Password)
}
