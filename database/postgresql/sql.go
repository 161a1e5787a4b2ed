package postgresql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
)

// pause is between two looks at something that will happen soon.
const pause = poll.Longest

func until(ctx context.Context, is func() (bool, error)) error { return poll.Until(ctx, is) }

// session is one connection.
type session struct {
	conn *kept.Conn
	s    *Server // nil for another machine's server
}

type row = map[string]string

// Close keeps the connection, if it is a kept one. A setting that was made on it stays.
func (c *session) Close() { c.conn.Release() }

func (c *session) drop() { c.conn.Drop() }

// parameters are those of all our sessions, whatever the server's files say.
var parameters = map[string]string{
	"application_name": "solevip", "search_path": "pg_catalog", "standard_conforming_strings": "on", "statement_timeout": "0",
	"idle_in_transaction_session_timeout": "0", "lock_timeout": "1000", "default_transaction_read_only": "off",
	"client_min_messages": "error", "default_transaction_isolation": "read committed",
}

// lane is one kept connection to the server on this machine.
type lane struct {
	*kept.Lane
	first string // statements after the login
}

const unlogged = "SET log_statement = none; SET log_min_duration_statement = -1; SET log_duration = off; "

func (s *Server) makeLanes() {
	s.steps = lane{Lane: kept.NewLane()}
	s.watch = lane{kept.NewLane(), unlogged + "PREPARE progress AS " + progressQuestion} // to plan it costs more than to run it
	s.polls = lane{kept.NewLane(), s.watch.first}
	s.beats = lane{kept.NewLane(), unlogged + "SET lock_timeout = 0; SET application_name = " + quote(heartbeatSession)}
}

func (s *Server) lanes() []lane { return []lane{s.watch, s.steps, s.beats, s.polls} }

// session takes the connection for steps, to be closed by the caller.
func (s *Server) session(ctx context.Context) (*session, error) { return s.take(ctx, s.steps) }

func (s *Server) take(ctx context.Context, l lane) (*session, error) {
	conn, err := l.Take(ctx, s.loginFor(l))
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	return &session{conn, s}, nil
}

// tend has all connections ready before they are needed: clients may leave none, or logins be slow.
func (s *Server) tend() {
	s.steps.Tend(s.loginFor(s.steps))
	s.beats.Tend(s.loginFor(s.beats))
	s.peers.Sweep()
}

// loginFor leaves the server's last connection to its administrator, if replication has one to spare.
func (s *Server) loginFor(l lane) kept.Login {
	return func(ctx context.Context) (*kept.Conn, error) {
		c, err := s.dial(ctx, "postgres", kept.Connect)
		if err != nil {
			return nil, err
		}
		r, _ := c.row(ctx, `SELECT count(*) >= current_setting('max_connections')::int AND bool_or(pid = pg_backend_pid()) AS last
			FROM pg_stat_activity WHERE backend_type = 'client backend'`)
		if r["last"] == "t" {
			if spare, err := s.dial(ctx, "postgres", kept.Spare); err == nil {
				c.drop()
				c = spare
			}
		}
		if err := c.do(ctx, l.first+";"); err != nil {
			c.drop()
			return nil, err
		}
		return c.conn, nil
	}
}

// connect makes a new connection to one of the server's databases. That may take many seconds.
func (s *Server) connect(ctx context.Context, name string) (*session, error) {
	c, err := s.dial(ctx, name, kept.Connect)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", err)
	}
	return c, nil
}

// knock logs in as a client does, and out again.
func (s *Server) knock(ctx context.Context) error {
	c, err := s.dial(ctx, "postgres", kept.Ordinary)
	if err == nil {
		c.drop()
	}
	return err
}

func (s *Server) dial(ctx context.Context, name string, as func(context.Context, *pgconn.Config) (*kept.Conn, error)) (*session, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable")
	if err != nil {
		return nil, errors.New("the environment has settings for it that can't be used")
	}
	config.Host, config.Port, config.User, config.Password, config.Database = s.o.Socket, s.o.Port, s.o.User, s.o.Password, name
	config.RuntimeParams, config.Fallbacks = parameters, nil
	config.DialFunc = func(ctx context.Context, _, path string) (net.Conn, error) { return dialAs(ctx, s.uid, path) }
	conn, err := as(ctx, config)
	if err != nil {
		return nil, because(ctx, err)
	}
	// A request to cancel would have to wait like a login.
	if p := s.kernel().Child(fmt.Sprint(conn.PID())); p.Runs() && p.Signal(0) == nil {
		conn.Interrupt = func() { p.Signal(syscall.SIGINT) }
	}
	return &session{conn, s}, nil
}

func (s *Server) socket() string {
	return filepath.Join(s.o.Socket, fmt.Sprintf(".s.PGSQL.%d", s.o.Port))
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
		return there.conn, nil
	})
	if err != nil {
		return nil, fmt.Errorf("server of %s at %s: %w", peer.Node, peer.Address, err)
	}
	return &session{conn: conn}, nil
}

func login(ctx context.Context, password string, peer database.Peer, tls string) (*session, error) {
	// The password isn't sent, with TLS or without.
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%d user=%s dbname=postgres sslmode=prefer", peer.Address.Addr(), peer.Address.Port(), account) + tls)
	if err != nil {
		return nil, fmt.Errorf("its address or a file of replication_tls can't be used: %w", err)
	}
	config.Password, config.RuntimeParams = password, parameters
	config.DialFunc = kept.Dialer.DialContext
	conn, err := kept.Connect(ctx, config)
	if err != nil {
		return nil, because(ctx, err)
	}
	return &session{conn: conn}, nil
}

// do runs statements one after the other.
func (c *session) do(ctx context.Context, statements ...string) error {
	for _, text := range statements {
		if _, err := c.rows(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

// row is the first row of the answer, or nil.
func (c *session) row(ctx context.Context, query string) (row, error) {
	rows, err := c.rows(ctx, query)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

func (c *session) rows(ctx context.Context, query string) ([]row, error) {
	all, err := c.all(ctx, query)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// all are the answers to several questions, in order.
func (c *session) all(ctx context.Context, queries string) ([][]row, error) {
	results, err := c.conn.Run(ctx, queries)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", verb(queries), because(ctx, err))
	}
	var out [][]row
	for _, r := range results {
		var rows []row
		for _, values := range r.Rows {
			one := row{}
			for i, field := range r.FieldDescriptions {
				one[field.Name] = string(values[i])
			}
			rows = append(rows, one)
		}
		out = append(out, rows)
	}
	return out, nil
}

// verb is the beginning of a statement: what follows may be a secret.
func verb(text string) string {
	words := strings.Fields(text)
	return strings.Trim(strings.Join(words[:min(len(words), 4)], " "), ";")
}

// because is the cause of a context that ended, rather than what the driver makes of it.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// is reports whether an error is one of the server's, by its code.
func is(err error, code string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == code
}

func quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func name(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

// withFacts runs a step with a connection and the server's facts.
func (s *Server) withFacts(ctx context.Context, do func(*session, facts) error) error {
	return s.with(func(c *session, ctx context.Context) error {
		f, err := c.facts(ctx)
		if err != nil {
			return err
		}
		return do(c, f)
	})(ctx)
}
