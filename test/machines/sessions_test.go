package machines_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/jackc/pgx/v5/stdlib"
)

// route is a way from a client's namespace to a database server.
type route struct {
	name, from string
	to         netip.AddrPort
}

func (c cluster) pool(s server, r route) *sql.DB {
	connector, err := s.connect(func(ctx context.Context, _, _ string) (net.Conn, error) { return c.Dial(ctx, r.from, r.to.String()) })
	c.must(err)
	db := sql.OpenDB(connector)
	c.t.Cleanup(func() { db.Close() })
	return db
}

// rows reads the ids that a server shows.
func (c cluster) rows(db *sql.DB) map[int64]bool {
	c.t.Helper()
	rows, err := db.QueryContext(c.ctx(), "SELECT id FROM shop.orders")
	c.must(err)
	defer rows.Close()
	ids := map[int64]bool{}
	for rows.Next() {
		var id int64
		c.must(rows.Scan(&id))
		ids[id] = true
	}
	c.must(rows.Err())
	return ids
}

// session is one client's connection. It never reconnects.
type session struct {
	route
	conn *sql.Conn
	id   int
	// timeOut does what JDBC does at a query time-out: it sends a cancel through a new connection.
	timeOut func(context.Context) error

	last         atomic.Int64 // the newest row that it sent
	acknowledged []int64
}

func (c cluster) attach(kind server, r route) *session {
	db := c.pool(kind, r)
	conn, err := db.Conn(c.ctx())
	c.must(err)
	c.t.Cleanup(func() { conn.Close() })
	s := &session{route: r, conn: conn}
	c.must(conn.QueryRowContext(c.ctx(), kind.session).Scan(&s.id))
	s.timeOut = func(ctx context.Context) error { return s.cancelThrough(ctx, kind, db) }
	c.must(conn.Raw(func(raw any) error {
		if pg, is := raw.(*stdlib.Conn); is {
			s.timeOut = pg.Conn().PgConn().CancelRequest
		}
		return nil
	}))
	c.must(s.insert(c.ctx()))
	return s
}

func (s *session) cancelThrough(ctx context.Context, kind server, db *sql.DB) error {
	_, err := db.ExecContext(ctx, fmt.Sprintf(kind.cancel, s.id))
	return err
}

var lastRow atomic.Int64

func insertion(row int64) string { return fmt.Sprintf("INSERT INTO shop.orders VALUES (%d)", row) }

func (s *session) insert(ctx context.Context) error {
	row := lastRow.Add(1)
	s.last.Store(row)
	_, err := s.conn.ExecContext(ctx, insertion(row))
	if err == nil {
		s.acknowledged = append(s.acknowledged, row)
	}
	return err
}
