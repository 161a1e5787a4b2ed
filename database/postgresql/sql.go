package postgresql

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
)

// pause is between two looks at something that will happen soon.
const pause = 20 * time.Millisecond

// until asks again and again, and gives up with ctx: then with what there was to say last.
func until(ctx context.Context, is func() (bool, error)) error {
	for {
		done, err := is()
		if done {
			return err
		}
		select {
		case <-ctx.Done():
			if err == nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		case <-time.After(pause):
		}
	}
}

// session is one connection.
type session struct {
	conn *pgconn.PgConn
	s    *Server // to which it is given back; nil for another machine's server
}

type row = map[string]string

// Close keeps the connection, if it is of use.
func (c *session) Close() {
	if c.s == nil {
		c.drop()
		return
	}
	c.keepIn(c.s.idle)
}

func (c *session) keepIn(pool chan *session) {
	if !c.conn.IsClosed() {
		select {
		case pool <- c:
			return
		default:
		}
	}
	c.drop()
}

func drain(pool chan *session) {
	select {
	case c := <-pool:
		c.drop()
	default:
	}
}

func (c *session) drop() {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	c.conn.Close(ctx)
}

// parameters are those of all our sessions, whatever the server's files say.
var parameters = map[string]string{
	"application_name": "solevip", "search_path": "pg_catalog", "standard_conforming_strings": "on", "statement_timeout": "0",
	"idle_in_transaction_session_timeout": "0", "lock_timeout": "1000", "default_transaction_read_only": "off",
	"client_min_messages": "error",
}

// session takes a connection, to be closed by the caller.
func (s *Server) session(ctx context.Context) (*session, error) {
	return s.take(ctx, s.idle, func() (*session, error) { return s.connect(ctx, "postgres") })
}

// take returns a kept connection that still works, or else a new one.
func (s *Server) take(ctx context.Context, pool chan *session, connect func() (*session, error)) (*session, error) {
	for {
		select {
		case c := <-pool:
			if _, err := c.rows(ctx, "SELECT 1"); err == nil {
				return c, nil
			}
			c.drop() // the server was restarted
		default:
			return connect()
		}
	}
}

// connect makes a new connection to one of the server's databases.
func (s *Server) connect(ctx context.Context, name string) (*session, error) {
	config, err := pgconn.ParseConfig("host=/ sslmode=disable")
	if err != nil {
		return nil, errors.New("connection to PostgreSQL: the environment has settings for it that can't be used")
	}
	config.Host, config.Port, config.User, config.Password, config.Database = s.o.Socket, s.o.Port, s.o.User, s.o.Password, name
	config.RuntimeParams, config.Fallbacks = parameters, nil
	config.DialFunc = func(ctx context.Context, _, path string) (net.Conn, error) { return dialAs(ctx, s.uid, path) }
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("connect to PostgreSQL: %w", because(ctx, err))
	}
	c := &session{conn: conn}
	if name == "postgres" {
		c.s = s
	}
	return c, nil
}

func (s *Server) socket() string {
	return filepath.Join(s.o.Socket, fmt.Sprintf(".s.PGSQL.%d", s.o.Port))
}

// remote is a connection to another node's server, with the account for replication.
func (s *Server) remote(ctx context.Context, c *session, peer database.Peer) (*session, error) {
	password, err := c.password(ctx)
	if err != nil {
		return nil, err
	}
	return login(ctx, password, peer)
}

func login(ctx context.Context, password string, peer database.Peer) (*session, error) {
	// The password isn't sent, with TLS or without.
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%d user=%s dbname=postgres sslmode=prefer", peer.Address.Addr(), peer.Address.Port(), account))
	if err != nil {
		return nil, fmt.Errorf("server of %s at %s: its address can't be used", peer.Node, peer.Address)
	}
	config.Password, config.RuntimeParams = password, parameters
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("server of %s at %s: %w", peer.Node, peer.Address, because(ctx, err))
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
	results, err := c.conn.Exec(ctx, queries).ReadAll()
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
