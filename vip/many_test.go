package vip

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/tier"
)

// crowd is more addresses than are renewed with each permit, all of the group "db".
func crowd(o *Options) {
	o.Addresses = map[string][]Address{"db": slices.Clone(addrs["db"])}
	for i := range 3 * many {
		o.Addresses["db"] = append(o.Addresses["db"], Address{Prefix: netip.MustParsePrefix(fmt.Sprintf("10.98.0.%d/32", i+1)), Interface: "wire"})
	}
}

// lifetimes counts the addresses on the wire by what is left of their lives, in seconds.
func (s *stage) lifetimes() (list []string) {
	for _, word := range strings.Fields(s.onNode("ip", "-o", "-4", "addr", "show", "dev", "wire")) {
		if strings.HasSuffix(word, "sec") && !slices.Contains(list, word) {
			list = append(list, word)
		}
	}
	return list
}

// TestManyAddressesAreSilentAfterTheirPermit: they stay on their link for a little longer, and nobody hears of them.
func TestManyAddressesAreSilentAfterTheirPermit(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(crowd)
	for _, addr := range []netip.Addr{vip4, vip6} {
		inTime(t, 1200*time.Millisecond, func(lifetime time.Duration) error {
			p := s.probe(addr)
			until := s.bind(k, "db", lifetime).Until()
			p.outlast(until + 1500*time.Millisecond)
			spared := s.has(addr)
			p.halt()
			if late := p.last() - until; late > 0 {
				t.Errorf("%v answered %v after the permit's end", addr, late)
			}
			if got := s.reconcile(k); !slices.Contains(got, Change{What: Lapsed, Group: "db"}) || s.has(addr) {
				t.Errorf("changes %v; still on its link: %v", got, s.has(addr))
			}
			if resolved, echoed := p.answers(); resolved == 0 || echoed == 0 || !spared {
				return fmt.Errorf("%v answered %d and %d times, and stayed on its link: %v", addr, resolved, echoed, spared)
			}
			return nil
		})
	}
}

func TestManyAddressesAreRenewedInTime(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(crowd)
	s.bind(k, "db", 10*time.Second)
	first := k.groups.byName["db"].placedUntil
	s.bind(k, "db", first-s.now()-200*time.Millisecond)
	if k.groups.byName["db"].placedUntil != first {
		t.Error("renewed though their lives were long enough")
	}
	until := s.bind(k, "db", first-s.now()+200*time.Millisecond).Until()
	if lifetime := k.groups.byName["db"].placedUntil; lifetime <= first || lifetime < until {
		t.Errorf("they live until %v, which is before the permit's end %v", lifetime, until)
	}
	if got := s.reconcile(k); len(got) > 0 {
		t.Errorf("a reconciliation changed %v", got)
	}

	// What others take away comes back, whatever was thought of its life; and so does what they lengthened.
	s.onNode("ip", "addr", "del", "10.98.0.7/32", "dev", "wire")
	s.onNode("ip", "addr", "change", "10.98.0.8/32", "dev", "wire", "valid_lft", "forever", "preferred_lft", "forever")
	if got := s.reconcile(k); len(got) != 2 {
		t.Errorf("changes %v, want two addresses restored", got)
	}
	if list := s.lifetimes(); len(list) > 2 {
		t.Errorf("lives of %v are left", list)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	s.bind(k, "db", time.Minute)
	if !s.serves(s.client, vip4) {
		t.Error("bound again, it doesn't answer")
	}
}

// Where others may change the guard, the lives are all that is certain, and follow the permit.
func TestNothingIsSparedWithoutAGuardOfOurOwn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(crowd, shared)
	s.bindAndCheckLifetimes(k, "db")
}

// A transaction is one packet for all addresses, however many there are.
func TestThousandsComeUpAtOnce(t *testing.T) {
	tier.Lab(t)
	s := newStage(t)
	k := s.kernel(func(o *Options) {
		o.Addresses = map[string][]Address{}
		for i := range 3000 {
			group := fmt.Sprint("g", i/300)
			o.Addresses[group] = append(o.Addresses[group], Address{Prefix: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 97, byte(i >> 8), byte(i)}), 32), Interface: "wire"})
		}
	})
	var permits []claim.Permit
	for group := range k.groups.byName {
		permits = append(permits, s.permit(group, 30*time.Second))
	}
	if err := k.Bind(permits...); err != nil {
		t.Fatal(err)
	}
	status, err := k.Status()
	if err != nil || slices.ContainsFunc(status.Groups, func(g GroupStatus) bool { return !g.Up }) {
		t.Errorf("not all are up: %v", err)
	}
	if err := k.Unbind(groupNames(k.groups.byName)...); err != nil {
		t.Fatal(err)
	}
}
