package mysqlbase

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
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
	errNoSuchThread = 1094
	errNoSchema     = 1049
	errNoTable      = 1146
)

// Session is one connection. A statement that is given up is ended in the server, too.
type Session struct {
	*sql.Conn
	Login  Login // set by [Host.LogIn]
	link   *link
	host   *Host       // nil on another node's server, where giving up closes the connection
	park   func(*link) // keeps such a connection for the next login at that server
	again  bool        // it is needed again at once
	kills  bool
	stray  chan struct{} // closed when the statement that was given up last has ended
	closed bool
	began  bool // a transaction
	spent  bool // nobody else may get it, for example because its writes aren't logged
}

// begin starts a transaction. Close rolls it back unless it was committed.
func (c *Session) begin(ctx context.Context) error {
	c.began = true
	return c.Exec(ctx, "START TRANSACTION")
}

// Unlogged keeps the session's writes out of the binary log. They wait for no replica.
func (c *Session) Unlogged(ctx context.Context) error {
	c.spent = true
	return c.setLogging(ctx, false)
}

// Discard makes Close end the connection, so that nobody else gets the session's settings.
func (c *Session) Discard() { c.spent = true }

// Owns reports whether a session is ours. Another incarnation of the server counts from the beginning.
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
	return c.ended(ctx, text, c.run(ctx, func(ctx context.Context) error {
		_, err := c.ExecContext(ctx, text, args...)
		return err
	}))
}

// ended names a statement in its error.
func (c *Session) ended(ctx context.Context, text string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", verb(text), because(ctx, err))
}

// verb is the beginning of a statement, or the table of a query: the rest may be a secret.
func verb(text string) string {
	words := strings.Fields(text)
	if comment := slices.Index(words, "/*"); comment > 0 {
		words = words[:comment]
	}
	if from := slices.Index(words, "FROM"); from > 0 && from+1 < len(words) && words[0] == "SELECT" {
		return "query of " + strings.Trim(words[from+1], "(),;")
	}
	if strings.HasPrefix(text, "SELECT @@") {
		return "query of the server's variables"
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
	var out []map[string]string
	if err := c.run(ctx, func(ctx context.Context) (err error) {
		out, err = read(ctx, c.Conn, query, args...)
		return err
	}); err != nil {
		return nil, c.ended(ctx, query, err)
	}
	return out, nil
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
	names, values, into := make([]string, len(columns)), make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		names[i], into[i] = strings.ToLower(columns[i]), &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		row := make(map[string]string, len(names))
		for i, name := range names {
			row[name] = values[i].String
		}
		withholdErrors(row)
		out = append(out, row)
	}
	return out, rows.Err()
}

// Pairs maps names, in lower case, to values. It also reads SHOW STATUS and SHOW VARIABLES.
func (c *Session) Pairs(ctx context.Context, query string, args ...any) (map[string]string, error) {
	rows, err := c.Rows(ctx, query, args...)
	out := map[string]string{}
	for _, r := range rows {
		out[strings.ToLower(cmp.Or(r["name"], r["variable_name"]))] = r["value"]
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

const (
	// killTime is how long a step waits for the end of a statement that it has given up.
	killTime = 500 * time.Millisecond
	// strayTime is how long a step's statement that was given up may hold its connection.
	strayTime = 30 * time.Second
)

// run runs a statement until it ends or ctx does. The driver would close the connection then, so a
// kept one gets a context that lives on. The results of do are the caller's only without an error.
func (c *Session) run(ctx context.Context, do func(context.Context) error) error {
	if c.host == nil {
		return do(ctx)
	}
	if c.stray != nil {
		select {
		case <-c.stray:
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil { // no statement is sent late
		return context.Cause(ctx)
	}
	var err error
	ended := make(chan struct{})
	running, abort := context.WithCancel(c.host.kept.lifetime)
	c.host.kept.start(func() {
		defer close(ended)
		defer abort()
		err = do(running)
	})
	select {
	case <-ended:
		return err
	case <-ctx.Done():
		c.giveUp(ended, abort)
		return context.Cause(ctx)
	}
}

// giveUp leaves a statement to the background, which ends it in the server where that is wanted.
func (c *Session) giveUp(ended <-chan struct{}, abort func()) {
	stray, l := make(chan struct{}), c.link.lane
	c.stray = stray
	c.host.kept.start(func() {
		defer close(stray)
		if l.yields {
			defer time.AfterFunc(strayTime, abort).Stop()
		}
		for c.kills {
			c.killQuery(ended)
			select {
			case <-ended:
				return
			case <-time.After(time.Second): // it may not have begun yet
			}
		}
		<-ended
	})
	if c.kills && l.yields { // a check has no time
		select {
		case <-stray:
		case <-time.After(killTime):
		}
	}
}

// killQuery waits for the server's answer however long that takes: a late KILL would end a later statement.
func (c *Session) killQuery(ended <-chan struct{}) {
	lifetime := c.host.kept.lifetime
	ctx, cancel := context.WithTimeout(lifetime, time.Second)
	defer cancel()
	second, err := c.host.take(ctx, c.host.lanes.quick, false)
	if err != nil {
		return
	}
	defer second.Close()
	select {
	case <-ended: // perhaps with the server, and the next one uses the number again
	default:
		_ = second.Exec(lifetime, fmt.Sprintf("KILL QUERY %d", c.link.id)) // if it fails, the session is gone
	}
}

// Close gives the connection back, as soon as its statement has ended and its transaction is rolled
// back: the server would refuse to change read_only within one.
func (c *Session) Close() {
	if c.closed {
		return
	}
	c.closed = true
	switch {
	case c.host == nil && (c.again || c.link.hard):
		c.park(c.link)
		return
	case c.host == nil:
		c.link.close()
		return
	}
	k, l := c.host.kept, c.link.lane
	if c.stray == nil && (!c.began || c.spent) {
		k.giveBack(c.link, !c.spent)
		<-l.turns
		return
	}
	if l.yields {
		<-l.turns
	}
	k.start(func() {
		if c.stray != nil {
			<-c.stray
		}
		// This statement also absorbs a KILL that came too late.
		_, err := c.ExecContext(k.lifetime, "ROLLBACK AND NO CHAIN NO RELEASE")
		if k.giveBack(c.link, err == nil && !c.spent); !l.yields {
			<-l.turns
		}
	})
}
