package daemon

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/vrrp"
)

// batchSizes is a link that notes how many adverts come with each call.
type batchSizes struct {
	Link
	sizes []int
}

func (l *batchSizes) Send(all ...vrrp.Advert) error {
	l.sizes = append(l.sizes, len(all))
	return nil
}

func TestAdvertsFallIntoStepAndNoneIsLate(t *testing.T) {
	link := &batchSizes{}
	b := &advertBatch{link: link}
	sent := map[*router]time.Duration{}
	for i := range 10 {
		r := &router{o: &Instance{}, link: link, batch: b, fsm: vrrp.NewMachine(vrrp.Config{
			VRID: uint8(i + 1), Priority: 100, Address: netip.MustParseAddr("10.0.0.1"), Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")},
		})}
		sent[r] = time.Duration(i) * 95 * time.Millisecond
		r.fsm.Step(0, vrrp.Started{})
		r.fsm.Step(sent[r], vrrp.Granted{})
		b.routers = append(b.routers, r)
	}
	route := func(now time.Duration, r *router, e vrrp.Event) {
		for _, a := range r.fsm.Step(now, e) {
			if gap := now - sent[r]; gap < time.Second/2 || gap > time.Second {
				t.Errorf("router %d: %v between two adverts", r.fsm.VRID(), gap)
			}
			sent[r] = now
			if err := r.send(a.(vrrp.Send).Priority); err != nil {
				t.Error(err)
			}
		}
	}
	for range 3 {
		next := never
		for _, r := range b.routers {
			at, _ := r.fsm.Wake()
			next = min(next, at)
		}
		b.send(next, route, slog.New(slog.DiscardHandler))
	}
	if want := []int{6, 10, 10}; !slices.Equal(link.sizes, want) {
		t.Errorf("batches of %v adverts, want %v", link.sizes, want)
	}
}

func TestOnlyCommandsOfGroupsWaitForThoseOfOthers(t *testing.T) {
	for _, c := range []struct {
		groups  int
		command arbiter.Command
		seconds time.Duration
	}{
		{999, arbiter.Take{}, 1},
		{4000, arbiter.Take{}, 5},
		{4000, arbiter.Release{}, 5},
		{4000, arbiter.Renew{}, 1},
		{4000, arbiter.Arm{}, 1}, // the next beat waits for it
		{4000, arbiter.Register{}, 1},
	} {
		o := Options{TTL: 4 * time.Second, Groups: make([]Group, c.groups)}
		if got := o.timeoutOf(c.command); got != c.seconds*time.Second {
			t.Errorf("%T among %d groups: %v", c.command, c.groups, got)
		}
	}
}
