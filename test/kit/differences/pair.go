// Package differences checks a driver's [verify.Source] on a real pair of MariaDB or MySQL servers: a
// comparison must find what was planted, and nothing that has replicated. It starts no server.
package differences

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/verify"
)

// patience is for what must happen, on a busy machine too.
const patience = 4 * time.Minute

// Server is one of a pair.
type Server struct {
	database.Driver
	Socket string // at which root needs no password
	Peer   dbstate.Peer
}

// Pair is a primary and its standby.
type Pair struct {
	Primary, Replica Server
	MariaDB          bool
}

// lab is a pair during one test.
type lab struct {
	Pair
	t     *testing.T
	admin *client // on the primary
}

func newLab(t *testing.T, p Pair) *lab {
	l := &lab{Pair: p, t: t}
	l.admin = l.connect(p.Primary, "root")
	return l
}

// client is one session.
type client struct {
	*sql.Conn
	t *testing.T
}

func (l *lab) connect(s Server, user string) *client {
	l.t.Helper()
	config := mysql.NewConfig()
	config.User, config.Net, config.Addr, config.Logger = user, "unix", s.Socket, &mysql.NopLogger{}
	connector, err := mysql.NewConnector(config)
	l.must(err)
	db := sql.OpenDB(connector)
	conn, err := db.Conn(l.t.Context())
	l.must(err)
	l.t.Cleanup(func() { conn.Close(); db.Close() })
	c := &client{conn, l.t}
	c.do("SET NAMES utf8mb4")
	return c
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (c *client) do(statements ...string) {
	c.t.Helper()
	for _, statement := range statements {
		if _, err := c.ExecContext(c.t.Context(), statement); err != nil {
			c.t.Fatalf("%.300s: %v", statement, err)
		}
	}
}

// doUnlogged keeps statements from the replica.
func (c *client) doUnlogged(statements ...string) {
	c.t.Helper()
	c.do(slices.Concat([]string{"SET sql_log_bin = 0"}, statements, []string{"SET sql_log_bin = 1"})...)
}

func (c *client) get(query string) string {
	c.t.Helper()
	var value sql.NullString
	if err := c.QueryRowContext(c.t.Context(), query).Scan(&value); err != nil {
		c.t.Fatalf("%s: %v", query, err)
	}
	return value.String
}

// begin sends a statement, and delivers how it ended.
func (c *client) begin(statement string) <-chan error {
	ended := make(chan error, 1)
	go func() {
		_, err := c.ExecContext(c.t.Context(), statement)
		ended <- err
	}()
	return ended
}

// choose returns the statements for the pair's kind of server.
func (l *lab) choose(mariadb, mysql []string) []string {
	if l.MariaDB {
		return mariadb
	}
	return mysql
}

func (l *lab) await(what string, is func() bool) {
	l.t.Helper()
	for deadline := time.Now().Add(patience); !is(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			l.t.Fatalf("not within %v: %s", patience, what)
		}
	}
}

// repeat runs a step with pauses until stop is called, or the test ends.
func (l *lab) repeat(pause time.Duration, step func(ctx context.Context, n int) error) (stop func()) {
	stopped, ctx := make(chan struct{}), l.t.Context()
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ; n++ {
			if err := step(ctx, n); err != nil && ctx.Err() == nil {
				l.t.Error(err)
				return
			}
			select {
			case <-stopped:
				return
			case <-time.After(pause):
			}
		}
	})
	stop = sync.OnceFunc(func() { close(stopped); running.Wait() })
	l.t.Cleanup(stop)
	return stop
}

// compare commits heartbeats meanwhile, as a keeper does.
func (l *lab) compare(tables ...string) verify.Result {
	l.t.Helper()
	last, err := l.Primary.LastHeartbeat(l.t.Context())
	l.must(err)
	defer l.repeat(200*time.Millisecond, func(ctx context.Context, n int) error {
		// The comparison fails if no heartbeat gets through.
		_, _ = l.Primary.CommitHeartbeat(ctx, dbstate.Heartbeat{Data: "test", Number: last.Number + 1 + uint64(n)})
		return nil
	})()
	result, err := verify.Compare(l.t.Context(), l.Primary.Source(), l.Replica.Source(),
		verify.Options{Tables: tables, Workers: 4})
	l.must(err)
	return result
}

// requireDifferences takes lines such as "table shop.orders: rows".
func (l *lab) requireDifferences(result verify.Result, want ...string) {
	l.t.Helper()
	var got []string
	for _, d := range result.Differences {
		got = append(got, fmt.Sprintf("%s: %s", d.Name, d.How))
		if !slices.Contains(want, got[len(got)-1]) {
			l.t.Errorf("false alarm: %+v", d)
		}
	}
	for _, planted := range want {
		if !slices.Contains(got, planted) {
			l.t.Errorf("not found: %s; skipped were %v", planted, result.Skipped)
		}
	}
}

func table(schema, name string) verify.Name {
	return verify.Name{Kind: verify.KindTable, Schema: schema, Name: name}
}

func (l *lab) describe(name verify.Name) verify.Description {
	l.t.Helper()
	described, err := l.Primary.Source().Describe(l.t.Context(), []verify.Name{name})
	l.must(err)
	return described[0]
}

// numbers is a table expression with the column n, from 1 to count.
func numbers(count int) string {
	const digits = "(SELECT 0 AS d UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 " +
		"UNION SELECT 5 UNION SELECT 6 UNION SELECT 7 UNION SELECT 8 UNION SELECT 9)"
	sum, from := "1 + d1.d", digits+" d1"
	for unit := 10; unit < count; unit *= 10 {
		sum, from = fmt.Sprintf("%s + %d * d%[2]d.d", sum, unit), fmt.Sprintf("%s, %s d%d", from, digits, unit)
	}
	return fmt.Sprintf("(SELECT %s AS n FROM %s WHERE %[1]s <= %[3]d) AS numbers", sum, from, count)
}
