package vip

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// withLength is a group whose address brings its network along.
func withLength(o *Options) {
	o.Addresses = map[string][]Address{"db": {{Prefix: netip.PrefixFrom(vip4, 24), Interface: "wire", KeepPrefix: true}}}
}

// What the machine sends comes from its own address, and that stays when the virtual one goes, also
// when the network was restarted under it and where the kernel drops secondary addresses.
func TestMachinesOwnAddressIsLeftAlone(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.wire.promote_secondaries=0")
	k := s.kernel(withLength)
	own := func(when string) {
		t.Helper()
		if got := s.onNode("ip", "route", "get", client4.String()); !strings.Contains(got, "src 10.99.0.1 ") {
			t.Errorf("%s: %s", when, got)
		}
	}
	s.bind(k, "db", time.Minute)
	own("bound beside the machine's own address")

	s.onNode("ip", "addr", "flush", "dev", "wire")
	s.reconcile(k)
	s.onNode("ip", "addr", "add", "10.99.0.1/24", "dev", "wire")
	s.reconcile(k)
	if !s.has(vip4) {
		t.Error("the address isn't put back")
	}
	own("the network was restarted")

	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	own("the virtual address is gone")
}

// Alone in its network the address brings the route along, and gives way to the machine's own that
// comes later.
func TestOwnAddressComesLate(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("sysctl", "-qw", "net.ipv4.conf.all.promote_secondaries=0", "net.ipv4.conf.wire.promote_secondaries=0")
	s.onNode("ip", "-4", "addr", "flush", "dev", "wire")
	k := s.kernel(withLength)
	s.bind(k, "db", time.Minute)
	if got := s.onNode("ip", "route"); !strings.Contains(got, "10.99.0.0/24 dev wire") {
		t.Errorf("no route to the clients:\n%s", got)
	}
	s.onNode("ip", "addr", "add", "10.99.0.1/24", "dev", "wire")
	changes := s.reconcile(k)
	if got := s.onNode("ip", "-o", "-4", "addr", "show", "dev", "wire"); !hasLine(got, "secondary", "10.99.0.1/24") || !hasLine(got, "", "10.99.0.100/32") || hasLine(got, "", "10.99.0.100/24") {
		t.Errorf("after %v:\n%s", changes, got)
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs any more, but Reconcile did %v", changes)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	if got := s.onNode("ip", "-o", "-4", "addr", "show", "dev", "wire"); !hasLine(got, "", "10.99.0.1/24") {
		t.Errorf("the machine's own address went along:\n%s", got)
	}
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	if got := strings.TrimSpace(s.onNode("cat", "/proc/sys/net/ipv4/conf/wire/promote_secondaries")); got != "0" {
		t.Errorf("promote_secondaries is left at %s", got)
	}
}

// An interface is made anew under an address: that is guarded before it is there again, the
// neighbours are to hear of it, and it is told where no route leads to its clients.
func TestInterfaceIsMadeAnew(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(func(o *Options) {
		o.Addresses = map[string][]Address{
			"db":  {{Prefix: netip.PrefixFrom(vip4, 24), Interface: "vlan"}, {Prefix: netip.MustParsePrefix("fe80::100/64"), Interface: "vlan"}},
			"web": addrs["web"],
		}
	})
	survey := func() Survey {
		t.Helper()
		found, err := k.Survey()
		if err != nil {
			t.Fatal(err)
		}
		return found
	}
	plug := func(own string) {
		s.onNode("ip", "link", "add", "vlan", "link", "wire", "type", "macvlan", "mode", "bridge")
		s.onNode("ip", "link", "set", "vlan", "up")
		s.onNode("ip", "addr", "add", own, "dev", "vlan")
	}
	s.onNode("ip", "-4", "addr", "flush", "dev", "wire")
	plug("10.99.0.3/24")
	s.bind(k, "db", time.Minute)
	within(t, patience, "the address is up and nothing is wrong", func() bool {
		found := survey()
		return len(found.Moved) == 0 && len(found.Problems) == 0
	})
	s.onNode("ip", "link", "del", "vlan")
	if _, err := k.Reconcile(); err == nil {
		t.Error("no word of the missing interface")
	}
	plug("198.51.100.3/24")
	// What something else puts there without a permit is silent.
	s.onNode("ip", "addr", "add", spare4.String()+"/32", "dev", "vlan")
	if s.pings(s.client, spare4) {
		t.Error("an address without a permit answers on the new interface")
	}
	s.reconcile(k)
	if !s.has(vip4) {
		t.Error("the address isn't put back")
	}
	var moved []string
	var unreachable string
	within(t, patience, "the group has moved", func() bool {
		found := survey()
		moved = append(moved, found.Moved...)
		unreachable = strings.Join(problem.Texts(found.Problems["db"]), "\n")
		return len(moved) > 0
	})
	if !slices.Equal(moved, []string{"db"}) || !strings.Contains(unreachable, "10.99.0.100 is up on vlan, which has 198.51.100.3/24") {
		t.Errorf("moved %v, unreachable %q", moved, unreachable)
	}
	s.onNode("ip", "addr", "add", "10.99.0.3/24", "dev", "vlan")
	s.reconcile(k)
	if found := survey(); len(found.Moved)+len(found.Problems) > 0 {
		t.Errorf("all is well again, and found: %+v", found)
	}
	// Under another name the guard doesn't know the link-local address, so it goes.
	s.onNode("ip", "link", "set", "vlan", "down")
	s.onNode("ip", "link", "set", "vlan", "name", "other", "up")
	k.Reconcile()
	if got := s.onNode("ip", "addr", "show", "dev", "other"); strings.Contains(got, "fe80::100") || strings.Contains(got, vip4.String()) {
		t.Errorf("left on the renamed interface:\n%s", got)
	}
}
