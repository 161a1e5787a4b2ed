package mysqlbase

import (
	"cmp"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"net"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/internal/network/rawio"
)

// All sessions send and receive UTF-8.
const charset, collation = "utf8mb4", "utf8mb4_general_ci"

// link is one connection to a server.
type link struct {
	socket net.Conn // to the local server; the driver can't check it, because it is wrapped
	conn   *sql.Conn
	db     *sql.DB // of this connection alone
	id     int64   // of its session
	hard   bool    // it leads to another server, and its login was slow or was refused at first

	lane      *lane // that used it last
	idleSince time.Time
}

// connect logs in. A ctx that ends later leaves the connection alone.
func (h *Host) connect(ctx context.Context, c *mysql.Config) (*link, error) {
	c.Logger, c.InterpolateParams = &mysql.NopLogger{}, true
	// Whatever the server's files say, these sessions neither give up a wait for the replica nor
	// write by halves, and they may be idle for a year.
	c.Params = map[string]string{"lock_wait_timeout": fmt.Sprint(lockWait), "innodb_lock_wait_timeout": fmt.Sprint(lockWait),
		h.kind.TimeLimit: "0", "autocommit": "1", "wait_timeout": "31536000", "sql_mode": "''", "sql_safe_updates": "0", "sql_big_selects": "1"}
	// A server may ignore the character set of a login. In one such as GBK, no quoting would be safe.
	c.Params["character_set_client"], c.Params["character_set_results"] = charset, charset
	c.Params["collation_connection"] = collation
	if c.Net == "tcp" { // the server notices no machine that has lost its power
		c.Params["wait_timeout"] = "600"
	}
	connector, err := mysql.NewConnector(c)
	if err != nil {
		return nil, fmt.Errorf("connection to %s: user, password or socket can't be used", h.kind.Name)
	}
	l := &link{db: sql.OpenDB(connector)}
	if l.conn, err = l.db.Conn(ctx); err == nil {
		err = l.conn.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&l.id)
	}
	if err != nil {
		l.close()
		return nil, because(ctx, err)
	}
	return l, nil
}

// connectHere logs in at the server on this machine, and also returns the socket.
func (h *Host) connectHere(ctx context.Context) (l *link, socket net.Conn, err error) {
	l, socket, err = h.connectBySocket(ctx, mysql.NewConfig())
	if err == nil {
		h.kept.forgetFailure()
	}
	return l, socket, h.login.record(err)
}

func (h *Host) connectBySocket(ctx context.Context, c *mysql.Config) (l *link, socket net.Conn, err error) {
	c.User, c.Passwd, c.Net, c.Addr = h.o.User, h.o.Password, "unix", h.o.Socket
	var wrapped net.Conn
	c.DialFunc = func(ctx context.Context, _, _ string) (_ net.Conn, err error) {
		if socket, err = h.socket().dial(ctx); err != nil {
			err = cmp.Or(h.verify(h.inData()), err)
		} else if err = h.meet(socket); err != nil {
			socket.Close()
		}
		if err == nil {
			h.login.dials.Add(1)
		}
		wrapped = rawio.Wrap(socket)
		return wrapped, err
	}
	if l, err = h.connect(ctx, c); err == nil {
		l.socket = wrapped
	}
	return l, socket, err
}

// logIn makes a connection to be kept.
func (h *Host) logIn(ctx context.Context, widen bool) (l *link, err error) {
	if err := h.squeezeIn(ctx, widen, func() (err error) {
		l, _, err = h.connectHere(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	h.mu.Lock()
	h.own[fmt.Sprint(l.id)] = h.process
	h.mu.Unlock()
	// MariaDB's thread pool then serves it before the clients that queue. Other servers go without.
	_, _ = l.conn.ExecContext(ctx, "/*M! SET SESSION thread_pool_priority = 'high', idle_transaction_timeout = 0, idle_write_transaction_timeout = 0 */")
	// On a MariaDB replica, an administrator's session begins read-only.
	if _, err := l.conn.ExecContext(ctx, "SET SESSION TRANSACTION READ WRITE"); err != nil {
		l.close()
		return nil, because(ctx, err)
	}
	return l, nil
}

// alive reports whether the server hasn't closed the connection. Nothing is sent.
func (l *link) alive() bool {
	return !rawio.Broken(l.socket) && l.conn.Raw(func(c any) error { return c.(driver.SessionResetter).ResetSession(context.Background()) }) == nil
}

func (l *link) close() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.db.Close()
}
