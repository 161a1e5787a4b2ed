package vip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/internal/host/sockdiag"
	"github.com/solevip/solevip/internal/network/screen"
	"github.com/solevip/solevip/test/kit/tier"
)

func places(n int) Places { return func(context.Context) (int, error) { return n, nil } }

func (s *stage) hasQueue() bool {
	return strings.Contains(s.onNode("nft", "list", "ruleset"), "chain queue_")
}

// The server has one place. It accepts nothing, so a connection keeps that place after its client has left.
func TestQueuedClientsConnectAsPlacesGetFree(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	ends := map[string]func(*stage, *Kernel, clientEvents, []Connection){
		"the move is cancelled": func(s *stage, k *Kernel, _ clientEvents, _ []Connection) {
			s.must(k.ServerPort("db", heldPort).Resume(places(1)))
		},
		"the move succeeds": func(s *stage, k *Kernel, e clientEvents, waiting []Connection) {
			// One kernel plays both holders here, and the next one must not get the previous one's copies.
			k.mu.Lock()
			previous := k.ports.queues[k.groups.byName["db"]]
			k.mu.Unlock()
			within(s.t, patience, "the copies arrive", func() bool {
				return previous.has(waiting[0]) && previous.has(waiting[1])
			})
			s.must(k.Unbind("db"))
			*e.expected = waiting
			s.inside(s.nodeFile, func() { k.ServerPort("db", heldPort).Prepare(s.t.Context(), places(1)) })
			s.takeOver(k)
			s.must(k.Clients().Tickle(waiting))
		},
	}
	for firewall, install := range firewalls {
		for name, end := range ends {
			t.Run(name+", "+firewall, func(t *testing.T) {
				t.Parallel()
				s := newStage(t)
				install(s)
				var server net.Listener
				var err error
				s.inside(s.nodeFile, func() { server, err = net.Listen("tcp", fmt.Sprint(":", heldPort)) })
				s.must(err)
				defer server.Close()
				k := s.kernel()
				events := observe(k)
				s.takeOver(k)
				s.suspend(k, Suspension{Queue: true})
				first, second := s.wait(events, vip4), s.wait(events, vip6)
				began := time.Now()
				end(s, k, events, []Connection{first.Connection, second.Connection})
				select {
				case err = <-first.ended:
				case err = <-second.ended:
					second = first
				}
				s.must(err)
				time.Sleep(300 * time.Millisecond)
				if len(second.ended) > 0 && time.Since(began) < 4*time.Second { // later the queue gives up
					t.Error("two clients have got one place")
				}
				conn, err := server.Accept()
				s.must(err)
				s.must(errors.Join(conn.Close(), <-second.ended))
				within(t, patience, "the queue ends", func() bool { return !s.hasQueue() })
				if changes := s.reconcile(k); len(changes) > 0 {
					t.Errorf("the guard is repaired: %v", changes)
				}
			})
		}
	}
}

// A tickle beside the delivery would make a NAT router forget the new connection.
func TestOnlyLocalClientsAreTickledBesideAQueue(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.listen(heldPort)
	k := s.kernel()
	events := observe(k)
	s.takeOver(k)
	s.suspend(k, Suspension{Queue: true})
	local := s.waitFrom(s.nodeFile, events, vip6)
	k.mu.Lock()
	k.ports.queues[k.groups.byName["db"]].stop() // so the next copy stays on its way
	k.mu.Unlock()
	s.wait(events, vip4)
	tickled := k.ServerPort("db", heldPort).resume(places(100))
	if !slices.Equal(slices.Compact(tickled), []Connection{local.Connection}) {
		t.Errorf("tickles go to %v, want only %v", tickled, local.Connection)
	}
}

func TestAQueueOpensNoFirewall(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("nft", `table inet fw { chain in { type filter hook input priority 0;
		iif lo accept; ct state established accept; tcp dport 5432 drop; }; }`)
	s.listen(heldPort)
	k := s.kernel()
	events := observe(k)
	s.takeOver(k)
	s.suspend(k, Suspension{Queue: true})
	refused := s.wait(events, vip4)
	s.must(k.ServerPort("db", heldPort).Resume(places(100)))
	within(t, patience, "the queue ends", func() bool { return !s.hasQueue() })
	if len(refused.ended) > 0 && <-refused.ended == nil {
		t.Error("a client has passed the firewall")
	}
}

func TestAQueueEndsWithItsDaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	s.takeOver(k)
	k.mu.Lock()
	s.must(k.ports.rules.Queues().Start([]netip.Addr{vip4}, heldPort)) // as after a crash
	k.mu.Unlock()
	s.must(k.Close())
	if s.must(s.kernel().Sweep([]string{"db"})); s.hasQueue() {
		t.Error("the next daemon keeps the queue")
	}
}

func TestSteadyLoginsDoNotProlongAQueue(t *testing.T) {
	sockets, err := sockdiag.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer sockets.Close()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		k := &Kernel{clock: func() time.Duration { return time.Since(began) }, ports: &portControl{}}
		q, syns := &queue{k: k, port: heldPort}, make(chan screen.Request, 100)
		q.release(places(1<<20), nil)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			for n := uint32(0); ctx.Err() == nil; n++ {
				syns <- screen.Request{Sequence: n}
				time.Sleep(time.Millisecond)
			}
		}()
		q.run(ctx, syns, sockets)
		if took := time.Since(began); took > countEvery {
			t.Errorf("a server with free places has its queue for %v", took)
		}
		stop()
		time.Sleep(time.Millisecond)
	})
}
