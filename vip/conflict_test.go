package vip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/test/kit/tier"
	"github.com/solevip/solevip/vip/internal/neighbour"
)

// reports collects the conflicts that the node reports.
type reports struct {
	mu  sync.Mutex
	all []claim.AddressConflict
}

func (s *stage) conflicts(k *Kernel) *reports {
	s.t.Helper()
	g := &reports{}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() {
		ended <- k.AddressConflicts(ctx, func(_ string, heard claim.AddressConflict) {
			g.mu.Lock()
			defer g.mu.Unlock()
			g.all = append(g.all, heard)
		})
	}()
	s.t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			s.t.Error(err)
		}
	})
	return g
}

func (g *reports) heard(addr netip.Addr, mac net.HardwareAddr) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Contains(g.all, claim.AddressConflict{Address: addr.String(), Interface: "wire", MAC: mac.String()})
}

// but reports what was heard of others than one machine.
func (g *reports) but(mac net.HardwareAddr) []claim.AddressConflict {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.all), func(s claim.AddressConflict) bool { return s.MAC == mac.String() })
}

// asksUntil asks again and again: a busy machine may lose a question.
func (s *stage) asksUntil(k *Kernel, what string, holds func() bool) {
	s.t.Helper()
	var asked time.Time
	within(s.t, patience, what, func() bool {
		if time.Since(asked) > 300*time.Millisecond {
			asked = time.Now()
			if err := k.Ask("db"); err != nil {
				s.t.Fatal(err)
			}
		}
		return holds()
	})
}

func (s *stage) clientTakes(addrs ...netip.Addr) {
	s.t.Helper()
	for _, a := range addrs {
		flags := []string{}
		if a.Is6() {
			flags = []string{"nodad"}
		}
		s.run(append([]string{"ip", "-n", s.client, "addr", "add", netip.PrefixFrom(a, a.BitLen()).String(), "dev", "wire"}, flags...)...)
	}
}

// Somebody else has the addresses. The node hears of it before it holds them, through its own
// guard, and while it does.
func TestConflictIsReported(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, held := range []bool{false, true} {
		t.Run(map[bool]string{false: "before the claim", true: "while holding"}[held], func(t *testing.T) {
			t.Parallel()
			s := newStage(t)
			k := s.kernel()
			heard := s.conflicts(k)
			if held {
				s.bind(k, "db", time.Minute)
			}
			s.clientTakes(vip4, vip6)
			s.asksUntil(k, "the client is heard", func() bool { return heard.heard(vip4, s.clientMAC) && heard.heard(vip6, s.clientMAC) })
		})
	}
}

// The questions are those of somebody who has no address, so that no neighbour learns anything from
// them.
func TestQuestionsTeachNobody(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel(func(o *Options) {
		o.Links = map[string][]Link{"db": {{Name: "virtual", Parent: "wire", MAC: VirtualMAC(7, false)}}}
		o.Addresses = map[string][]Address{"db": {{Prefix: netip.PrefixFrom(vip4, 24), Interface: "virtual"}}}
	})
	fd := 0
	s.inside(s.clientFile, func() { fd = packetSocket(t) })
	defer unix.Close(fd)
	frame := make([]byte, 1500)
	s.asksUntil(k, "the question arrives", func() bool {
		n, _, err := unix.Recvfrom(fd, frame, 0)
		if err != nil || n < 42 || frame[12] != 0x08 || frame[13] != 0x06 {
			return false
		}
		var p arp.Packet
		if err := p.UnmarshalBinary(frame[14:n]); err != nil || p.TargetIP != vip4 {
			return false
		}
		from := bytes.Equal(frame[6:12], s.nodeMAC) && bytes.Equal(p.SenderHardwareAddr, s.nodeMAC)
		if p.Operation != arp.OperationRequest || !p.SenderIP.IsUnspecified() || !from {
			t.Fatalf("not a probe of the machine's own: % x", frame[:n])
		}
		return true
	})
}

// What is no other holder: another interface of the node in the same segment, for which its kernel
// answers; and another node that asks at the same time.
func TestNoFalseConflicts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	// A switch on the client's side, into which the node has a second cable.
	s.run("ip", "-n", s.client, "link", "add", "switch", "address", s.clientMAC.String(), "type", "bridge")
	s.run("ip", "-n", s.node, "link", "add", "second", "type", "veth", "peer", "name", "second", "netns", s.client)
	for _, port := range []string{"wire", "second"} {
		s.run("ip", "-n", s.client, "link", "set", port, "master", "switch", "up")
	}
	s.run("ip", "-n", s.client, "link", "set", "switch", "up")
	s.run("ip", "-n", s.node, "addr", "add", "10.99.1.1/24", "dev", "second")
	s.run("ip", "-n", s.node, "link", "set", "second", "up")
	k := s.kernel()
	heard := s.conflicts(k)
	s.bind(k, "db", time.Minute)

	fd, index := 0, 0
	s.inside(s.clientFile, func() {
		fd = packetSocket(t)
		on, err := net.InterfaceByName("switch")
		if err != nil {
			t.Fatal(err)
		}
		index = on.Index
	})
	defer unix.Close(fd)
	peer := net.HardwareAddr{2, 0, 0, 0, 0, 0x77}
	probe := must(arp.NewPacket(arp.OperationRequest, peer, netip.IPv4Unspecified(), nobody, vip4))
	question := ethernet(everyone, peer, unix.ETH_P_ARP, must(probe.MarshalBinary()))
	if err := unix.Sendto(fd, question, 0, &unix.SockaddrLinklayer{Ifindex: index}); err != nil {
		t.Fatal(err)
	}
	for range 5 { // enough for each answer to be there, and then one that must be heard
		if err := k.Ask("db"); err != nil {
			t.Fatal(err)
		}
	}
	s.run("ip", "-n", s.client, "addr", "add", vip4.String()+"/32", "dev", "switch")
	s.asksUntil(k, "the client is heard", func() bool { return heard.heard(vip4, s.clientMAC) })
	if others := heard.but(s.clientMAC); len(others) > 0 {
		t.Errorf("taken for conflicts: %v", others)
	}
}

