// Package conn sends and receives VRRP advertisements on raw IPv4 and IPv6 sockets, by multicast or
// with a list of unicast peers. It needs Linux and CAP_NET_RAW.
//
// It applies the rules of RFC 9568 for the IP header: a TTL or hop limit of 255, the multicast
// group, and the source address. It counts and reports the packets that it drops. A packet that
// passes is well formed and comes from the link, but its sender is not authenticated.
//
// One [Conn] serves all virtual routers of an interface and address family. It keeps no router's
// state: the caller passes each advertisement to the [vrrp.Machine] of its VRID.
package conn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/ipv4"

	"github.com/solevip/solevip/vrrp"
)

const (
	mostTTL   = 255       // RFC 9568 sections 5.1.1.3 and 5.1.2.3: proof that no router was in between (RFC 5082)
	control   = 0xc0      // type of service, traffic class: internetwork control, as keepalived and routers mark it
	receive   = 1 << 20   // bytes of receive buffer: 250 virtual routers may all speak at once
	batch     = 32        // packets per system call
	maxPacket = 60 + 4500 // IPv4 header with options, and more than the longest advert (255 IPv6 addresses: 4,088 bytes)
)

// Conn sends and receives the adverts of one interface. Send and Run may be called at the same time.
// A Conn does not outlive its interface: when that is deleted and made anew, listen anew, as a [Follower] does.
type Conn struct {
	opts   Options
	index  int // the interface's
	raw    net.PacketConn
	wire   wire
	own    ownAddresses
	drops  *drops
	echoes echoes
	frames *frames // for SendAs; nil: none
	closed sync.Once
	sent   atomic.Uint64
	taken  atomic.Uint64
}

// wire is what differs between IPv4 and IPv6.
type wire interface {
	setup(o Options, ifi *net.Interface) error
	source(src netip.Addr, index int) []byte // the control message that says where packets come from
	space() []byte                           // for the control message of a packet to be received
	open(m message) (packet, error)          // m as it was received
	ReadBatch([]message, int) (int, error)
	WriteBatch([]message, int) (int, error)
}

// message is a packet and its control message; IPv4 and IPv6 have the same.
type message = ipv4.Message

// packet is what the IP header of a packet says, and what is behind it.
type packet struct {
	src, dst netip.Addr
	ttl      int // IPv6: the hop limit
	payload  []byte
}

// Stats counts packets since Listen.
type Stats struct {
	Sent     uint64            // packets, one per peer with unicast
	Received uint64            // handed to the callback
	Dropped  map[Reason]uint64 // every reason is there, if only with 0
}

// Listen opens the socket. It needs CAP_NET_RAW.
func Listen(o Options) (*Conn, error) {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	ifi, err := findInterface(o.Interface)
	if err != nil {
		return nil, err
	}
	if err := o.complete(ifi); err != nil {
		return nil, fmt.Errorf("vrrp on %s: %w", o.Interface, err)
	}
	network, any := "ip4:112", "0.0.0.0" // bound to an address it would miss the group
	if o.IPv6 {
		network, any = "ip6:112", "::"
	}
	lc := net.ListenConfig{Control: prepareFor(o)}
	raw, err := lc.ListenPacket(context.Background(), network, any)
	if errors.Is(err, os.ErrPermission) {
		return nil, fmt.Errorf("vrrp on %s: %w (run as root or with CAP_NET_RAW)", o.Interface, err)
	} else if err != nil {
		return nil, fmt.Errorf("vrrp on %s: %w", o.Interface, err)
	}
	c := &Conn{opts: o, index: ifi.Index, raw: raw, wire: wireOf(o, raw), own: ownAddresses{link: ifi.Index}, drops: newDrops(o.Log)}
	if err := c.wire.setup(o, ifi); err != nil {
		raw.Close()
		return nil, fmt.Errorf("vrrp on %s: %w", o.Interface, err)
	}
	if o.Frames {
		if c.frames, err = openFrames(); err != nil {
			raw.Close()
			return nil, fmt.Errorf("vrrp on %s: %w", o.Interface, err)
		}
	}
	return c, nil
}

func wireOf(o Options, raw net.PacketConn) wire {
	if o.IPv6 {
		return newWire6(raw)
	}
	return newWire4(raw)
}

// step is one socket option.
type step struct {
	name string
	set  func() error
}

