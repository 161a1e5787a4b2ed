package db_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestLoginsWaitForASlowMove has 20 logins a second at a server with 30 places. Each client gives up after
// 10 s, as many drivers do.
func TestLoginsWaitForASlowMove(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{moderate: true, fewPlaces: true}
	playOn(t, onAll, onMySQL, builtIn{}, scenario{name: "logins in slow moves", o: o, befall: inTurn(
		amidLogins("a switchover amid transactions of 3 s", movesAmidTransactions),
		amidLogins("a stop beside an endless transaction", stopsBesideEndlessTransaction),
	)})
	playOn(t, onAll, 0, builtIn{}, scenario{name: "logins in a handshake", o: o, befall: inTurn(
		slowLoginEnds, longQueryHoldsNothingUp,
	)})
	playOn(t, withBinaryLog, 0, builtIn{}, scenario{name: "logins after 0.5.0", o: o, befall: oldGateIsRemoved})
}

func amidLogins(what string, move befall) befall {
	return func(b *bed, primary, standby string) {
		var logins sync.WaitGroup
		moving, moved := context.WithCancel(b.t.Context())
		defer logins.Wait()
		defer moved()
		logins.Go(func() {
			for ticks := time.Tick(50 * time.Millisecond); moving.Err() == nil; <-ticks {
				logins.Go(func() {
					began := time.Now()
					if err := b.request(func(c net.Conn) net.Conn { return c }); err != nil {
						b.t.Errorf("in %s, a login of %s fails after %v: %v",
							what, began.Format(time.StampMilli), time.Since(began), err)
					}
				})
			}
		})
		move(b, primary, standby)
		b.takenBy(standby)
	}
}

// request logs in at the VIP once, and keeps its place for 200 ms.
func (b *bed) request(wrap func(net.Conn) net.Conn) error {
	ctx, cancel := context.WithTimeout(b.t.Context(), tier.Limit(10*time.Second))
	defer cancel()
	dials := 0
	db := b.engine.open("app", func(context.Context) (net.Conn, error) {
		dials++
		conn, err := b.Dial(ctx, appHost, net.JoinHostPort(lab.VIP.String(), b.engine.port()))
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	})
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	if time.Sleep(200 * time.Millisecond); dials > 1 {
		return fmt.Errorf("the driver needed %d connections", dials)
	}
	return nil
}

// movesAmidTransactions keeps some transaction open at every moment, so the drain takes seconds.
func movesAmidTransactions(b *bed, _, standby string) {
	var moved atomic.Bool
	var clients sync.WaitGroup
	for i := range 3 {
		clients.Go(func() {
			for time.Sleep(time.Duration(i) * time.Second); !moved.Load(); time.Sleep(pause) {
				if commit, err := b.transaction(); err == nil {
					time.Sleep(3 * time.Second)
					if _, err := commit(); err != nil {
						b.t.Errorf("a transaction that had written was cut off: %v", err)
					}
				}
			}
		})
	}
	defer clients.Wait()
	defer moved.Store(true)
	time.Sleep(2 * time.Second)
	b.switchover(standby)
}

func stopsBesideEndlessTransaction(b *bed, primary, _ string) {
	commit, err := b.transaction()
	b.must(err)
	b.halt(primary)
	if _, err := commit(); err == nil {
		b.t.Error("the transaction has outlived its primary")
	}
}

// slowWriter calls a function before its first write.
type slowWriter struct {
	net.Conn
	wait func()
}

func (w slowWriter) Write(p []byte) (int, error) {
	w.wait()
	return w.Conn.Write(p)
}

// slowLoginEnds has clients pause for a second in their handshake, so some are in it when the move begins.
func slowLoginEnds(b *bed, _, standby string) {
	var logins sync.WaitGroup
	moving, moved := context.WithCancel(b.t.Context())
	defer logins.Wait()
	defer moved()
	slow := func(c net.Conn) net.Conn { return slowWriter{c, sync.OnceFunc(func() { time.Sleep(time.Second) })} }
	logins.Go(func() {
		for ticks := time.Tick(400 * time.Millisecond); moving.Err() == nil; <-ticks {
			logins.Go(func() {
				if err := b.request(slow); err != nil {
					b.t.Errorf("a slow login fails: %v", err)
				}
			})
		}
	})
	time.Sleep(time.Second)
	b.switchover(standby)
	b.takenBy(standby)
}

// longQueryHoldsNothingUp runs the query of the applications' waiting connections on two primaries in turn.
func longQueryHoldsNothingUp(b *bed, primary, standby string) {
	query := b.prepareLongQuery(primary)
	for _, to := range []string{standby, primary} {
		conn, end := b.sit(b.application())
		ended := make(chan error, 1)
		go func() {
			_, err := conn.ExecContext(b.t.Context(), query)
			ended <- err
		}()
		select {
		case err := <-ended:
			b.t.Fatalf("the query doesn't wait: %v", err)
		case <-time.After(2 * time.Second):
		}
		b.switchover(to)
		if err := <-ended; err == nil {
			b.t.Error("the query has outlived its primary")
		}
		end()
		b.takenBy(to)
		b.whole()
	}
}

func oldGateIsRemoved(b *bed, primary, standby string) {
	const gate = "DO IF(LEFT(USER(), 8) = 'solevip_', 0, GET_LOCK('solevip.closing', 3600) + " +
		"RELEASE_LOCK('solevip.closing'))"
	for _, node := range []string{primary, standby} {
		b.mustDo(node, `SET GLOBAL init_connect = "`+gate+`; DO 1"`)
		b.await("only the operator's statement is left on "+node, func() bool {
			left, err := b.do(node, "SELECT SUBSTRING_INDEX(@@global.init_connect, '/* solevip */; ', -1)")
			return err == nil && left == "DO 1"
		})
	}
}
