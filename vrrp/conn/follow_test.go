package conn_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vrrp"
	"github.com/solevip/solevip/vrrp/conn"
)

// follower is a Follower that runs in its namespace, with a Watch.
type follower struct {
	*listener
	*conn.Follower
	stands chan linkState
}

type linkState struct {
	source netip.Addr
	err    error
}

func follow(t *testing.T, ns string, o conn.Options) *follower {
	t.Helper()
	f := &follower{listener: &listener{heard: make(chan vrrp.Heard, 1024), stray: make(chan vrrp.Heard, 1024), log: &syncBuffer{}}, stands: make(chan linkState, 64)}
	o.Log = slog.New(slog.NewTextHandler(f.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	within(t, ns, func() (err error) {
		f.Follower, err = conn.Follow(o)
		return err
	})
	if f.Follower == nil {
		t.FailNow()
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	ended.Go(func() { within(t, ns, func() error { return f.Follower.Run(ctx, f.take) }) })
	ended.Go(func() { f.Follow(ctx, func(source netip.Addr, err error) { f.stands <- linkState{source, err} }) })
	ended.Go(func() {
		within(t, ns, func() error {
			conn.Watch(ctx, o.Log, func(a netip.Addr) bool { return a == vips[0] }, f.Refresh)
			return nil
		})
	})
	t.Cleanup(func() {
		cancel()
		ended.Wait()
		f.Follower.Close()
	})
	return f
}

// stand waits until the follower sends from an address, or can't because of an error.
func (f *follower) stand(t *testing.T, what string, source netip.Addr, why error) {
	t.Helper()
	var last linkState
	for end := time.After(patience); ; {
		select {
		case last = <-f.stands:
			if last.source == source && errors.Is(last.err, why) {
				return
			}
		case <-end:
			t.Fatalf("%s: it sends from %v (%v), want %v (%v)\n%s", what, last.source, last.err, source, why, f.log)
		}
	}
}

// hears sends adverts to the follower until one is heard: a new interface drops some.
func (f *follower) hears(t *testing.T, from *listener, vrid uint8) {
	t.Helper()
	again := time.NewTicker(20 * time.Millisecond)
	defer again.Stop()
	for end := time.After(patience); ; {
		if err := from.Send(advert(vrid)); err != nil {
			t.Fatal(err)
		}
		select {
		case h := <-f.heard:
			if h.Advert.VRID == vrid {
				return
			}
		case <-again.C:
		case <-end:
			t.Fatalf("advert %d is not heard\n%s", vrid, f.log)
		}
	}
}

// A Follower goes on when its interface was made anew, and when that has another address.
func TestFollowerOutlivesItsInterface(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	l := newLink(t)
	peer := listen(t, l.b, conn.Options{Interface: "right"})
	f := follow(t, l.a, conn.Options{Interface: "vlan", Virtual: vips})
	f.stand(t, "no interface yet", netip.Addr{}, conn.ErrNoInterface)
	if err := f.Send(advert(1)); !errors.Is(err, conn.ErrNoInterface) {
		t.Errorf("sent without an interface: %v", err)
	}
	command(t, "ip", "-n", l.a, "addr", "flush", "dev", "left")
	for i, host := range []string{"192.0.2.8", "192.0.2.9"} {
		vrid := uint8(10 * (i + 1))
		command(t, "ip", "-n", l.a, "link", "add", "vlan", "link", "left", "type", "macvlan", "mode", "bridge")
		command(t, "ip", "-n", l.a, "link", "set", "vlan", "up")
		f.stand(t, "no address yet", netip.Addr{}, conn.ErrNoSource)
		addAddress(t, l.a, "vlan", vips[0].String()+"/32")
		addAddress(t, l.a, "vlan", host+"/24")
		f.stand(t, "the interface is complete", netip.MustParseAddr(host), nil)
		f.hears(t, peer, vrid)
		if err := f.Send(advert(vrid + 1)); err != nil {
			t.Error(err)
		}
		if h := peer.next(t); h.From.String() != host || h.Advert.VRID != vrid+1 {
			t.Errorf("the peer heard %v, want virtual router %d from %s", h, vrid+1, host)
		}
		command(t, "ip", "-n", l.a, "addr", "add", "192.0.2.33/24", "dev", "vlan")
		command(t, "ip", "-n", l.a, "addr", "del", host+"/24", "dev", "vlan")
		command(t, "ip", "-n", l.a, "addr", "replace", "192.0.2.33/24", "dev", "vlan")
		f.stand(t, "it has another address", netip.MustParseAddr("192.0.2.33"), nil)
		f.hears(t, peer, vrid+2)
		command(t, "ip", "-n", l.a, "link", "del", "vlan")
		f.stand(t, "the interface is gone", netip.Addr{}, conn.ErrNoInterface)
	}
	if s := f.Follower.Stats(); s.Sent != 2 || s.Received < 4 {
		t.Errorf("counted %+v of all sockets, want 2 sent and at least 4 received", s)
	}
}
