package db_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestPlannedMovesRefuseNoLogin logs in at the VIP all the time, as a pool does that grows.
func TestPlannedMovesRefuseNoLogin(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	playOn(t, onAll, onPostgreSQL, withReaders{}, scenario{name: "switchover and stops", o: options{moderate: true}, befall: inTurn(
		whileLoggingIn("a switchover", func(b *bed, _, standby string) { b.switchover(standby) }),
		whileLoggingIn("a switchover, for readers", func(b *bed, primary, standby string) {
			b.switchover(standby)
			b.readersAreOn(primary)
		}, lab.VIP.Next()),
		whileLoggingIn("a stop of the daemon", func(b *bed, primary, _ string) { b.halt(primary) }),
		stopsItsServer,
	)})
}

// stopsItsServer switches over with db leave, and then stops the server. The logins cover only the
// move. This bed has no unit to announce the stop, so the new primary may then wait for its standby.
func stopsItsServer(b *bed, primary, standby string) {
	leave := func(b *bed, _, _ string) { b.mustAsk(primary, "db", "leave", group) }
	whileLoggingIn("db leave", leave)(b, primary, standby)
	b.stopServer(primary)
	_, err := b.RunOn(b.t.Context(), primary, private+"/server", "start")
	b.must(err)
}

// whileLoggingIn checks that no login fails during a move, at the VIP or at another address.
func whileLoggingIn(what string, move befall, other ...netip.Addr) befall {
	at := append(other, lab.VIP)[0]
	return func(b *bed, primary, standby string) {
		b.readersAreOn(standby)
		var logins sync.WaitGroup
		var longest atomic.Int64
		moving, moved := context.WithCancel(b.t.Context())
		defer logins.Wait()
		defer moved()
		logins.Go(func() {
			for ticks := time.Tick(25 * time.Millisecond); moving.Err() == nil; <-ticks {
				logins.Go(func() {
					began := time.Now()
					if err := b.logIn(at); err != nil {
						b.t.Errorf("in %s, a login at %s fails: %v", what, began.Format(time.StampMilli), err)
					}
					longest.Store(max(longest.Load(), int64(time.Since(began))))
				})
			}
		})
		move(b, primary, standby)
		b.takenBy(standby)
		moved()
		logins.Wait()
		b.t.Logf("in %s, the longest login took %v", what, time.Duration(longest.Load()))
	}
}

// logIn also fails if database/sql hides a failure by connecting again.
func (b *bed) logIn(at netip.Addr) error {
	ctx, cancel := context.WithTimeout(b.t.Context(), b.patience())
	defer cancel()
	dials := 0
	db := b.engine.open("app", func(context.Context) (net.Conn, error) {
		dials++
		return b.Dial(ctx, appHost, net.JoinHostPort(at.String(), b.engine.port()))
	})
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	conn.Close()
	if dials > 1 {
		return fmt.Errorf("the driver needed %d connections", dials)
	}
	return nil
}

// withoutClusterPort has etcd and no failsafe, so the members' only link is their copy port.
type withoutClusterPort struct{ ledgerElsewhere }

func (m withoutClusterPort) options(lo *lab.Options, e engine, o options) {
	m.ledgerElsewhere.options(lo, e, o)
	lo.NoFailsafe = true
}

func TestWaitingClientsAreReleasedWithoutAClusterPort(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	need.Available(t, lab.EtcdAvailable())
	by := withoutClusterPort{ledgerElsewhere{etcd: true}}
	playOn(t, onMariaDB, onMariaDB, by, scenario{name: "power cut", befall: func(b *bed, primary, standby string) {
		conn, err := b.Dial(b.t.Context(), appHost, net.JoinHostPort(lab.VIP.String(), b.engine.port()))
		b.must(err)
		defer conn.Close()
		b.must(conn.(*net.TCPConn).SetKeepAlive(false))
		time.Sleep(2 * time.Second)
		b.must(b.PowerOff(primary))
		b.takenBy(standby)
		b.must(conn.SetReadDeadline(time.Now().Add(tier.Limit(2 * time.Second))))
		if _, err := io.ReadAll(conn); !errors.Is(err, syscall.ECONNRESET) {
			b.t.Errorf("the client that waits gets %v", err)
		}
	}})
}
