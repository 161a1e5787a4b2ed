package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mdlayher/arp"

	"github.com/solevip/solevip/test/kit/tier"
)

// virtual has the group db on a link with the MAC address of virtual router 50.
func virtual(o *Options) {
	o.Addresses = map[string][]Address{"db": {{Prefix: addrs["db"][0].Prefix, Interface: "vrrp.50"}, {Prefix: addrs["db"][1].Prefix, Interface: "vrrp.50"}}}
	o.Links = map[string][]Link{"db": {{Name: "vrrp.50", Parent: "wire", MAC: VirtualMAC(50, false)}}}
}

const virtualMAC = "00:00:5e:00:01:32"

// macOf is the MAC address that the client has noted for an address, after it asked anew.
func (s *stage) macOf(addr fmt.Stringer) string {
	s.t.Helper()
	s.run("ip", "-n", s.client, "neigh", "flush", "all")
	execute("ip", "netns", "exec", s.client, "ping", "-n", "-c1", "-W0.3", addr.String())
	for _, field := range strings.Fields(s.onClient("ip", "neigh", "show", addr.String())) {
		if strings.Count(field, ":") == 5 {
			return field
		}
	}
	return ""
}

func (s *stage) linkUp(name string) bool {
	s.t.Helper()
	return strings.Contains(s.onNode("ip", "-o", "link", "show", name), ",UP")
}

// ask has the client ask who has an address, and returns the MAC address of each answer.
func (s *stage) ask(addr netip.Addr) []string {
	s.t.Helper()
	var c *arp.Client
	s.inside(s.clientFile, func() { c = must(arp.Dial(must(net.InterfaceByName("wire")))) })
	defer c.Close()
	var answers []string
	for end := time.Now().Add(patience); len(answers) == 0 && time.Now().Before(end); {
		if err := errors.Join(c.SetReadDeadline(time.Now().Add(200*time.Millisecond)), c.Request(addr)); err != nil {
			s.t.Fatal(err)
		}
		for { // everybody who answers
			p, _, err := c.Read()
			if err != nil {
				break
			}
			if p.Operation == arp.OperationReply && p.SenderIP == addr {
				answers = append(answers, p.SenderHardwareAddr.String())
			}
		}
	}
	return answers
}

// The group's addresses answer with the virtual router's MAC address and with no other, and with the permit all that
// has it is gone from the wire.
func TestVirtualMACMovesWithTheGroup(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.bind(k, "db", time.Minute)
	for _, addr := range []fmt.Stringer{vip4, vip6} {
		within(t, patience, addr.String()+" has the virtual MAC", func() bool { return s.macOf(addr) == virtualMAC })
	}
	if !s.serves(s.client, vip4) || !s.serves(s.client, vip6) {
		t.Error("no answer to a ping")
	}
	if answers := s.ask(vip4); !slices.Equal(slices.Compact(answers), []string{virtualMAC}) {
		t.Errorf("%v answer for %v, want %s alone", answers, vip4, virtualMAC)
	}
	// A reply that needs the client's MAC first asks in the machine's own name: the client's note stays.
	s.macOf(vip4)
	s.onNode("ip", "neigh", "flush", "all")
	s.run("ip", "netns", "exec", s.client, "ping", "-n", "-c1", "-W1", vip4.String())
	if got := s.onClient("ip", "neigh", "show", vip4.String()); !strings.Contains(got, virtualMAC) {
		t.Errorf("the client notes another MAC now: %s", got)
	}
	if changes := s.reconcile(k); len(changes) > 0 {
		t.Errorf("nothing differs, but Reconcile did %v", changes)
	}
	if err := k.Unbind("db"); err != nil {
		t.Fatal(err)
	}
	if s.has(vip4) || s.has(vip6) {
		t.Errorf("after Unbind:\n%s", s.onNode("ip", "addr"))
	}
	if err := k.Close(); err != nil {
		t.Fatal(err)
	}
	if got := s.onNode("ip", "-o", "link", "show"); strings.Contains(got, "vrrp.50") {
		t.Errorf("after Close:\n%s", got)
	}
	for _, name := range []string{"arp_ignore", "arp_announce"} {
		if got := strings.TrimSpace(s.onNode("cat", "/proc/sys/net/ipv4/conf/wire/"+name)); got != "0" {
			t.Errorf("%s of the parent is left at %s", name, got)
		}
	}
}

// Announcements come from the virtual MAC: switches learn from them where it is.
func TestVirtualMACIsAnnounced(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.bind(k, "db", time.Minute)
	s.onClient("ip", "neigh", "replace", vip4.String(), "lladdr", "02:00:00:00:00:99", "dev", "wire", "nud", "stale")
	if err := k.Announce(t.Context(), "db"); err != nil {
		t.Fatal(err)
	}
	within(t, patience, "the client has noted the virtual MAC", func() bool {
		return strings.Contains(s.onClient("ip", "neigh", "show", vip4.String()), virtualMAC)
	})
}

