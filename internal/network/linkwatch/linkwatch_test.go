package linkwatch

import (
	"context"
	"net/netip"
	"slices"
	"testing"

	"github.com/mdlayher/netlink"

	"github.com/solevip/solevip/test/kit/nstest"
)

func open(t *testing.T, topics Topics) *Watcher {
	return nstest.Open(t, func() (*Watcher, error) { return Open(topics) })
}

func drainAddresses(w *Watcher) (seen []netip.Addr, complete bool) {
	complete = w.Drain(func(event netlink.Message) {
		if IsAboutAddress(event) {
			seen = append(seen, ParseAddress(event.Data).IP)
		}
	})
	return seen, complete
}

func TestDrainReturnsWhatHasArrived(t *testing.T) {
	nstest.Enter(t)
	all, links := open(t, LinksAndAddresses), open(t, Links)
	nstest.Run(t, "ip addr add 10.96.0.1 peer 10.96.0.2 dev lo")
	own, peer := netip.MustParseAddr("10.96.0.1"), netip.MustParseAddr("10.96.0.2")
	if seen, complete := drainAddresses(all); !complete || !slices.Contains(seen, own) || slices.Contains(seen, peer) {
		t.Errorf("got %v, complete: %v", seen, complete)
	}
	if seen, complete := drainAddresses(all); !complete || slices.Contains(seen, own) {
		t.Errorf("the second call got %v, complete: %v", seen, complete)
	}
	if seen, complete := drainAddresses(links); !complete || len(seen) > 0 {
		t.Errorf("a watcher of links got %v, complete: %v", seen, complete)
	}
}

func TestDrainReportsLostEvents(t *testing.T) {
	nstest.Enter(t)
	w := open(t, LinksAndAddresses)
	nstest.Check(t, w.SetBuffer(4096))
	nstest.Run(t, "seq -f 'addr add 10.96.0.%g/32 dev lo' 100 | ip -batch -")
	if _, complete := drainAddresses(w); complete {
		t.Error("the overrun was not reported")
	}
}

func TestFollowCanBeRepeated(t *testing.T) {
	nstest.Enter(t)
	w := open(t, LinksAndAddresses)
	for _, address := range []string{"10.96.0.1", "10.96.0.2"} {
		nstest.Run(t, "ip addr add "+address+"/32 dev lo")
		ctx, cancel := context.WithCancel(t.Context())
		matched := false
		w.Follow(ctx, func(event netlink.Message) bool {
			matched = IsAboutAddress(event) && ParseAddress(event.Data).IP.String() == address
			return matched
		}, cancel)
		if cancel(); !matched {
			t.Errorf("Follow ended before the event of %s", address)
		}
	}
}
