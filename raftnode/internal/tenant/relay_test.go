package tenant

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// follower is a node with a link to its leader.
type follower struct {
	Backend
	link *wire.Link
}

func (follower) Leader() (string, context.Context) { return "arb2", context.Background() }

func (f follower) Link(string) *wire.Link { return f.link }

// A node sends a command again after "nothing was proposed". So only one that never left may get
// that answer.
func TestARelayedCommandWithoutAnAnswerHasAnUnknownOutcome(t *testing.T) {
	for name, row := range map[string]struct {
		leader  func(net.Conn) // after it has read the request; nil if it can't be dialled
		nothing bool
	}{
		"the leader can't be dialled": {nil, true},
		"the connection breaks":       {func(c net.Conn) { c.Close() }, false},
		"the leader stays silent":     {func(net.Conn) {}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var wg sync.WaitGroup
			defer wg.Wait()
			here, there := net.Pipe()
			defer there.Close()
			wg.Go(func() {
				if wire.Read(there, &wire.Request{}, wire.MaxRequest) == nil {
					row.leader(there)
				}
			})
			link := wire.NewLink(wire.LinkOptions{
				Peer: "arb2", Go: func(f func()) bool { wg.Go(f); return true }, Quiet: func() time.Duration { return time.Second },
				Dial: func(context.Context) (net.Conn, error) {
					if row.leader == nil {
						return nil, errors.New("connection refused")
					}
					return here, nil
				},
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			s := NewServer(ctx, follower{link: link}, Options{Self: "arb1", Start: wg.Go})
			take := &request{node: "db1", command: arbiter.Take{}}
			_, err := s.relay.send(ctx, "arb2", take, 1)
			if w, coded := errors.AsType[*wire.Error](err); err == nil || (coded && w.Code != wire.Unknown) != row.nothing {
				t.Errorf("%s: %#v", name, err)
			}
		})
	}
}

// Arbiters of different releases relay to each other.
func TestTheFormatOfARelayedRequestIsStable(t *testing.T) {
	got, err := json.Marshal(relayedRequest{Tenant: "shop", Node: "db1", Command: []byte("{}")})
	if string(got) != `{"space":"shop","guest":"db1","command":"e30="}` {
		t.Errorf("written as %s, %v", got, err)
	}
}

func TestOtherRequestsTakeNoRelaySlotsFromRenewals(t *testing.T) {
	var r relay
	for _, req := range []*request{{command: arbiter.Take{}}, {command: arbiter.Renew{}}} {
		var release func()
		var err error
		for range maxOverloadRelays {
			if release, err = r.reserveDuringOverload(req); err != nil {
				t.Fatalf("%T within the limit: %v", req.command, err)
			}
		}
		if _, err := r.reserveDuringOverload(req); !wire.TurnedAway(err) {
			t.Errorf("%T beyond the limit: %v", req.command, err)
		}
		release()
		if _, err := r.reserveDuringOverload(req); err != nil {
			t.Errorf("%T after a slot became free: %v", req.command, err)
		}
	}
}
