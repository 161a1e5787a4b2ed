// Package kept has connections to PostgreSQL that outlast what ends others: a query that was given
// up, a login that takes longer than its caller waits, and a server whose connections are used up.
// It knows no statement of solevip's.
package kept

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/postgresql/internal/peertls"
)

// Conn is one connection, for one goroutine at a time.
type Conn struct {
	*pgconn.PgConn
	// Interrupt cancels the query under way, without a login. Where it is nil, a query that is given
	// up ends the connection.
	Interrupt func()
	// Password is the one that its login offered.
	Password string
	// Way is how another member's server was reached.
	Way peertls.Way

	spare  bool // it counts against max_wal_senders, not against max_connections
	born   time.Time
	lane   *Lane         // that has lent it, or nil
	rested chan struct{} // closed when a query that was given up has ended; nil without one
}

// Full reports whether a login was refused because the server's connections are used up.
func Full(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == "53300"
}

// Rejection returns the server's error if a login failed because of its role, its password, a rule
// of pg_hba.conf, its right to the database, or something that the server [Lacks]. Otherwise it is nil.
func Rejection(err error) *pgconn.PgError {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		if slices.Contains([]string{"28000", "28P01", "42501", "55000"}, e.Code) || Lacks(err) != 0 {
			return e
		}
	}
	return nil
}

// Conclusive reports whether a login failed in the network or by the server's error, and not because
// the client refused the server.
func Conclusive(err error) bool {
	_, answered := errors.AsType[*pgconn.PgError](err)
	_, unreached := errors.AsType[net.Error](err)
	return answered || unreached || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Fault returns the server's message if a login failed for a reason other than a limit (class 53), or a
// start, stop or timeout (class 57). Otherwise it returns "".
func Fault(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && !strings.HasPrefix(e.Code, "53") && !strings.HasPrefix(e.Code, "57") {
		return e.Message
	}
	return ""
}

// Part is something that every new session of a server needs.
type Part int

// The parts.
const (
	SharedMemory Part = iota + 1 // a dynamic segment
	SharedFile                   // in the directory global
	Library                      // that is preloaded
)

// Lacks returns the part that a login found missing, forbidden or corrupt, or 0. A shortage of memory,
// descriptors or disk space has a code of class 53. The source file and a path are never translated.
func Lacks(err error) Part {
	switch e, ok := errors.AsType[*pgconn.PgError](err); {
	case !ok || !slices.Contains([]string{"58P01", "42501", "XX001"}, e.Code):
	case e.File == "dsm_impl.c":
		return SharedMemory
	case e.File == "dfmgr.c":
		return Library
	case (e.File == "relmapper.c" || e.File == "md.c") && strings.Contains(e.Message, "global/"):
		return SharedFile
	}
	return 0
}

// Connect logs in. Where the ordinary connections are used up, it takes one of replication.
func Connect(ctx context.Context, config *pgconn.Config) (*Conn, error) {
	c, err := Ordinary(ctx, config)
	if Full(err) {
		return Spare(ctx, config)
	}
	return c, err
}

// Spare logs in as a client of logical replication, which may send SQL like any other, but only as
// simple queries. The rules of pg_hba.conf for its database apply.
func Spare(ctx context.Context, config *pgconn.Config) (*Conn, error) {
	config = config.Copy()
	config.RuntimeParams["replication"] = "database"
	c, err := Ordinary(ctx, config)
	if e, refused := errors.AsType[*pgconn.PgError](err); refused { // the driver's text lists its attempts with TLS, too
		return nil, fmt.Errorf("the server has no free connection, and refuses a replication connection too: %w", e)
	} else if err != nil {
		return nil, err
	}
	c.spare = true
	return c, nil
}

// NoTimeouts is a statement, because older servers refuse a login that names these settings.
const NoTimeouts = "SELECT set_config(name, '0', false) FROM pg_settings WHERE name IN ('idle_session_timeout', 'transaction_timeout')"

// loginError puts the driver's error on one line. The driver prints a line for each attempt, with
// and without TLS, and they are often the same.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

func (e loginError) Error() string {
	head, attempts, several := strings.Cut(e.error.Error(), "\n\t")
	if !several {
		return head
	}
	return head + " " + strings.Join(slices.Compact(strings.Split(attempts, "\n\t")), "; ")
}

// Ordinary logs in as any client does.
func Ordinary(ctx context.Context, config *pgconn.Config) (*Conn, error) {
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, loginError{err}
	}
	c := &Conn{PgConn: conn, Password: config.Password, born: time.Now()}
	if _, err := c.Run(ctx, NoTimeouts); err != nil {
		c.Drop()
		return nil, err
	}
	return c, nil
}

// interruptEvery repeats an interrupt: the server ignores one that arrives before its query.
const interruptEvery = 100 * time.Millisecond

// Run sends a simple query. When ctx ends the query is cancelled, and the connection stays.
func (c *Conn) Run(ctx context.Context, query string) ([]*pgconn.Result, error) {
	if c.Interrupt == nil {
		return c.Exec(ctx, query).ReadAll()
	}
	if c.rested != nil {
		select {
		case <-c.rested:
			c.rested = nil
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var results []*pgconn.Result
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		results, err = c.Exec(context.Background(), query).ReadAll()
	}()
	select {
	case <-done:
		return results, err
	case <-ctx.Done():
		c.giveUp(done)
		return nil, context.Cause(ctx)
	}
}

func (c *Conn) giveUp(done <-chan struct{}) {
	c.Interrupt()
	rested := make(chan struct{})
	c.rested = rested
	go func() {
		defer close(rested)
		for {
			select {
			case <-done:
				return
			case <-time.After(interruptEvery):
				c.Interrupt()
			}
		}
	}()
}

// Release gives the connection back to its lane. One without a lane is closed.
func (c *Conn) Release() {
	if l := c.lane; l != nil {
		c.lane = nil
		l.takeBack(c)
		return
	}
	c.Drop()
}

// Drop closes the connection, whatever it does.
func (c *Conn) Drop() {
	if c.rested != nil {
		c.Conn().Close()
		<-c.rested
		c.rested = nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	c.Close(ctx)
	if c.lane != nil {
		c.Release()
	}
}
