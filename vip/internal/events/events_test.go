package events

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/internal/network/linkwatch"
	"github.com/solevip/solevip/test/kit/nstest"
)

// Events that overrun the socket's buffer are lost. The watcher signals that, and keeps working.
func TestWatchSurvivesAnOverrun(t *testing.T) {
	nstest.Enter(t)
	w := nstest.Open(t, func() (*Watcher, error) { return Dial(slog.New(slog.DiscardHandler)) })
	nstest.Check(t, w.routes.SetBuffer(4096))
	var stall sync.Mutex
	var sawDeletion atomic.Bool
	stall.Lock()
	changed := w.Watch(t.Context(), Filter{Address: func(_ linkwatch.Address, deleted bool) bool {
		stall.Lock()
		defer stall.Unlock()
		sawDeletion.CompareAndSwap(false, deleted)
		return deleted
	}})
	signalled := func() bool {
		select {
		case _, open := <-changed:
			return open
		default:
			return false
		}
	}
	<-changed // every Watch begins with a signal
	nstest.Run(t, "seq -f 'addr add 10.96.0.%g/32 dev lo' 100 | ip -batch -")
	stall.Unlock()
	nstest.Eventually(t, "the overrun is signalled", signalled)
	nstest.Eventually(t, "a later change is signalled", func() bool {
		nstest.Run(t, "ip addr add 10.95.0.1/32 dev lo; ip addr del 10.95.0.1/32 dev lo")
		return signalled() && sawDeletion.Load()
	})
}

func TestOnlyOwnAddressEventsAreIgnored(t *testing.T) {
	f := Filter{AddressPort: 7, Address: func(linkwatch.Address, bool) bool { return true }}
	for h, want := range map[netlink.Header]bool{
		{Type: unix.RTM_NEWADDR, PID: 7}: false,
		{Type: unix.RTM_DELADDR, PID: 7}: false,
		{Type: unix.RTM_NEWADDR, PID: 8}: true,
		{Type: unix.RTM_NEWLINK, PID: 7}: true,
	} {
		if f.matches(netlink.Message{Header: h, Data: make([]byte, unix.SizeofIfAddrmsg)}) != want {
			t.Errorf("%+v: want %v", h, want)
		}
	}
}
