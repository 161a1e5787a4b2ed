package clientwatch

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
)

// crowd is a server whose brief clients keep changing. Each sample has one whose account was caught,
// and one whose account no search finds.
type crowd struct{ newest netip.Addr }

func (c *crowd) Close() error { return nil }

func (c *crowd) Sample() (s clients.Sample, _ error) {
	c.newest = c.newest.Next()
	for i, addr := range []netip.Addr{c.newest, shop.Addr} {
		remote := netip.AddrPortFrom(addr, uint16(i+1))
		s.Closed = append(s.Closed, clients.Connection{Local: vip, Remote: remote, Segments: 4})
	}
	return s, nil
}

func TestSearchesTakeASmallShareOfABusyServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listing, run = 40 * time.Millisecond, 20 * time.Minute
		c, began := &crowd{netip.MustParseAddr("10.2.0.0")}, time.Now()
		var spent [run/time.Minute + 1]time.Duration
		ctx, cancel := context.WithTimeout(t.Context(), run)
		defer cancel()
		New(Options{
			Entries: []netip.Addr{vip.Addr()}, Log: slog.New(slog.DiscardHandler),
			Own: func() []netip.Addr { return nil }, Save: func([]byte) error { return nil },
			Open: func() (Sockets, error) { return c, nil },
		}).Run(ctx, Keeper{
			Census: func(_ context.Context, withCounters bool) (dbstate.Census, error) {
				if withCounters {
					caught := dbstate.ClientSession{Client: dbstate.Client{Addr: c.newest, User: "job"}, Port: 1}
					return dbstate.Census{Sessions: []dbstate.ClientSession{caught}}, nil
				}
				spent[time.Since(began)/time.Minute] += listing
				time.Sleep(listing)
				return dbstate.Census{}, nil
			},
			Clock:  func() time.Duration { return time.Hour + time.Since(began) },
			Place:  func() Place { return Place{Serves: 1} },
			Listed: func(string) {}, Sampled: func(clients.Activity) {},
		})
		for minute, took := range spent[:len(spent)-1] {
			if took == 0 || took > 10*time.Second || minute > 0 && took > 1100*time.Millisecond {
				t.Errorf("in minute %d the searches took %v", minute, took)
			}
		}
	})
}
