package mysqlverify

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// The server's error numbers.
const (
	errTooManyConnections = 1040
	errNoSchema           = 1049
	errShutdown           = 1053
	errNoColumn           = 1054
	errNoTable            = 1146
	errLockWait           = 1205
	errDeadlock           = 1213
	errInterrupted        = 1317
	errDefinitionChanged  = 1412
	errTableSkipped       = 1684 // a warning of information_schema, about concurrent DDL
	errConnectionKilled   = 1927
	errTimeLimit          = 3024
)

// settings make equal data look equal, whatever the server's defaults are. Statements contain keys,
// so they stay out of the general and the slow log.
const settings = `SET SESSION sql_log_off = 1, long_query_time = 31536000, min_examined_row_limit = 4294967295,
	time_zone = '+00:00', sql_select_limit = 18446744073709551615, sql_auto_is_null = 0, sql_buffer_result = 0,
	sql_quote_show_create = 1, max_error_count = 1024
	/*M! , slow_query_log = 0, query_cache_type = OFF, system_versioning_asof = DEFAULT */
	/*!80003 , information_schema_stats_expiry = 0 */
	/*!80030 , show_gipk_in_create_table_and_information_schema = ON */`

// session is a connection that one goroutine uses.
type session struct {
	Link
	pool   *pool
	broken bool // it must not be used again
}

// row has values by the names of their columns, in lower case. NULL is "".
type row map[string]string

func (r row) number(column string) int64 {
	n, _ := strconv.ParseInt(r[column], 10, 64) // NULL is 0
	return n
}

// refusal is an error of the server. Its message is dropped, because it may quote a row or a key.
type refusal struct{ number uint16 }

func (r refusal) Error() string { return fmt.Sprint("the database server returned error ", r.number) }

func refusedWith(err error, numbers ...uint16) bool {
	r, is := errors.AsType[refusal](err)
	return is && slices.Contains(numbers, r.number)
}

// skipFor turns the failure of a statement about one table into a reason to skip that table. It
// returns the errors that concern the whole server.
func skipFor(err error) (verify.Skip, error) {
	_, refused := errors.AsType[refusal](err)
	switch {
	case !refused || refusedWith(err, errShutdown, errConnectionKilled):
		return "", err
	case refusedWith(err, errLockWait, errDeadlock, errInterrupted, errTimeLimit,
		errNoSchema, errNoTable, errNoColumn, errDefinitionChanged):
		return verify.Locked, nil
	}
	return verify.Unreadable, nil
}

func (c *session) setUp(ctx context.Context, needed bool) error {
	var last []row
	for _, statement := range []string{
		settings, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ ONLY",
		"SELECT @@global.max_connections AS value", "SHOW GLOBAL STATUS LIKE 'Threads_connected'",
	} {
		rows, err := c.send(ctx, statement)
		if err != nil {
			return fmt.Errorf("set up a session for a comparison: %w", err)
		}
		last = append(last, rows...)
	}
	if len(last) != 2 {
		return errors.New("the database server doesn't report its number of connections")
	}
	if limit, used := last[0].number("value"), last[1].number("value"); used > limit || !needed && used > limit*9/10 {
		return errCrowded
	}
	return nil
}

// query runs a statement that holds no table's lock for long.
func (c *session) query(ctx context.Context, text string) ([]row, error) {
	return c.run(ctx, text, false)
}

// queryRow is [session.query] for a statement that returns exactly one row.
func (c *session) queryRow(ctx context.Context, text string) (row, error) {
	rows, err := c.query(ctx, text)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// scan runs a statement that reads a table. It is interrupted if another session waits for a lock.
func (c *session) scan(ctx context.Context, text string) ([]row, error) {
	return c.run(ctx, text, true)
}

// run ends a statement in the server when ctx ends. The driver would only close the connection, and
// the statement would keep its locks.
func (c *session) run(ctx context.Context, text string, yields bool) ([]row, error) {
	ctx, cancel := c.pool.bind(ctx)
	defer cancel()
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	running, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	finish := c.pool.guard.watch(ctx, c.ID, yields, abort)
	rows, err := c.send(running, text)
	// A KILL that comes too late would end the next statement, unless this one absorbs it.
	if killed := finish(); killed && !c.broken {
		absorbing, cancel := context.WithTimeout(running, killTime)
		defer cancel()
		_, _ = c.send(absorbing, "DO 0") // after a failure, the session is marked as broken
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return rows, err
}

// send runs a statement. If ctx ends first, the connection is closed.
func (c *session) send(ctx context.Context, text string) ([]row, error) {
	rows, err := readRows(ctx, c.Conn, text)
	if number := c.pool.ErrorNumber(err); number != 0 {
		return nil, refusal{number}
	} else if err != nil {
		c.broken = true
		return nil, fmt.Errorf("the connection to the database server failed: %w", err)
	}
	return rows, nil
}

func readRows(ctx context.Context, conn *sql.Conn, text string) (all []row, err error) {
	rows, err := conn.QueryContext(ctx, text)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	values, into := make([]sql.NullString, len(names)), make([]any, len(names))
	lower := make([]string, len(names))
	for i, name := range names {
		lower[i], into[i] = strings.ToLower(name), &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		r := make(row, len(names))
		for i, name := range lower {
			r[name] = values[i].String
		}
		all = append(all, r)
	}
	return all, rows.Err()
}

// queryTables runs a query that opens the users' tables. MariaDB then doesn't wait for each locked
// one. Its information_schema leaves such a table out, with a warning.
func (c *session) queryTables(ctx context.Context, text string) ([]row, error) {
	if c.pool.MariaDB {
		text = "SET STATEMENT lock_wait_timeout = 0 FOR " + text
	}
	return c.query(ctx, text)
}

// skippedLockedTable reports whether the last statement has left out a table that was locked.
func (c *session) skippedLockedTable(ctx context.Context) (bool, error) {
	warnings, err := c.query(ctx, "SHOW WARNINGS")
	return slices.ContainsFunc(warnings, func(w row) bool {
		return slices.Contains([]int64{errLockWait, errDeadlock, errTableSkipped}, w.number("code"))
	}), err
}
