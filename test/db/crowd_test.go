package db_test

import (
	"context"
	"database/sql"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestCrowdedServers plays MariaDB and MySQL with connections that are used up, and with slow logins.
func TestCrowdedServers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, s := range []scenario{
		{name: "56 administrators use up the connections", o: options{answer: patience}, befall: writerGoesAloneWhileFull},
		{name: "57 both servers are full", befall: fullServersMoveAndPair},
		{name: "58 logins are slow", o: options{answer: patience}, befall: slowLoginsMoveNothing},
	} {
		playOn(t, withBinaryLog, 0, builtIn{}, s)
	}
}

// crowd has some clients take every connection that a server gives them, and keep it.
func (b *bed) crowd(node, user string) (leave func()) {
	b.t.Helper()
	n, _ := lab.NodeNamed(node)
	refusable := b.engine
	if b.production != nil {
		refusable = b.production.refusable
	}
	db := refusable.open(user, func(ctx context.Context) (net.Conn, error) {
		return b.Dial(ctx, appHost, net.JoinHostPort(n.Addr.String(), b.engine.port()))
	})
	ctx, cancel := context.WithCancel(b.t.Context())
	var refused atomic.Bool
	var all sync.WaitGroup
	for range 3 {
		all.Go(func() {
			var held []*sql.Conn
			for ctx.Err() == nil {
				if conn, err := db.Conn(ctx); err == nil {
					held = append(held, conn)
				} else {
					refused.CompareAndSwap(false, isCrowded(err))
					time.Sleep(100 * time.Millisecond)
				}
			}
			for _, conn := range held {
				conn.Close()
			}
		})
	}
	leave = func() { cancel(); all.Wait(); db.Close() }
	b.t.Cleanup(leave)
	b.await(node+" is full", refused.Load)
	return leave
}

func (b *bed) mustDo(node string, statements ...string) string {
	b.t.Helper()
	out, err := b.do(node, statements...)
	b.must(err)
	return out
}

func (b *bed) answers(node, query, want string) {
	b.t.Helper()
	b.await(node+" answers "+query+" with "+want, func() bool { got, err := b.do(node, query); return err == nil && got == want })
}

const askLimit = "SELECT @@max_connections"

func writerGoesAloneWhileFull(b *bed, writer, partner string) {
	b.mustDo(writer, "CREATE USER greedy", "GRANT ALL ON *.* TO greedy")
	epoch, limit := b.epoch(writer), b.mustDo(writer, askLimit)
	leave := b.crowd(writer, "greedy")
	b.tells(writer, "has reached max_connections")
	b.mustAsk(writer, "reload")
	b.must(b.PowerOff(partner))
	b.unpaired(writer, "without its partner")
	b.stays(writer, "alone and full")
	b.must(b.PowerOn(partner))
	b.must(b.by.paired(b))
	b.sameEpoch(writer, epoch)
	leave()
	b.answers(writer, askLimit, limit)
	b.mustDo(writer, "DROP USER greedy")
}

func fullServersMoveAndPair(b *bed, writer, partner string) {
	const isClosed = "SELECT @@read_only + 0"
	limit := b.mustDo(partner, askLimit)
	leave := b.crowd(partner, "app")
	b.must(b.PowerOff(writer))
	b.answers(partner, isClosed, "0")
	b.must(b.PowerOn(writer))
	b.must(b.up(writer))
	leaveOther := b.crowd(writer, "app")
	b.must(b.by.paired(b))
	b.switchover(writer)
	b.must(b.by.paired(b))
	leave()
	leaveOther()
	b.takenBy(writer)
	b.answers(partner, askLimit, limit)
	b.answers(writer, askLimit, limit)
}

// beginLogin returns a connection on which the server has sent its greeting. A full server sends an
// error instead, and closes the connection.
func (b *bed) beginLogin(node string) (conn net.Conn) {
	b.t.Helper()
	const headerSize, protocolVersion = 4, 10
	b.await(node+" greets a client", func() bool {
		var err error
		conn, err = b.dialer(node)(b.t.Context())
		b.must(err)
		b.must(conn.SetReadDeadline(time.Now().Add(patience)))
		var first [headerSize + 1]byte
		if _, err = io.ReadFull(conn, first[:]); err == nil && first[headerSize] == protocolVersion {
			return true
		}
		b.t.Logf("no greeting from %s: % x, %v", node, first, err)
		conn.Close()
		return false
	})
	return conn
}

// slowLoginsMoveNothing delays every session but an administrator's, so the members', too.
func slowLoginsMoveNothing(b *bed, writer, partner string) {
	epoch := b.epoch(writer)
	for _, node := range b.servers {
		b.mustDo(node, "SET GLOBAL init_connect = 'DO SLEEP(3)'")
	}
	// The servers show nothing of init_connect, so a client that lingers in its login brings the warning.
	lingers := b.beginLogin(writer)
	b.tells(writer, "logins take")
	lingers.Close()
	time.Sleep(12 * time.Second) // longer than down_after
	b.sameEpoch(writer, epoch)
	b.switchover(partner)
	b.takenBy(partner)
	b.must(b.by.paired(b))
	for _, node := range b.servers {
		b.mustDo(node, "SET GLOBAL init_connect = ''")
	}
}
