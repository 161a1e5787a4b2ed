package admission

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

const ms, never = time.Millisecond, time.Hour

// client is a connection, and what the server says of it. Its times count from the suspension.
type client struct {
	Port
	began            time.Time
	sent             time.Duration // its last request
	loggedIn, served time.Duration
	streams          bool
	err              error
}

func (c *client) Suspend(bool) error { return nil }

func (c *client) Newcomers() []Newcomer {
	now := time.Since(c.began)
	n := Newcomer{Remote: netip.MustParseAddrPort("192.0.2.7:7"), Silent: now - c.sent, Idle: now - c.sent}
	for _, reply := range []time.Duration{c.loggedIn, c.served} {
		if reply <= now {
			n.Idle = min(n.Idle, now-reply)
		}
	}
	if c.streams {
		n.Idle = 0
	}
	return []Newcomer{n}
}

func (c *client) Sessions(context.Context) ([]dbstate.Session, error) {
	if now := time.Since(c.began); now >= c.loggedIn {
		return []dbstate.Session{{Port: 7, Running: now < c.served}}, c.err
	}
	return nil, c.err
}

func (c *client) Places(context.Context) (int, error) { return 0, c.err }

func TestASuspensionWaitsForLoginsThatHaveBegun(t *testing.T) {
	for name, row := range map[string]struct {
		client client
		want   time.Duration
	}{
		"a pool's idle session":       {client{sent: -500 * ms, loggedIn: -500 * ms, served: -500 * ms}, 0},
		"a client before its request": {client{}, thinkTime},
		"a slow login":                {client{loggedIn: 1500 * ms}, 1500*ms + thinkTime},
		"a first request":             {client{served: 600 * ms}, 600*ms + thinkTime},
		"a long query":                {client{served: never}, replyTime},
		"a port check that stays":     {client{sent: -500 * ms, loggedIn: never, served: never}, loginTime - 500*ms},
		"a dump":                      {client{sent: -time.Minute, served: never, streams: true}, 0},
		"a server that can't answer":  {client{loggedIn: never, served: never, err: errors.New("down")}, thinkTime},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &row.client
				c.began = time.Now()
				New(c, c, slog.New(slog.DiscardHandler)).Suspend(t.Context())
				if took := time.Since(c.began); took != row.want {
					t.Errorf("it waits for %v, want %v", took, row.want)
				}
			})
		})
	}
}

// newPrimary asks for its places as the queue does.
type newPrimary struct{ client }

func (*newPrimary) Prepare(ctx context.Context, places func(context.Context) (int, error)) {
	_, _ = places(ctx)
}

func TestANewPrimaryHasNoPlacesWhileItsCommitsWait(t *testing.T) {
	for standbyAfter, want := range map[time.Duration]time.Duration{0: 0, 700 * ms: 700 * ms, never: standbyTime} {
		synctest.Test(t, func(t *testing.T) {
			p, began := &newPrimary{}, time.Now()
			lacksStandby := func() bool { return time.Since(began) < standbyAfter }
			New(p, p, slog.New(slog.DiscardHandler)).Prepare(t.Context(), lacksStandby)
			if took := time.Since(began); took != want {
				t.Errorf("with a standby after %v, the clients wait for %v, want %v", standbyAfter, took, want)
			}
		})
	}
}