// The daemon dies with its permit: no packet passes the link any more, whoever has the address.
func TestDeadDaemonsVirtualMACIsSilent(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.nodeMAC = VirtualMAC(50, false) // for the prober, who sends to it
	p := s.probe(vip4)
	s.bind(k, "db", time.Minute)
	within(t, patience, "the address answers", func() bool { r, e := p.answers(); return r > 0 && e > 0 })
	until := s.bind(k, "db", 1500*time.Millisecond).Until()
	k.disconnect()
	within(t, tier.Limit(5*time.Second), "the address is off the link", func() bool { return !s.has(vip4) })
	p.outlast(until)
	p.halt()
	if late := p.last() - until; late > 0 {
		t.Errorf("answered %v after the permit's end", late)
	}
	if !s.linkUp("vrrp.50") {
		t.Fatal("the link is down: the gate had nothing to prove")
	}
	// What hosts send through the virtual router's MAC, here to an address behind the machine, must not pass. (For IPv4 the kernel's
	// own reverse path filter sees to that once the link has no address; for IPv6 there is none.)
	s.onNode("ip", "addr", "add", "fd77::1/128", "dev", "lo")
	s.onClient("ip", "route", "add", "fd77::1/128", "via", vip6.String(), "dev", "wire", "onlink")
	s.onClient("ip", "neigh", "replace", vip6.String(), "lladdr", virtualMAC, "dev", "wire")
	through := func() bool {
		return succeeds("ip", "netns", "exec", s.client, "ping", "-n", "-c2", "-W0.3", "fd77::1")
	}
	if through() {
		t.Error("the dead router still routes")
	}
	next := s.kernel(virtual)
	if err := next.Sweep(nil); err != nil {
		t.Fatal(err)
	}
	if through() {
		t.Error("the swept router routes")
	}
	s.bind(next, "db", time.Minute)
	within(t, patience, "the live router routes", through)
}

// A backup's link is up, and nothing of it is on the wire, whatever somebody tries.
func TestBackupsVirtualMACIsSilent(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	sent := func() string {
		return strings.TrimSpace(s.onNode("cat", "/sys/class/net/vrrp.50/statistics/tx_packets"))
	}
	s.onNode("sh", "-c", "ping -n -c2 -i0.1 -W0.1 -I vrrp.50 10.99.0.2; ping -n -c2 -i0.1 -W0.1 ff02::1%vrrp.50; true")
	if got := sent(); got != "0" {
		t.Errorf("%s frames left from the virtual MAC", got)
	}
	s.bind(k, "db", time.Minute)
	s.onNode("sh", "-c", "ping -n -c1 -W0.1 -I vrrp.50 10.99.0.2; true")
	if got := sent(); got == "0" {
		t.Error("no frames leave from the holder's: the test proves nothing")
	}
}

// A route of the group's may lead through the link, and outlives the daemon. What the machine passes on for others must
// not leave by it then: switches would learn from the frames that the virtual MAC is here.
func TestDeadDaemonsVirtualMACPassesNothingOn(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.bind(k, "db", time.Minute)
	s.onNode("sysctl", "-qw", "net.ipv6.conf.all.forwarding=1")
	s.onNode("ip", "route", "add", "fd55::/64", "dev", "vrrp.50")
	s.onNode("ip", "neigh", "add", "fd55::1", "lladdr", s.clientMAC.String(), "dev", "vrrp.50", "nud", "permanent")
	s.onClient("ip", "route", "add", "fd55::/64", "via", "fd99::1", "dev", "wire")
	sent := func() string {
		return strings.TrimSpace(s.onNode("cat", "/sys/class/net/vrrp.50/statistics/tx_packets"))
	}
	passes := func() bool {
		before := sent()
		execute("ip", "netns", "exec", s.client, "ping", "-n", "-c1", "-W0.2", "fd55::1")
		return sent() != before
	}
	within(t, patience, "the live router passes it on", passes)
	until := s.bind(k, "db", time.Second).Until()
	k.disconnect()
	within(t, patience, "the permit is over", func() bool { return s.now() > until })
	if passes() {
		t.Error("frames leave with the virtual MAC after the permit's end")
	}
}

// A daemon that restarts within its permit's time adopts the link with the address; nobody notices.
func TestVirtualMACIsAdopted(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(virtual)
	s.bind(k, "db", time.Minute)
	s.nodeMAC = VirtualMAC(50, false) // for the prober, who sends to it
	p := s.probe(vip4)
	within(t, patience, "the address answers", func() bool { _, e := p.answers(); return e > 0 })
	from := s.now()
	k.disconnect()
	next := s.kernel(virtual)
	if err := next.Sweep([]string{"db"}); err != nil {
		t.Fatal(err)
	}
	s.bind(next, "db", time.Minute)
	p.losesNothing(from)
}

