package db_test

import (
	"context"
	"database/sql"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// queryTimeOut is that of the hasty clients.
const queryTimeOut = time.Second

// TestClientTimeOuts has clients whose time-outs cut the wait for the partner short. The server
// then reports success, and that must not reach them.
func TestClientTimeOuts(t *testing.T) {
	tier.Long(t)
	kinds := map[string]options{"mariadb": {}, "postgresql": {postgresql: true}}
	if *all {
		kinds["mysql"] = options{mysql: true}
	}
	for name, o := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.alone = "60s"
			b := newBed(t, builtIn{}, o)
			primary := b.primaryNode()
			standby := lab.Other(primary)
			b.hastyClients(o, primary)

			b.must(b.Cut(lab.Between(primary, standby)...))
			b.tells(primary, "stalls all clients on the VIP")
			b.await("the oldest commit has waited a second",
				func() bool { return b.oldestWait(primary) >= time.Second })
			b.must(b.Heal())
			b.flows("with the standby back")
			b.await("no commit waits for long", func() bool { return b.oldestWait(primary) == 0 })
			b.must(b.by.paired(b))

			b.must(b.Cut(b.FromPeers(primary)...))
			b.takenBy(standby)
			b.load.end()
			acks := b.acked()
			if lost := b.rows(standby).lost(acks); len(lost) > 0 {
				t.Errorf("%d of %d acknowledged writes lost", len(lost), len(acks))
			}
		})
	}
}

// hastyWrite commits a row, with a time-out.
type hastyWrite func(ctx context.Context, db *sql.DB, id int64) error

// hastyClients adds clients with time-outs to the load.
func (b *bed) hastyClients(o options, primary string) {
	ctx, cancel := context.WithCancel(context.Background())
	l, stop := b.load, b.load.stop
	l.stop = func() { cancel(); stop() }
	writes := []hastyWrite{retries}
	if o.postgresql {
		writes = append(writes, cancelsQuery)
	} else {
		l.done.Go(func() { b.killWaiters(ctx, primary) })
	}
	n, _ := lab.NodeNamed(primary)
	vip, own := way{"client", lab.VIP.String()}, n.Addr.String()
	ways := []way{vip, vip, vip, vip, {"client", own}, {primary, own}}
	for i := range 2 * len(ways) {
		w := ways[i/2]
		db := b.engine.open("app", func(ctx context.Context) (net.Conn, error) {
			return b.Dial(ctx, w.from, net.JoinHostPort(w.to, b.engine.port()))
		})
		first := l.last.Add(1) << 32
		l.done.Go(func() {
			defer db.Close()
			for id := first; ctx.Err() == nil; id++ {
				limited, cancel := context.WithTimeout(ctx, b.answer)
				sent, err := now(), writes[i%len(writes)](limited, db, id)
				if cancel(); err == nil {
					l.mu.Lock()
					l.acks = append(l.acks, ack{id: id, past: w != vip, sent: sent, got: now()})
					l.mu.Unlock()
				}
				time.Sleep(pause)
			}
		})
	}
}

// killWaiters ends each wait for the partner that lasts longer than the time-out, as pt-kill or a
// proxy does. That acknowledges the commits of other sessions, too.
func (b *bed) killWaiters(ctx context.Context, node string) {
	db := b.local(node)
	defer db.Close()
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		var session string
		if db.QueryRowContext(ctx, "SELECT id FROM information_schema.processlist WHERE state LIKE '%semi-sync ACK%' AND time >= 1").Scan(&session) == nil {
			db.ExecContext(ctx, "KILL QUERY "+session)
		}
	}
}

// cancelsQuery sends a cancel request and waits for the answer, as JDBC does for setQueryTimeout.
func cancelsQuery(ctx context.Context, db *sql.DB, id int64) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	var cancel func(context.Context) error
	if err := conn.Raw(func(c any) error { cancel = c.(*stdlib.Conn).Conn().PgConn().CancelRequest; return nil }); err != nil {
		return err
	}
	cancelled := make(chan error, 1)
	timer := time.AfterFunc(queryTimeOut, func() { cancelled <- cancel(ctx) })
	_, err = conn.ExecContext(ctx, fmt.Sprintf("INSERT INTO orders VALUES (%d)", id))
	if !timer.Stop() {
		<-cancelled
	}
	return err
}

// retries leaves the time-out to its driver, and repeats a write that does nothing if the row is
// there. Such a write waits for no partner.
func retries(ctx context.Context, db *sql.DB, id int64) (err error) {
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, queryTimeOut)
		_, err = db.ExecContext(limited, fmt.Sprintf("INSERT INTO orders SELECT n FROM (SELECT %d AS n) one WHERE NOT EXISTS (SELECT 1 FROM orders WHERE id = %[1]d)", id))
		if cancel(); err == nil {
			return nil
		}
		time.Sleep(pause)
	}
	return ctx.Err()
}

// oldestWait is how long a commit on a node has waited for the partner, or negative without an answer.
func (b *bed) oldestWait(node string) time.Duration {
	if server := b.databaseStatus(node).Server; server != nil {
		return time.Duration(server.OldestWaitMS) * time.Millisecond
	}
	return -1
}
