package systemd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"time"

	"github.com/mdlayher/arp"
	"github.com/vishvananda/netns"

	"github.com/solevip/solevip/test/kit/nspawn"
)

const askEvery = 5 * time.Millisecond

// arpObserver asks from the client's machine who has the VIPs. Every holder answers a broadcast, so
// two answers to one request are two holders. The request's sender address is its number.
type arpObserver struct {
	mu       sync.Mutex
	answered map[[2]netip.Addr]string // the first MAC address, by VIP and request
	last     map[netip.Addr]time.Time
	seen     sightings
}

// sightings are what an observer has noticed.
type sightings struct {
	twice   []string
	longest time.Duration // without an answer for a VIP
	err     error
}

func (s *site) observeARP(vips ...string) *arpObserver {
	o := &arpObserver{answered: map[[2]netip.Addr]string{}, last: map[netip.Addr]time.Time{}}
	c, err := dialARP(s.lab.Namespace(nspawn.Client))
	s.must(err)
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	s.t.Cleanup(func() { cancel(); running.Wait(); c.Close() })
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			for _, vip := range vips {
				o.ask(c, netip.MustParseAddr(vip), netip.AddrFrom4([4]byte{10, 0, 0, byte(128 + n%120)}))
			}
			o.listen(c)
		}
	})
	return o
}

func dialARP(namespace string) (c *arp.Client, err error) {
	var opened sync.WaitGroup
	opened.Go(func() {
		runtime.LockOSThread() // never unlocked, so the thread ends in that namespace
		var ns netns.NsHandle
		if ns, err = netns.GetFromName(namespace); err != nil {
			return
		}
		defer ns.Close()
		var link *net.Interface
		if err = netns.Set(ns); err == nil {
			link, err = net.InterfaceByName("eth0")
		}
		if err == nil {
			c, err = arp.Dial(link)
		}
	})
	opened.Wait()
	return c, err
}

func (o *arpObserver) ask(c *arp.Client, vip, number netip.Addr) {
	everybody := net.HardwareAddr{255, 255, 255, 255, 255, 255}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answered[[2]netip.Addr{vip, number}] = ""
	p, err := arp.NewPacket(arp.OperationRequest, c.HardwareAddr(), number, everybody, vip)
	if err == nil {
		err = c.WriteTo(p, everybody)
	}
	o.seen.err = errors.Join(o.seen.err, err)
}

func (o *arpObserver) listen(c *arp.Client) {
	err := c.SetReadDeadline(time.Now().Add(askEvery))
	for err == nil {
		var p *arp.Packet
		if p, _, err = c.Read(); err == nil && p.Operation == arp.OperationReply {
			o.heard(p)
		}
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.seen.err = err
	}
}

func (o *arpObserver) heard(p *arp.Packet) {
	o.mu.Lock()
	defer o.mu.Unlock()
	vip, from, now := p.SenderIP, p.SenderHardwareAddr.String(), time.Now()
	first, asked := o.answered[[2]netip.Addr{vip, p.TargetIP}]
	if !asked {
		return
	}
	if first != "" && first != from {
		o.seen.twice = append(o.seen.twice, fmt.Sprintf("%s: %v at %s and %s", now.Format(time.StampMilli), vip, first, from))
	}
	if last := o.last[vip]; !last.IsZero() {
		o.seen.longest = max(o.seen.longest, now.Sub(last))
	}
	o.answered[[2]netip.Addr{vip, p.TargetIP}], o.last[vip] = from, now
}

// take returns what was seen since the last call.
func (o *arpObserver) take() (seen sightings) {
	o.mu.Lock()
	defer o.mu.Unlock()
	seen, o.seen = o.seen, sightings{}
	return seen
}
