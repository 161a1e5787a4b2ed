package mysqlbase

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/local"
)

// lockWait is how long a statement waits for a lock in the server, in seconds: everybody who writes
// queues up behind it.
const lockWait = 1

// Error numbers, which are the same on both servers.
const (
	ErrLockWait     = 1205
	ErrNoSuchThread = 1094
	errNoSchema     = 1049
	errNoTable      = 1146
)

func (h *Host) pool(most int) (*sql.DB, error) {
	c := mysql.NewConfig()
	c.User, c.Passwd, c.Net, c.Addr = h.o.User, h.o.Password, "unix", h.o.Socket
	c.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "unix", h.o.Socket)
		if err == nil {
			h.meet(conn)
		}
		return conn, err
	}
	return h.open(c, most)
}

func (h *Host) open(c *mysql.Config, most int) (*sql.DB, error) {
	c.Logger, c.InterpolateParams = &mysql.NopLogger{}, true
	// Whatever the server's files say, these sessions neither give up a wait for the replica nor
	// write by halves.
	c.Params = map[string]string{"lock_wait_timeout": fmt.Sprint(lockWait), "innodb_lock_wait_timeout": fmt.Sprint(lockWait),
		h.kind.TimeLimit: "0", "autocommit": "1", "wait_timeout": "28800", "sql_mode": "''"}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, fmt.Errorf("connection to %s: user, password or socket can't be used", h.kind.Name)
	}
	db := sql.OpenDB(connector)
	db.SetMaxOpenConns(most)
	db.SetMaxIdleConns(most) // one stays open: a server that is full or blocked takes no new ones
	return db, nil
}

// Session is one connection. A statement that is given up is ended in the server, too.
type Session struct {
	*sql.Conn
	id     int64
	second *sql.DB // to end it
	pool   *sql.DB // closed with it, if it has one of its own
	brief  bool    // it is Look's, which has no time
	began  bool    // a transaction
	spent  bool    // its writes aren't logged, so nobody else may get it
}

// begin starts a transaction. Close rolls it back unless it was committed.
func (c *Session) begin(ctx context.Context) error {
	c.began = true
	return c.Exec(ctx, "START TRANSACTION")
}

// Unlogged keeps the session's writes out of the binary log. They wait for no replica.
func (c *Session) Unlogged(ctx context.Context) error {
	c.spent = true
	return c.Exec(ctx, "SET SESSION sql_log_bin = 0")
}

// Close gives the connection back. One that began a transaction is not used again: if that were
// still open, the server would refuse to change read_only over it.
func (c *Session) Close() {
	if c.began || c.spent {
		c.Raw(func(any) error { return driver.ErrBadConn })
	}
	c.Conn.Close()
	if c.pool != nil {
		c.pool.Close()
	}
}

// Session takes a connection, to be closed by the caller.
func (h *Host) Session(ctx context.Context) (*Session, error) { return h.take(ctx, h.work, h.watch) }

// Watch takes a connection for reading only. Statements that change something never use these up.
func (h *Host) Watch(ctx context.Context) (*Session, error) { return h.take(ctx, h.watch, h.watch) }

// Lasting takes a connection whose statement goes on in the server when it is given up here. It is
// for commits that may wait for a replica.
func (h *Host) Lasting(ctx context.Context) (*Session, error) { return h.take(ctx, h.work, nil) }

func (h *Host) take(ctx context.Context, from, second *sql.DB) (*Session, error) {
	conn, err := from.Conn(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", h.kind.Name, because(ctx, err))
	}
	c := &Session{Conn: conn, second: second, brief: from == h.watch}
	if err := conn.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&c.id); err != nil {
		conn.Close()
		return nil, fmt.Errorf("connect to %s: %w", h.kind.Name, because(ctx, err))
	}
	if from == h.work || from == h.watch || from == h.beat {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.own[fmt.Sprint(c.id)] = h.process
	}
	return c, nil
}

// Owns reports whether a session is ours. Another life of the server counts from the beginning.
func (h *Host) Owns(id string, of local.Process) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	p, known := h.own[id]
	return known && p == of
}

// Do runs statements one after the other.
func (c *Session) Do(ctx context.Context, statements ...string) error {
	for _, text := range statements {
		if err := c.Exec(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

// Exec runs one statement.
func (c *Session) Exec(ctx context.Context, text string, args ...any) error {
	_, err := c.ExecContext(ctx, text, args...)
	return c.ended(ctx, text, err)
}

// ended ends a statement in the server that was given up here, and names it in its error.
func (c *Session) ended(ctx context.Context, text string, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil && c.second != nil {
		c.kill()
	}
	return fmt.Errorf("%s: %w", verb(text), because(ctx, err))
}

func (c *Session) kill() {
	limit := 500 * time.Millisecond
	if c.brief {
		limit = 50 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c.second.ExecContext(ctx, fmt.Sprintf("KILL %d", c.id)) // if it fails, the server hangs or the session is gone
}

// verb is the beginning of a statement, or the table of a query: the rest may be a secret.
func verb(text string) string {
	words := strings.Fields(text)
	if from := slices.Index(words, "FROM"); from > 0 && from+1 < len(words) && words[0] == "SELECT" {
		return "query of " + strings.Trim(words[from+1], "(),;")
	}
	return strings.Trim(strings.Join(words[:min(len(words), 3)], " "), ";")
}

// because is the cause of a context that ended, rather than what the driver makes of it.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn) {
		return fmt.Errorf("the server closed the connection (%w)", err)
	}
	return err
}

// Row is one row by the names of its columns, in lower case. It is nil where there is none.
func (c *Session) Row(ctx context.Context, query string, args ...any) (map[string]string, error) {
	rows, err := c.Rows(ctx, query, args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return rows[0], nil
}

// Rows are all rows of a query, as [Session.Row] returns them.
func (c *Session) Rows(ctx context.Context, query string, args ...any) ([]map[string]string, error) {
	out, err := read(ctx, c.Conn, query, args...)
	return out, c.ended(ctx, query, err)
}

func read(ctx context.Context, from *sql.Conn, query string, args ...any) ([]map[string]string, error) {
	rows, err := from.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var out []map[string]string
	for rows.Next() {
		values, into := make([]sql.NullString, len(columns)), make([]any, len(columns))
		for i := range values {
			into[i] = &values[i]
		}
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		row := map[string]string{}
		for i, name := range columns {
			row[strings.ToLower(name)] = values[i].String
		}
		withholdErrors(row)
		out = append(out, row)
	}
	return out, rows.Err()
}

// Pairs are two columns as names, in lower case, and values.
func (c *Session) Pairs(ctx context.Context, query string, args ...any) (map[string]string, error) {
	rows, err := c.Rows(ctx, query, args...)
	out := map[string]string{}
	for _, r := range rows {
		out[strings.ToLower(r["name"])] = r["value"]
	}
	return out, err
}

// Is reports whether an error is one of the server's, by number.
func Is(err error, n uint16) bool { return number(err) == n }

// number is that of the server's error, or 0.
func number(err error) uint16 {
	if e, is := errors.AsType[*mysql.MySQLError](err); is {
		return e.Number
	}
	return 0
}

// Refused reports whether an error is any of the server's, and so none of the network's.
func Refused(err error) bool {
	_, is := errors.AsType[*mysql.MySQLError](err)
	return is
}

// Quote makes a string literal.
func Quote(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}

// OnOff is the value of a variable that is a switch.
func OnOff(on bool) string {
	if on {
		return "ON"
	}
	return "OFF"
}