func TestReconcileFixesTheLink(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, tt := range []struct {
		name  string
		spoil []string
		want  string
	}{
		{"set down", []string{"ip", "link", "set", "vrrp.50", "down"}, "restored"},
		{"removed", []string{"ip", "link", "del", "vrrp.50"}, "restored"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel(virtual)
			s.bind(k, "db", time.Minute)
			s.onNode(tt.spoil...)
			changes := s.reconcile(k)
			if !strings.Contains(fmt.Sprint(changes), tt.want) {
				t.Errorf("Reconcile did %v", changes)
			}
			if again := s.reconcile(k); len(again) > 0 {
				t.Errorf("and again: %v", again)
			}
			if !s.linkUp("vrrp.50") {
				t.Error(s.onNode("ip", "link"))
			}
			if !s.serves(s.client, vip4) || s.macOf(vip4) != virtualMAC {
				t.Error("the address doesn't answer as it did")
			}
			got := s.onNode("cat", "/proc/sys/net/ipv4/conf/vrrp.50/arp_ignore")
			if strings.TrimSpace(got) != "1" {
				t.Errorf("arp_ignore is %s", got)
			}
		})
	}
}

// Links of others are left alone, and our own of an earlier configuration are swept.
func TestOnlyOwnLinksAreTouched(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	s.onNode("ip", "link", "add", "link", "wire", "name", "vrrp.50", "type", "macvlan", "mode", "bridge")
	if _, err := s.tryKernel(virtual); err == nil || !strings.Contains(err.Error(), "vrrp.50 that isn't solevip's") {
		t.Errorf("a link of others was taken: %v", err)
	}
	if got := s.onNode("ip", "-d", "link", "show", "vrrp.50"); !strings.Contains(got, "mode bridge") {
		t.Errorf("it was altered: %s", got)
	}
	s.onNode("ip", "link", "set", "vrrp.50", "name", "theirs")
	k := s.kernel(virtual)
	k.disconnect() // a crash
	next := s.kernel(func(o *Options) {
		virtual(o)
		o.Links["db"][0].Name, o.Addresses["db"][0].Interface, o.Addresses["db"][1].Interface = "front", "front", "front"
	})
	defer next.disconnect()
	got := s.onNode("ip", "-o", "link", "show")
	if strings.Contains(got, "vrrp.50") || !strings.Contains(got, "front") || !strings.Contains(got, "theirs") {
		t.Errorf("after Open with another name:\n%s", got)
	}
}

func TestLinkOptionsTellEveryMistake(t *testing.T) {
	o := Options{Name: "x", Clock: func() time.Duration { return 0 }, Addresses: map[string][]Address{"db": addrs["db"]}, Links: map[string][]Link{
		"db":  {{Name: "vrrp.50", Parent: "vrrp.50", MAC: VirtualMAC(50, true)}, {Name: "far-too-long-a-name", Parent: "wire"}, {Name: "m", Parent: "wire", MAC: everyone}},
		"web": {{Name: "m", Parent: "wire", MAC: VirtualMAC(1, false)}},
	}}
	err := o.check()
	for _, want := range []string{"link vrrp.50: want the interface", "far-too-long", "m: ff:ff:ff:ff:ff:ff is not the MAC", "group web: links without", "group db has it already"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in: %v", want, err)
		}
	}
}

// What a virtual MAC alters on the machine's own interface is restored by whoever ends in order, or has no use for it any more, also
// after a daemon that was killed.
func TestParentsSettingsOutliveADaemon(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, next := range map[string]func(*Options){"the next one ends in order": virtual, "the next one has no virtual MAC": func(*Options) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			s.onNode("sysctl", "-qw", "net.ipv4.conf.wire.arp_announce=1")
			settings := func() string {
				return strings.Join(strings.Fields(s.onNode("sh", "-c", "cd /proc/sys/net/ipv4/conf/wire; cat arp_ignore arp_announce")), " ")
			}
			s.kernel(virtual).disconnect() // killed
			if got := settings(); got != "1 2" {
				t.Fatalf("with a virtual MAC they are %s", got)
			}
			s.kernel(virtual).disconnect() // and once more
			k := s.kernel(next)
			if got := settings(); name == "the next one ends in order" && got != "1 2" {
				t.Errorf("while it works they are %s", got)
			}
			if err := errors.Join(k.Sweep(nil), k.Close()); err != nil {
				t.Fatal(err)
			}
			if got := settings(); got != "0 1" {
				t.Errorf("left at %s, were 0 1", got)
			}
		})
	}
}
