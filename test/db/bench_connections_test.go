package db_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/test/kit/figures"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
)

const (
	idleConnections = 10_000
	idlePort        = "7000"
)

// idleServer makes HAProxy a server that accepts connections and never answers. It would reserve
// two descriptors for each connection, but needs only one.
const idleServer = `global
    maxconn %d
    no strict-limits
frontend idle
    bind :%s
    timeout client 1h
    tcp-request inspect-delay 1h
    tcp-request content reject if WAIT_END
`

// connectionCost measures the idle daemons without connections to the VIP, and then with many. A
// crash at the end shows that the daemons did keep track of them.
func (c *clientBed) connectionCost() {
	b := c.bed
	b.whole()
	primary := b.primaryNode()
	haproxy, err := postgres.HAProxy()
	b.must(err)
	b.must(os.WriteFile(b.file(primary, "idle.cfg"), fmt.Appendf(nil, idleServer, idleConnections+10, idlePort), 0o644))
	b.shell(primary, `"$0" -D -f "$1"`, haproxy, private+"/idle.cfg") // it ends with its machine
	cost := func() lab.Cost {
		ctx, cancel := context.WithTimeout(b.t.Context(), patience)
		defer cancel()
		cost, err := b.Idle(ctx, b.judge, primary)
		b.must(err)
		return cost
	}
	none := cost()
	address, conns := net.JoinHostPort(lab.VIP.String(), idlePort), make([]net.Conn, idleConnections)
	for i := range conns {
		conn, err := b.Dial(b.t.Context(), appHost, address)
		b.must(err)
		defer conn.Close()
		b.must(conn.(*net.TCPConn).SetKeepAlive(false)) // Go's default would end the wait by itself
		conns[i] = conn
	}
	many := cost()
	stopVisits := b.connectRegularly(address)
	visited := cost()
	stopVisits()
	const prefix, judged = "10,000 idle connections: ", "extra share on the primary"
	note := func(row, figure string) { c.results.note(prefix+row, c.column, figure) }
	percent := func(share float64) string { return fmt.Sprintf("%.2f %%", share) }
	extra := many.Active - none.Active
	note("share of a core on the primary, without and with them", percent(none.Active)+"; "+percent(many.Active))
	note(judged, figures.Judged(percent(extra), extra < 1))
	c.results.note(prefix+judged, "goal", "< 1 %")
	note("the same while other clients come and go", percent(visited.Active-none.Active))
	note("extra share on the standby", percent(many.Standby-none.Standby))
	note("extra memory on the primary", fmt.Sprintf("%.1f MB", many.Resident-none.Resident))

	ended := make([]time.Time, len(conns))
	var reading sync.WaitGroup
	for i, conn := range conns {
		reading.Go(func() {
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
				ended[i] = now()
			}
		})
	}
	back := c.crash(primary)
	for _, conn := range conns {
		b.must(conn.SetReadDeadline(back.Add(waitLimit)))
	}
	reading.Wait()
	if ended = slices.DeleteFunc(ended, time.Time.IsZero); len(ended) < len(conns) {
		note("from the VIP's return to the last reset",
			fmt.Sprintf("%d are %s", len(conns)-len(ended), waited(unfinished+waitLimit)))
		return
	}
	if first := slices.MinFunc(ended, time.Time.Compare); first.Before(b.from) {
		b.t.Fatalf("a connection ended %v before the crash", b.from.Sub(first))
	}
	note("from the VIP's return to the last reset", ms(slices.MaxFunc(ended, time.Time.Compare).Sub(back)))
}

// connectRegularly opens and closes two connections a second, so that the daemon can skip no scan.
func (b *bed) connectRegularly(address string) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if conn, err := b.Dial(ctx, appHost, address); err == nil {
				conn.Close()
			} else if ctx.Err() == nil {
				b.t.Error(err)
			}
		}
	})
	stop = func() { cancel(); running.Wait() }
	b.t.Cleanup(stop)
	return stop
}
