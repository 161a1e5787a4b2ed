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
		{name: "56 administrators use up the connections", o: options{answer: patience}, befall: primaryGoesAloneWhileFull},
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

func primaryGoesAloneWhileFull(b *bed, primary, standby string) {
	b.mustDo(primary, "CREATE USER greedy", "GRANT ALL ON *.* TO greedy")
	epoch, limit := b.epoch(primary), b.mustDo(primary, askLimit)
	leave := b.crowd(primary, "greedy")
	b.tells(primary, "has reached max_connections")
	b.mustAsk(primary, "reload")
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "without its standby")
	b.stays(primary, "alone and full")
	b.must(b.PowerOn(standby))
	b.must(b.by.paired(b))
	b.sameEpoch(primary, epoch)
	leave()
	b.answers(primary, askLimit, limit)
	b.mustDo(primary, "DROP USER greedy")
}

func fullServersMoveAndPair(b *bed, primary, standby string) {
	const isClosed = "SELECT @@read_only + 0"
	limit := b.mustDo(standby, askLimit)
	leave := b.crowd(standby, "app")
	b.must(b.PowerOff(primary))
	b.answers(standby, isClosed, "0")
	b.must(b.PowerOn(primary))
	b.must(b.up(primary))
	leaveOther := b.crowd(primary, "app")
	b.must(b.by.paired(b))
	b.switchover(primary)
	b.must(b.by.paired(b))
	leave()
	leaveOther()
	b.takenBy(primary)
	b.answers(standby, askLimit, limit)
	b.answers(primary, askLimit, limit)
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

// slowLoginsMoveNothing delays every login except an administrator's, including those of the
// members.
func slowLoginsMoveNothing(b *bed, primary, standby string) {
	epoch := b.epoch(primary)
	for _, node := range b.servers {
		b.mustDo(node, "SET GLOBAL init_connect = 'DO SLEEP(3)'")
	}
	// The servers show nothing of init_connect, so a client that lingers in its login brings the warning.
	lingers := b.beginLogin(primary)
	b.tells(primary, "logins take")
	lingers.Close()
	time.Sleep(12 * time.Second) // longer than down_after
	b.sameEpoch(primary, epoch)
	b.switchover(standby)
	b.takenBy(standby)
	b.must(b.by.paired(b))
	for _, node := range b.servers {
		b.mustDo(node, "SET GLOBAL init_connect = ''")
	}
}
