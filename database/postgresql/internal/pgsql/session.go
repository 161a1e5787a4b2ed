// Package pgsql has solevip's SQL sessions with PostgreSQL: it logs in, runs statements, returns
// rows as text, and reloads the configuration. It knows nothing of replication or of the steps that
// use it.
package pgsql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/kept"
)

// Row maps column names to their values as text. NULL is "".
type Row = map[string]string

// Querier is the part of a [Session] that runs statements. Tests replace it by prepared results.
type Querier interface {
	Do(ctx context.Context, statements ...string) error
	Row(ctx context.Context, query string) (Row, error)
	Rows(ctx context.Context, query string) ([]Row, error)
	All(ctx context.Context, queries string) ([][]Row, error)
	Reload(ctx context.Context, statements ...string) error
}

// Session is one connection, for one goroutine at a time.
type Session struct {
	conn   *kept.Conn
	socket string // of the local server; "" for another node's server
}

// Remote returns a session over a connection from [ConnectPeer].
func Remote(conn *kept.Conn) *Session { return &Session{conn: conn} }

// Conn returns the session's connection.
func (c *Session) Conn() *kept.Conn { return c.conn }

// Close returns the connection to its pool, with the settings that were made on it. A connection
// without a pool is closed.
func (c *Session) Close() { c.conn.Release() }

// Drop closes the connection, even if it belongs to a pool.
func (c *Session) Drop() { c.conn.Drop() }

// Do runs statements one after the other.
func (c *Session) Do(ctx context.Context, statements ...string) error {
	for _, text := range statements {
		if _, err := c.Rows(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

// Row returns the first row of a query's result, or nil.
func (c *Session) Row(ctx context.Context, query string) (Row, error) {
	rows, err := c.Rows(ctx, query)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

// Rows returns the result of a query.
func (c *Session) Rows(ctx context.Context, query string) ([]Row, error) {
	all, err := c.All(ctx, query)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return all[0], nil
}

// All sends several queries as one transaction, and returns their results in order.
func (c *Session) All(ctx context.Context, queries string) ([][]Row, error) {
	results, err := c.conn.Run(ctx, queries)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", verb(queries), because(ctx, err))
	}
	var out [][]Row
	for _, r := range results {
		var rows []Row
		for _, values := range r.Rows {
			one := Row{}
			for i, field := range r.FieldDescriptions {
				one[field.Name] = string(values[i])
			}
			rows = append(rows, one)
		}
		out = append(out, rows)
	}
	return out, nil
}

// verb returns the first words of a statement, or the system view of a query, for an error message.
// The rest may be a secret.
func verb(text string) string {
	first, _, _ := strings.Cut(text, ";")
	words := strings.Fields(first)
	if from := slices.Index(words, "FROM"); from > 0 && from+1 < len(words) && words[0] == "SELECT" && strings.HasPrefix(words[from+1], "pg_") {
		return "query of " + words[from+1]
	}
	return strings.Join(words[:min(len(words), 4)], " ")
}

// because prefers the cause of a context that has ended to the driver's error for it.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// HasCode reports whether err is an error of the server with this SQLSTATE.
func HasCode(err error, code string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == code
}

// Quote returns text as a string literal.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// Ident returns text as a quoted identifier.
func Ident(text string) string { return `"` + strings.ReplaceAll(text, `"`, `""`) + `"` }

// SplitList splits the value of a setting that is a list.
func SplitList(value string) (out []string) {
	for one := range strings.SplitSeq(value, ",") {
		if one = strings.Trim(one, `" `); one != "" {
			out = append(out, one)
		}
	}
	return out
}

// ParseConninfo splits a connection string that solevip wrote. No value in it has spaces.
func ParseConninfo(text string) Row {
	out := Row{}
	for _, word := range strings.Fields(text) {
		name, value, _ := strings.Cut(word, "=")
		out[name] = strings.Trim(value, "'")
	}
	return out
}

// HeartbeatSession is the application_name of the connection that commits heartbeats.
const HeartbeatSession = "solevip heartbeat"

// Reload runs statements, and then makes the local server read its configuration again. When it
// returns, each session's next statement sees the new settings.
//
// pg_reload_conf only signals the postmaster, which reads the files and signals all other processes
// before it does anything else. So any answer to a new connection proves the reload, even a
// refusal. If that answer is slow, the proof is that a second reload arrives after the first. If
// neither proof comes in time, the reload is still under way, which is no failure.
func (c *Session) Reload(ctx context.Context, statements ...string) error {
	if err := c.Do(ctx, statements...); err != nil {
		return err
	}
	const signal = "SELECT pg_conf_load_time() AS loaded, pg_reload_conf()"
	before, err := c.Row(ctx, signal)
	if err != nil {
		return err
	}
	if c.greets(ctx) || !c.reloadedSince(ctx, before["loaded"]) {
		return nil
	}
	if before, err = c.Row(ctx, signal); err == nil {
		c.reloadedSince(ctx, before["loaded"])
	}
	return nil
}

// greetTime is how long a reload waits for an answer to a new connection.
const greetTime = 100 * time.Millisecond

// greets reports whether the server answers a new connection in time. It asks for TLS. On its unix
// socket the server declines that before the costly part of a login, and logs nothing.
func (c *Session) greets(ctx context.Context) bool {
	conn, err := confine.Dial(ctx, c.socket)
	if err != nil {
		return false
	}
	defer conn.Close()
	request, _ := new(pgproto3.SSLRequest).Encode(nil)
	if _, err := conn.Write(request); err != nil || conn.SetDeadline(time.Now().Add(greetTime)) != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return err == nil
}

// reloadedSince waits until this session has read the files again, or has rejected them.
func (c *Session) reloadedSince(ctx context.Context, loaded string) (reloaded bool) {
	_ = poll.Until(ctx, func() (bool, error) {
		r, err := c.Row(ctx, "SELECT pg_conf_load_time() <> "+Quote(loaded)+" AS reloaded, EXISTS (SELECT FROM pg_file_settings WHERE applied) AS valid")
		reloaded = r["reloaded"] == "t"
		return reloaded || r["valid"] != "t", err
	})
	return reloaded
}
