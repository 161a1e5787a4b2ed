package clientwatch

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/clients"
	"github.com/solevip/solevip/database/dbstate"
)

var (
	vip  = netip.MustParseAddrPort("10.0.0.100:5432")
	shop = dbstate.Client{Addr: netip.MustParseAddr("10.1.0.7"), Local: vip, User: "app", Database: "shop"}
)

// member is a watcher whose server may have the session of shop.
type member struct {
	*Watcher
	place     atomic.Pointer[Place]
	hasClient atomic.Bool
	stop      func()
}

func (m *member) Close() error { return nil }

func (m *member) Sample() (s clients.Sample, _ error) {
	if m.hasClient.Load() {
		s.Open = []clients.Connection{{Local: vip, Remote: netip.AddrPortFrom(shop.Addr, 1), Segments: 3}}
	}
	return s, nil
}

type fetcher = func(context.Context, string, clients.Request) (clients.List, error)

func start(t *testing.T, file *[]byte, at Place, fetch fetcher) *member {
	m, began := &member{}, time.Now()
	m.place.Store(&at)
	m.Watcher = New(Options{
		Entries: []netip.Addr{vip.Addr()}, Fetch: fetch, Log: slog.New(slog.DiscardHandler),
		Saved: *file, Save: func(text []byte) error { *file = text; return nil },
		Own:  func() []netip.Addr { return nil },
		Open: func() (Sockets, error) { return m, nil },
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		m.Run(ctx, Keeper{
			Census: func(context.Context, bool) (dbstate.Census, error) {
				return dbstate.Census{Sessions: []dbstate.ClientSession{{Client: shop, Port: 1}}}, nil
			},
			Clock: func() time.Duration { return time.Hour + time.Since(began) },
			Place: func() Place { return *m.place.Load() }, Listed: func(string) {}, Sampled: func(clients.Activity) {},
		})
	})
	m.stop = func() { cancel(); running.Wait() }
	t.Cleanup(m.stop)
	return m
}

func (m *member) lists(t *testing.T, when string, want ...dbstate.Client) {
	t.Helper()
	if got := m.List().Clients; !slices.Equal(got, want) {
		t.Fatalf("%s the list is %+v, want %+v", when, got, want)
	}
}

func TestTheListReachesAReplicaAndOutlastsThePrimary(t *testing.T) {
	file := new([]byte)
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		primary := start(t, new([]byte), Place{Serves: 1}, nil)
		fetch := func(ctx context.Context, _ string, r clients.Request) (clients.List, error) {
			requests.Add(1)
			return primary.Answer(ctx, r)
		}
		replica := start(t, file, Place{Primary: "db1"}, fetch)
		primary.hasClient.Store(true)
		time.Sleep(15 * time.Second)
		primary.lists(t, "on the primary", shop)
		replica.lists(t, "before the primary's rehearsal")

		primary.Offer(primary.List(), []dbstate.Finding{{Needs: "rule"}, {}})
		synctest.Wait()
		replica.lists(t, "after that rehearsal", shop)
		got := replica.List()
		if !slices.Equal(got.Lacks, []string{"rule"}) || got.Digest() != primary.List().Digest() {
			t.Errorf("the replica has %+v", got)
		}
		if time.Sleep(5 * time.Minute); requests.Load() > 15 {
			t.Errorf("%d requests without news", requests.Load())
		}

		primary.stop()
		time.Sleep(time.Minute)
		replica.stop()
		replica = start(t, file, Place{Primary: "db1"}, fetch)
		time.Sleep(time.Minute)
		replica.lists(t, "after a crash and a reload", shop)
		replica.place.Store(&Place{Serves: 2})
		time.Sleep(30 * time.Minute)
		if replica.lists(t, "after the failover", shop); len(replica.List().Lacks) > 0 {
			t.Error("the previous primary's findings cancel those of the new one")
		}
	})
}

func TestThePrimarysTermsReachAReplicaAndEndWithItsPromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		primary := start(t, new([]byte), Place{Serves: 1}, nil)
		fetch := func(ctx context.Context, _ string, r clients.Request) (clients.List, error) {
			l, err := primary.Answer(ctx, r)
			text, _ := json.Marshal(l)
			var sent clients.List
			err = errors.Join(err, json.Unmarshal(text, &sent))
			return sent, err
		}
		replica := start(t, new([]byte), Place{Primary: "db1"}, fetch)
		primary.hasClient.Store(true)
		for _, terms := range []string{"trust", "password"} {
			time.Sleep(15 * time.Second)
			rehearsed := primary.List()
			rehearsed.Clients[0].Terms = terms
			primary.Offer(rehearsed, nil)
			synctest.Wait()
			replica.lists(t, "after the primary's rehearsal", rehearsed.Clients[0])
		}
		replica.place.Store(&Place{Serves: 2})
		time.Sleep(time.Minute)
		replica.lists(t, "after the failover", shop)
	})
}

func TestAPrimaryWithoutAListIsAskedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		fetch := func(context.Context, string, clients.Request) (clients.List, error) {
			requests.Add(1)
			return clients.List{}, errors.New("too old")
		}
		replica := start(t, new([]byte), Place{Primary: "db1"}, fetch)
		time.Sleep(time.Minute)
		if replica.lists(t, "with release 0.5.0"); requests.Load() < 2 || requests.Load() > 10 {
			t.Errorf("%d requests in a minute", requests.Load())
		}
	})
}

func TestAReplicaIsCutOffWhileItsRequestsKeepFailing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var works atomic.Bool
		replica := start(t, new([]byte), Place{Primary: "db1"},
			func(context.Context, string, clients.Request) (clients.List, error) {
				if works.Load() {
					return clients.List{}, nil
				}
				return clients.List{}, errors.New("connection refused")
			})
		steps := []struct{ works, want bool }{{false, false}, {false, true}, {true, false}, {false, false}}
		for i, step := range steps {
			works.Store(step.works)
			if time.Sleep(40 * time.Second); replica.IsCutOff() != step.want {
				t.Errorf("after step %d, IsCutOff is %v", i, !step.want)
			}
		}
	})
}
