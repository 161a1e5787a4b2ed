package db_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
)

const (
	// connectionLimit is the setting of all three kinds of server in production.
	connectionLimit = "\nmax_connections = 50"
	// A greedy client gives up one connection at each turn, and takes all that are free a moment later.
	// Only in that moment can another client get in.
	greedyTurn, greedyMoment = 250 * time.Millisecond, 50 * time.Millisecond
	// pgBouncerPort is on the clients' machine.
	pgBouncerPort = "6432"
)

// isCrowded reports whether a server refused a login because its connections are used up.
func isCrowded(err error) bool {
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		return answer.Code == "53300"
	}
	answer, ok := errors.AsType[*mysql.MySQLError](err)
	return ok && answer.Number == 1040
}

// insistent logs in again while the connections are used up.
type insistent struct{ driver.Connector }

func (c insistent) Connect(ctx context.Context) (driver.Conn, error) {
	for {
		conn, err := c.Connector.Connect(ctx)
		if !isCrowded(err) || ctx.Err() != nil {
			return conn, err
		}
		time.Sleep(greedyMoment / 2)
	}
}

// openDB makes a client insistent on a server that is crowded on purpose.
func openDB(c driver.Connector, crowded bool) *sql.DB {
	if crowded {
		c = insistent{c}
	}
	return sql.OpenDB(c)
}

// useUpConnections starts a client that holds every connection which a member's server gives it.
func (b *bed) useUpConnections(node string) {
	p := b.production
	n, _ := lab.NodeNamed(node)
	db := p.refusable.open("app", func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, appHost, net.JoinHostPort(n.Addr.String(), b.engine.port()))
	})
	db.SetMaxIdleConns(0)
	var held []*sql.Conn
	release := func(n int) { // the newest: a move has ended older ones, and those free nothing
		for _, conn := range held[len(held)-n:] {
			conn.Close()
		}
		held = held[:len(held)-n]
		p.greedyHold.Add(-int64(n))
	}
	b.t.Cleanup(func() { p.stop(); p.done.Wait(); release(len(held)); db.Close() })
	p.repeat("the greedy client of "+node, greedyTurn-greedyMoment, func(ctx context.Context) error {
		if p.greedyPause.Load() {
			release(len(held))
			return nil
		}
		release(min(1, len(held)))
		time.Sleep(greedyMoment)
		for {
			login, cancel := context.WithTimeout(ctx, b.answer)
			conn, err := db.Conn(login)
			cancel()
			if isCrowded(err) {
				p.count(map[bool]achievement{true: primaryRefused, false: standbyRefused}[b.lastPrimary() == node])
				return nil
			}
			if b.engine.refuses(err) || !b.Powered(node) {
				release(len(held)) // they ended with the server
			}
			if err != nil {
				return err
			}
			held = append(held, conn)
			p.greedyHold.Add(1)
		}
	})
}

// freeConnections has the greedy clients hold no connection until resume.
func (b *bed) freeConnections() (resume func()) {
	p := b.production
	if p == nil {
		return func() {}
	}
	p.greedyPause.Store(true)
	b.await("the greedy clients have left", func() bool { return p.greedyHold.Load() == 0 })
	return func() { p.greedyPause.Store(false) }
}

// lastPrimary is the server that acknowledged the newest write.
func (l *load) lastPrimary() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acks[len(l.acks)-1].server
}

// pgBouncerSettings give ten clients two connections, for one transaction at a time.
const pgBouncerSettings = `[databases]
postgres = host=%s user=app connect_query='SET search_path = shop'
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 2
ignore_startup_parameters = search_path
server_connect_timeout = 1
server_login_retry = 0.1
tcp_user_timeout = 5000
log_connections = 0
log_disconnections = 0
`

// hasPgBouncer reports whether every other client goes through it.
func (b *bed) hasPgBouncer() bool {
	_, is := b.engine.(postgreSQL)
	return is && b.production != nil
}

func (b *bed) startPgBouncer() {
	b.t.Helper()
	program, err := postgres.PgBouncer()
	b.must(err)
	b.must(os.WriteFile(b.file(appHost, "pgbouncer.ini"), fmt.Appendf(nil, pgBouncerSettings, lab.VIP, pgBouncerPort), 0o644))
	b.production.repeat("PgBouncer", retryPause, func(ctx context.Context) error {
		return b.runTool(ctx, appHost, program, "--user", postgres.Owner(), private+"/pgbouncer.ini")
	})
}

// poolIsAtItsLimit waits until writes pass PgBouncer, and until clients queue there.
func (b *bed) poolIsAtItsLimit() {
	b.t.Helper()
	if !b.hasPgBouncer() {
		return
	}
	b.load.eased.Store(false)
	before := b.load.pooled.Load()
	b.await("writes are acknowledged through PgBouncer", func() bool { return b.load.pooled.Load() > before })
	waited := b.waitedInPgBouncer()
	b.await("clients wait in PgBouncer", func() bool { return b.waitedInPgBouncer() != waited })
}

// waitedInPgBouncer is the sum of the times that clients have waited for a connection.
func (b *bed) waitedInPgBouncer() string {
	b.t.Helper()
	out, err := b.RunOn(b.t.Context(), appHost, postgreSQL{}.programs()+"/psql", "-XAtx", "-h127.0.0.1", "-p"+pgBouncerPort, "-Uapp", "-cSHOW STATS", "pgbouncer")
	b.must(err)
	_, stats, _ := strings.Cut(out, "database|postgres\n")
	_, rest, _ := strings.Cut(stats, "total_wait_time|")
	total, _, _ := strings.Cut(rest, "\n")
	return total
}
