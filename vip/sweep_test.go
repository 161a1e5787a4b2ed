package vip

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/guard"
)

func TestSweepClearsWhatAnEarlierProcessLeft(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	earlier := s.kernel()
	s.bind(earlier, "db", time.Minute)
	earlier.disconnect()

	s.run("ip", "-n", s.node, "addr", "add", "10.99.0.101/32", "dev", "lo") // left by something else
	k := s.kernel()
	p := s.probe(vip4)
	within(t, patience, "still up for its successor to keep", func() bool { _, e := p.answers(); return e > 0 })
	if err := k.Sweep(nil); err != nil {
		t.Fatal(err)
	}
	swept := s.now()
	p.outlast(swept)
	p.halt()
	if late := p.last() - swept; late > 0 {
		t.Errorf("answered %v after the sweep", late)
	}
	for _, addr := range []netip.Addr{vip4, vip6, spare4} {
		if s.has(addr) {
			t.Errorf("%v is still on a link", addr)
		}
	}
}

// A daemon that is restarted within its lease, by a crash or an upgrade, costs no client a packet.
func TestSweepKeepsWhatIsAdopted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, end := range map[string]func(*Kernel){"killed": func(k *Kernel) { k.disconnect() }, "closed": func(k *Kernel) { k.Close() }} {
		for open, options := range map[string]func(*Options){"owned": func(*Options) {}, "shared": shared} {
			t.Run(name+", "+open, func(t *testing.T) {
				t.Parallel()
				s := newStage(t)
				earlier := s.kernel(options)
				until := s.bind(earlier, "db", time.Minute).Until()
				s.bind(earlier, "web", time.Minute)
				p := s.probe(vip4)
				within(t, patience, "the address answers", func() bool { _, e := p.answers(); return e > 0 })
				from := s.now()
				end(earlier)

				k := s.kernel(options)
				if err := k.Sweep([]string{"db"}); err != nil {
					t.Fatal(err)
				}
				if changes := s.reconcile(k); len(changes) > 0 {
					t.Errorf("reconciliation after the sweep changed %v", changes)
				}
				if st := s.group(k, "db"); !st.Up || st.Until == 0 || st.Until > until+guard.Jitter {
					t.Errorf("adopted group: %+v", st)
				}
				if s.has(spare4) {
					t.Errorf("%v, which wasn't kept, is still on its link", spare4)
				}
				s.bind(k, "db", 2*time.Minute)
				p.losesNothing(from)
			})
		}
	}
}

// The configuration was changed while the group was up: what stays costs no client a packet.
func TestAddressesAreAddedAndTakenAwayWhileTheGroupIsUp(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	earlier := s.kernel()
	s.bind(earlier, "db", time.Minute)
	p := s.probe(vip4)
	within(t, patience, "the address answers", func() bool { _, e := p.answers(); return e > 0 })
	from := s.now()
	earlier.disconnect()

	stays, comes := addrs["db"][0], Address{Prefix: netip.MustParsePrefix("10.99.0.102/24"), Interface: "wire"}
	k := s.kernel(func(o *Options) { o.Addresses = map[string][]Address{"db": {comes, stays}} })
	if err := k.Sweep([]string{"db"}); err != nil {
		t.Fatal(err)
	}
	if s.has(vip6) || s.has(comes.IP()) {
		t.Error("what was taken away is still there, or what was added before anybody permitted it")
	}
	s.bind(k, "db", 2*time.Minute)
	if !s.serves(s.client, comes.IP()) {
		t.Errorf("%v doesn't answer", comes.IP())
	}
	p.losesNothing(from)
}

// The kernel or this process may take its time anywhere in Sweep. The group is adopted all the
// same, and for no longer than its permit.
func TestSlowSweepKeepsTheGroupAndAddsNoTime(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	for reading := 1; ; reading++ {
		earlier := s.kernel(func(o *Options) { o.Addresses = map[string][]Address{"db": addrs["db"][:1]} })
		s.must(earlier.Sweep(nil))
		until := s.bind(earlier, "db", time.Minute).Until()
		earlier.disconnect()

		clock := &watchedClock{s: s}
		pause := func(read int) {
			if clock.check != nil && read == reading {
				<-time.After(4 * guard.Jitter)
			}
		}
		k := s.kernel(func(o *Options) { // with one more address
			o.Clock = func() time.Duration { pause(clock.read + 1); return clock.now() }
		})
		clock.check = pause
		s.must(k.Sweep([]string{"db"}))
		if clock.check = nil; clock.read < reading {
			return
		}
		if !s.has(vip4) {
			t.Errorf("held up around reading %d: the address was taken down", reading)
		}
		if late := s.group(k, "db").Until - until; late > guard.Jitter {
			t.Errorf("held up around reading %d: adopted for %v beyond the permit", reading, late)
		}
		k.disconnect()
	}
}

// An adopted group that nobody binds ends when the earlier life's permit would have.
func TestAdoptedGroupEndsOnTime(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	inTime(t, 400*time.Millisecond, func(lifetime time.Duration) error {
		s := newStage(t)
		earlier := s.kernel()
		until := s.bind(earlier, "db", lifetime).Until()
		earlier.disconnect()
		k := s.kernel()
		if err := k.Sweep([]string{"db", "web"}); err != nil {
			t.Fatal(err)
		}
		p := s.probe(vip4)
		p.outlast(until)
		p.halt()
		if late := p.last() - until; late > 0 {
			t.Errorf("answered %v after the permit's end", late)
		}
		if p.last() == 0 {
			return errors.New("no answer after the sweep")
		}
		if got := s.reconcile(k); len(got) != 1 || got[0].What != Lapsed {
			t.Errorf("changes %v, want the end of the group", got)
		}
		if s.has(vip4) {
			t.Error("address is still on its link")
		}
		return nil
	})
}

// An address that was taken out of the configuration while it was up is still cleared.
func TestSweepClearsAddressesOfAnOlderConfiguration(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	earlier := s.kernel()
	s.bind(earlier, "web", time.Minute)
	earlier.disconnect()
	k := s.kernel(func(o *Options) { o.Addresses = map[string][]Address{"db": addrs["db"]} })
	if err := k.Sweep(nil); err != nil {
		t.Fatal(err)
	}
	if s.has(spare4) || s.pings(s.client, spare4) {
		t.Errorf("%v is still up", spare4)
	}
	// It's an ordinary address now.
	s.run("ip", "-n", s.node, "addr", "add", "10.99.0.101/24", "dev", "wire")
	if !s.serves(s.client, spare4) {
		t.Errorf("%v is still guarded", spare4)
	}
	if out := s.onNode("nft", "list", "ruleset"); strings.Contains(out, spare4.String()) {
		t.Errorf("%v is still in the tables", spare4)
	}
}
