package dbprobe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/text/mask"
	"github.com/solevip/solevip/internal/text/printable"
)

// ErrLoginRejected is a server's answer to a wrong or missing password.
var ErrLoginRejected = errors.New("login rejected")

var (
	errReadOnly     = errors.New("the server is read-only")
	errNoTable      = errors.New("the probe's table is gone")
	errRefused      = errors.New("refused") // so the statement had no effect
	errTwoPrimaries = errors.New("both take writes")
)

// session is a connection to a server.
type session interface {
	// query runs a statement, and returns the first column of its rows.
	query(ctx context.Context, statement string) ([]string, error)
	// pooled reports whether a pooler lends the connection's server process.
	pooled(ctx context.Context) bool
	close()
}

// server is one host of the URL.
type server struct {
	address  string
	password string
	open     func(ctx context.Context, password string) (session, error)
}

// dialect has the statements that differ between the databases.
type dialect struct {
	readOnly     string // returns 0 or off if the server takes writes
	schema       string // returns the schema of new tables
	identity     string // differs between servers
	publications string // returns those that include the table %s, if the database has any
	grant        string // lets an account have a table in the schema %s
	sleep        string // takes sleepTime
	tableOptions string
}

// Target is the servers that a URL names.
type Target struct {
	servers []server
	dialect
}

// NewTarget parses a URL, and reads passwords from the places where the database's own client does.
func NewTarget(url string) (*Target, error) {
	l, err := parseURL(url)
	switch {
	case err != nil:
		return nil, err
	case l.postgreSQL:
		return postgreSQLTarget(l)
	}
	return mySQLTarget(l)
}

// SetPassword replaces the password for all servers.
func (t *Target) SetPassword(password string) {
	for i := range t.servers {
		t.servers[i].password = password
	}
}

// HasPassword reports whether a password is known for every server.
func (t *Target) HasPassword() bool {
	for _, s := range t.servers {
		if s.password == "" {
			return false
		}
	}
	return true
}

// describe returns an error as one line without passwords, which a proxy might repeat.
func (t *Target) describe(err error) string {
	var passwords []string
	for _, s := range t.servers {
		passwords = append(passwords, s.password)
	}
	return printable.Line(strings.Join(strings.Fields(mask.Secrets(err.Error(), passwords)), " "))
}

// conn is a session whose statements have a time limit.
type conn struct {
	session
	address string
	timeout time.Duration
}

func (c *conn) run(ctx context.Context, statement string) (rows []string, err error) {
	err = c.limited(ctx, func(ctx context.Context) error {
		rows, err = c.query(ctx, statement)
		return err
	})
	return rows, err
}

func (c *conn) limited(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := do(ctx)
	if err == nil {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no answer within %v", c.timeout)
	}
	return fmt.Errorf("%s: %w", c.address, err)
}

// checkWritable must precede each write, because MariaDB and MySQL let an administrator write to a
// read-only replica. That would break its replication.
func (t *Target) checkWritable(ctx context.Context, c *conn) error {
	rows, err := c.run(ctx, t.readOnly)
	if answer := strings.ToLower(strings.Join(rows, "")); err == nil && answer != "0" && answer != "off" {
		return fmt.Errorf("%s: %w", c.address, errReadOnly)
	}
	return err
}

// connect logs in to a server, if it takes writes.
func (t *Target) connect(ctx context.Context, s server, timeout time.Duration) (*conn, error) {
	c := &conn{address: s.address, timeout: timeout}
	err := c.limited(ctx, func(ctx context.Context) (err error) {
		c.session, err = s.open(ctx, s.password)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := t.checkWritable(ctx, c); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

// connectToOnly tries each server once, and fails if different servers take writes. One of those is
// a replica that a write would damage, or a former primary whose rows prove nothing.
func (t *Target) connectToOnly(ctx context.Context, timeout time.Duration) (only *conn, err error) {
	n := len(t.servers)
	conns, identities, errs := make([]*conn, n), make([][]string, n), make([]error, n)
	var attempts sync.WaitGroup
	for i, s := range t.servers {
		attempts.Go(func() {
			if conns[i], errs[i] = t.connect(ctx, s, timeout); errs[i] == nil && n > 1 {
				identities[i], errs[i] = conns[i].run(ctx, t.identity)
			}
		})
	}
	attempts.Wait()
	first := slices.Index(errs, nil)
	for i := range n {
		switch {
		case first < 0 && err != nil:
			err = fmt.Errorf("%w; %w", err, errs[i])
		case first < 0:
			err = errs[i]
		case errs[i] == nil && !slices.Equal(identities[i], identities[first]):
			err = fmt.Errorf("%s and %s %w", conns[first].address, conns[i].address, errTwoPrimaries)
		}
	}
	for i, c := range conns {
		if i == first && err == nil {
			only = c
		} else if c != nil {
			c.close()
		}
	}
	return only, err
}

// reconnect waits until a server takes writes, and returns nil if ctx ends first. It tries all
// servers at once, so that a dead machine doesn't lengthen the measured pause.
func (t *Target) reconnect(ctx context.Context, timeout time.Duration, failed func(error)) (winner *conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var attempts sync.WaitGroup
	began := time.Now()
	for _, s := range t.servers {
		attempts.Go(func() {
			for ctx.Err() == nil {
				c, err := t.connect(ctx, s, timeout)
				if err == nil {
					first.Do(func() { winner = c; cancel() })
					if winner != c {
						c.close()
					}
				} else if ctx.Err() == nil {
					failed(err)
					sleep.For(ctx, retryDelay(time.Since(began)))
				}
			}
		})
	}
	attempts.Wait()
	return winner
}

// retryDelay spares the servers in a long outage, and adds at most 1 % to its measured length.
func retryDelay(waited time.Duration) time.Duration {
	return min(max(waited/100, 50*time.Millisecond), time.Second)
}