// Two routers are active from one virtual MAC address. VRRP tells them apart, the link hardly does.
func TestConflictWithTheSameVirtualMAC(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	virtual := VirtualMAC(7, false)
	k := s.kernel(func(o *Options) {
		o.Links = map[string][]Link{"db": {{Name: "virtual", Parent: "wire", MAC: virtual}}}
		o.Addresses = map[string][]Address{"db": {
			{Prefix: netip.PrefixFrom(vip4, 24), Interface: "virtual"}, {Prefix: netip.PrefixFrom(vip6, 64), Interface: "virtual"},
		}}
	})
	heard := s.conflicts(k)
	s.bind(k, "db", time.Minute)
	s.asksUntil(k, "questions were sent", func() bool { return s.now() > time.Second })
	if others := heard.but(nil); len(others) > 0 {
		t.Errorf("taken for conflicts: %v", others)
	}
	s.run("ip", "-n", s.client, "link", "add", "virtual", "link", "wire", "address", virtual.String(), "type", "macvlan", "mode", "private")
	s.run("ip", "-n", s.client, "addr", "add", vip4.String()+"/32", "dev", "virtual")
	s.run("ip", "-n", s.client, "addr", "add", vip6.String()+"/128", "dev", "virtual", "nodad")
	s.run("ip", "-n", s.client, "link", "set", "virtual", "up")
	s.run("ip", "netns", "exec", s.client, "sysctl", "-qw", "net.ipv4.conf.wire.arp_ignore=1")
	s.asksUntil(k, "the other router is heard", func() bool { return heard.heard(vip4, virtual) && heard.heard(vip6, virtual) })
}

// A copy of the node runs, which has the node's own address as well as the VIP. It is no proxy.
func TestCopyOfTheNode(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	heard := s.conflicts(k)
	s.clientTakes(vip4, netip.MustParseAddr("10.99.0.1"))
	s.asksUntil(k, "the copy is heard again and again", func() bool { return len(heard.but(nil)) >= 3 })
}

// A router with proxy ARP answers for every address. That says nothing.
func TestProxyARP(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	s := newStage(t)
	k := s.kernel()
	heard := s.conflicts(k)
	fd, index := 0, 0
	s.inside(s.clientFile, func() { fd, index = packetSocket(t), interfaceIndex(t) })
	router := net.HardwareAddr{2, 0, 0, 0, 0, 0x88}
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		frame := make([]byte, 1500)
		for {
			select {
			case <-stop:
				return
			default:
			}
			n, from, err := unix.Recvfrom(fd, frame, 0)
			var p arp.Packet
			if err != nil || n < 42 || from.(*unix.SockaddrLinklayer).Pkttype == unix.PACKET_OUTGOING || frame[12] != 0x08 || frame[13] != 0x06 ||
				p.UnmarshalBinary(frame[14:n]) != nil || p.Operation != arp.OperationRequest {
				continue
			}
			answer := must(arp.NewPacket(arp.OperationReply, router, p.TargetIP, p.SenderHardwareAddr, p.SenderIP))
			unix.Sendto(fd, ethernet(p.SenderHardwareAddr, router, unix.ETH_P_ARP, must(answer.MarshalBinary())), 0, &unix.SockaddrLinklayer{Ifindex: index})
		}
	}()
	defer func() { close(stop); <-ended; unix.Close(fd) }()
	s.asksUntil(k, "it is known to answer for everybody", func() bool { return k.conflicts.IsProxy(router.String()) })
	before, since := len(heard.but(nil)), s.now()
	s.asksUntil(k, "it answered more often", func() bool { return s.now() > since+3*neighbour.ReportPause })
	s.clientTakes(vip4)
	s.asksUntil(k, "a real one is heard beside it", func() bool { return heard.heard(vip4, s.clientMAC) })
	if now := len(heard.but(s.clientMAC)); now > before {
		t.Errorf("it is still taken for a conflict, %d times", now)
	}
}

// BenchmarkAsk is what it costs to ask once who has 1,000 addresses. A holder does that in about a
// minute and a half, spread over it.
func BenchmarkAsk(b *testing.B) {
	for _, six := range []bool{false, true} {
		b.Run(map[bool]string{false: "IPv4", true: "IPv6"}[six], func(b *testing.B) {
			s := newStage(b)
			all := thousand(six)
			k := s.kernel(func(o *Options) { o.Addresses = all })
			for b.Loop() {
				if err := k.Ask(groupNames(all)...); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