func apply(steps []step) error {
	for _, s := range steps {
		if err := s.set(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// Source is the address that adverts are sent from: the machine's primary address.
func (c *Conn) Source() netip.Addr { return c.opts.Source }

// Interface is the link's name.
func (c *Conn) Interface() string { return c.opts.Interface }

// Close ends Run too.
func (c *Conn) Close() error {
	err := c.raw.Close()
	c.closed.Do(func() {
		if c.frames != nil {
			err = errors.Join(err, c.frames.close())
		}
	})
	return err
}

// Stats is what was counted so far.
func (c *Conn) Stats() Stats {
	return Stats{Sent: c.sent.Load(), Received: c.taken.Load(), Dropped: c.drops.counts()}
}

// Send sends adverts, as one batch, to the group or to every peer. An error means that some were not
// sent; the others were.
func (c *Conn) Send(adverts ...vrrp.Advert) error {
	to := c.opts.destinations()
	from := c.wire.source(c.opts.Source, c.index)
	var wrong []error
	packets := make([]message, 0, len(adverts)*len(to))
	for _, a := range adverts {
		for _, dst := range to {
			b, err := a.Marshal(c.opts.Source, dst)
			if err != nil {
				wrong = append(wrong, err)
				break // as wrong for every other peer
			}
			packets = append(packets, message{Buffers: [][]byte{b}, OOB: from, Addr: c.opts.to(dst)})
		}
	}
	for len(packets) > 0 {
		n, err := c.wire.WriteBatch(packets, 0)
		if err != nil { // of the first one: the others may have better luck
			wrong = append(wrong, fmt.Errorf("send advert to %v: %w", packets[0].Addr, err))
			n = 1
		} else {
			c.sent.Add(uint64(n))
		}
		packets = packets[n:]
	}
	return errors.Join(wrong...)
}

// Run hands every advert that passes to take, one after the other, until ctx ends (which is no
// error) or the Conn is closed. What take was given it may keep. An advert of the other mode counts as
// dropped ([Elsewhere]), and is delivered nevertheless: it is the sign of a mistake.
func (c *Conn) Run(ctx context.Context, take func(vrrp.Heard)) error {
	if err := c.raw.SetReadDeadline(time.Time{}); err != nil { // a former Run left one
		return fmt.Errorf("receive adverts on %s: %w", c.opts.Interface, err)
	}
	stop := context.AfterFunc(ctx, func() { c.raw.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	packets := make([]message, batch)
	for i := range packets {
		packets[i].Buffers, packets[i].OOB = [][]byte{make([]byte, maxPacket)}, c.wire.space()
	}
	var arrived burst
	for {
		n, err := c.wire.ReadBatch(packets, 0)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			return fmt.Errorf("receive adverts on %s: %w", c.opts.Interface, err)
		}
		for _, p := range packets[:n] {
			r, d := c.inspect(p)
			if d == nil && !r.From.IsValid() {
				continue // an echo
			}
			if d != nil {
				c.drops.add(*d)
			} else {
				c.taken.Add(1)
			}
			if d == nil || r.OtherMode {
				take(r)
			}
		}
		time.Sleep(arrived.pause(time.Now(), n))
	}
}

// ours reports whether an address is this machine's alone. A virtual one isn't, even while it is up here: we never
// send from it, and FRR does, over IPv6.
func (c *Conn) ours(src netip.Addr) bool {
	return src == c.opts.Source || c.own.has(src) && !slices.Contains(c.opts.Virtual, src)
}

// meant reports whether a packet was sent to where this Conn expects adverts.
func (c *Conn) meant(p packet) bool {
	if len(c.opts.Peers) == 0 {
		return p.dst == c.opts.Group
	}
	return p.dst == c.opts.Source || c.opts.AnySource && c.own.has(p.dst) && !c.ours(p.src)
}

// inspect is RFC 9568 section 7.1, as far as it needs no virtual router: the advert in a packet, or why it
// is dropped. Order is policy: what isn't meant for us first, so that it can't raise other alarms.
// An echo that passes the same checks is handled here, and the result is empty.
func (c *Conn) inspect(m message) (vrrp.Heard, *drop) {
	p, err := c.wire.open(m)
	if err != nil {
		return vrrp.Heard{}, &drop{reason: Malformed, text: err.Error()}
	}
	out := func(why Reason, text string) (vrrp.Heard, *drop) { return vrrp.Heard{}, &drop{why, p.src, text} }
	unicast, least := len(c.opts.Peers) > 0, c.opts.leastTTL(p.src)
	switch {
	case !c.meant(p):
		r := c.stray(p)
		_, d := out(Elsewhere, fmt.Sprintf("sent to %v", p.dst))
		return r, d
	case c.ours(p.src):
		return out(OwnSource, "the source is an address of this node: a loop, or an address that is used twice")
	case unicast && !c.opts.AnySource && !slices.Contains(c.opts.Peers, p.src):
		return out(NotPeer, "the sender is not a configured peer")
	case p.ttl < least:
		return out(WrongTTL, fmt.Sprintf("ttl %d: the advert was routed farther than is allowed (%d is required)", p.ttl, least))
	}
	if e, ok := parseEcho(p.payload); ok {
		c.handleEcho(e, p.src)
		return vrrp.Heard{}, nil
	}
	a, err := vrrp.Parse(p.payload, p.src, p.dst)
	if err != nil {
		return out(Malformed, err.Error())
	}
	return vrrp.Heard{Advert: a, From: p.src, To: p.dst, Interface: c.opts.Interface}, nil
}

// stray is an advert that came by multicast to a unicast Conn, or the other way round: somebody is configured otherwise.
// It must be as well formed as any other; if it isn't, or was meant for others, the result is empty.
func (c *Conn) stray(p packet) vrrp.Heard {
	unicast := len(c.opts.Peers) > 0
	if p.ttl < mostTTL || unicast && p.dst != c.opts.Group || !unicast && !c.own.has(p.dst) || c.ours(p.src) {
		return vrrp.Heard{}
	}
	a, err := vrrp.Parse(p.payload, p.src, p.dst)
	if err != nil {
		return vrrp.Heard{}
	}
	return vrrp.Heard{Advert: a, From: p.src, To: p.dst, Interface: c.opts.Interface, OtherMode: true}
}
