package vip

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/tier"
)

// permitFor is a permit for some addresses of a group.
func (s *stage) permitFor(group, addresses string, lifetime time.Duration) claim.Permit {
	s.t.Helper()
	m := claim.New(claim.Config{
		Group: group, Self: arbiter.Boot{Node: "a", Kernel: "1", Incarnation: "1"}, Protection: arbiter.ProtectVRRP, TTL: lifetime, Addresses: addresses,
	})
	for _, a := range m.Step(s.now(), claim.Wanted{Up: true}) {
		if p, ok := a.(claim.Promote); ok {
			return p.Permit
		}
	}
	s.t.Fatal("no permit")
	return claim.Permit{}
}

// The ledger gives another group an address that this one has up, and later gives it back. The
// other address of the group stays up meanwhile, without a lost packet.
func TestOnlyPermittedAddressesAreUp(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	one, both := vip4.String(), arbiter.Addresses(vip4.String(), vip6.String())
	bind := func(addresses string) {
		t.Helper()
		if err := k.Bind(s.permitFor("db", addresses, time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	bind(one)
	if s.has(vip6) || !s.has(vip4) {
		t.Error("an address is up that isn't permitted, or the other way round")
	}
	p := s.probe(vip4)
	within(t, patience, "the address answers", func() bool { _, e := p.answers(); return e > 0 })
	from := s.now()
	bind(both)
	within(t, patience, "the added address answers", func() bool { return s.serves(s.client, vip6) })
	bind(one)
	if s.has(vip6) {
		t.Error("the address is still up when Bind has returned, and another node may have it by now")
	}
	if got := s.reconcile(k); len(got) > 0 {
		t.Errorf("something was left to mend: %v", got)
	}
	bind(both)
	within(t, patience, "the address answers again", func() bool { return s.serves(s.client, vip6) })
	p.losesNothing(from)
}
