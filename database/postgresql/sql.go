package postgresql

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
)

// pause is between two looks at something that will happen soon.
const pause = poll.Longest

// session is one connection, with the steps that run over it.
type session struct {
	*pgsql.Session
	s *Server // nil for another node's server
}

func (s *Server) endpoint() pgsql.Endpoint {
	return pgsql.Endpoint{Dir: s.o.Socket, Port: s.o.Port, User: s.o.User, Password: s.o.Password, UID: s.uid, Processes: s.kernel()}
}

const unlogged = "SET log_statement = none; SET log_min_duration_statement = -1; SET log_duration = off; "

func (s *Server) makePools() {
	const metering = unlogged + "PREPARE progress AS " + progressQuestion // planning it costs more than running it
	server := s.endpoint()
	s.steps = pgsql.NewPool(server, "")
	s.watch = pgsql.NewPool(server, metering)
	s.polls = pgsql.NewPool(server, metering)
	s.beats = pgsql.NewPool(server, unlogged+"SET lock_timeout = 0; SET application_name = "+pgsql.Quote(pgsql.HeartbeatSession))
}

func (s *Server) pools() []*pgsql.Pool { return []*pgsql.Pool{s.watch, s.steps, s.beats, s.polls} }

// session takes the connection for steps, to be closed by the caller.
func (s *Server) session(ctx context.Context) (*session, error) { return s.take(ctx, s.steps) }

func (s *Server) take(ctx context.Context, from *pgsql.Pool) (*session, error) {
	return s.wrap(from.Take(ctx))
}

// connect makes a new connection to one of the server's databases. That may take many seconds.
func (s *Server) connect(ctx context.Context, name string) (*session, error) {
	return s.wrap(s.endpoint().Connect(ctx, name))
}

func (s *Server) wrap(c *pgsql.Session, err error) (*session, error) {
	if err != nil {
		return nil, err
	}
	return &session{c, s}, nil
}

// tend has all connections ready before they are needed: clients may leave none, or logins be slow.
func (s *Server) tend() {
	s.steps.Warm()
	s.beats.Warm()
	s.peers.Sweep()
}

// remote is the kept connection to another node's server, with the account for replication. The
// caller closes it.
func (s *Server) remote(ctx context.Context, c *session, peer database.Peer) (*session, error) {
	password, err := c.password(ctx)
	if err != nil {
		return nil, err
	}
	return s.visit(ctx, password, peer)
}

// visit reads the password itself if it gets none, and has to log in.
func (s *Server) visit(ctx context.Context, password string, peer database.Peer) (*session, error) {
	conn, err := s.peers.At(peer.Address).Take(ctx, func(ctx context.Context) (_ *kept.Conn, err error) {
		password := password
		if password == "" {
			if password, err = s.password(ctx); err != nil {
				return nil, err
			}
		}
		there, err := s.login(ctx, password, peer)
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

// withFacts runs a step with a connection and the server's facts.
func (s *Server) withFacts(ctx context.Context, do func(*session, replstate.Facts) error) error {
	return s.with(func(c *session, ctx context.Context) error {
		f, err := c.facts(ctx)
		if err != nil {
			return err
		}
		return do(c, f)
	})(ctx)
}

// with returns a function that runs do over the connection for steps.
func (s *Server) with(do func(*session, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		c, err := s.session(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		return do(c, ctx)
	}
}

// alter changes settings, and reloads the server. It skips those that the settings file has
// already, because each ALTER SYSTEM syncs several times.
func (c *session) alter(ctx context.Context, change ...autoconf.Setting) error {
	var statements []string
	for _, set := range change {
		if line, err := c.s.autoconf().LineFor(set.Name); err != nil || line != set.Line() {
			statements = append(statements, "ALTER SYSTEM SET "+set.Line())
		}
	}
	return c.Reload(ctx, statements...)
}
