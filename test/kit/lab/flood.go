package lab

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// Flood is what somebody on the link sends to a machine: adverts that are wrong in every way that there is, and
// adverts that are right but lie. Like the judge's, its frames are made by hand.
type Flood struct {
	Sent int
	Took time.Duration
}

// Rate is in packets per second.
func (f Flood) Rate() float64 { return float64(f.Sent) / f.Took.Seconds() }

// floodBurst is how many frames go out between two looks at the clock.
const floodBurst = 50

// Flood sends hostile adverts from the client's port until ctx ends: so many a second, or as many as this machine
// can. They go to the holder of the VIP; every hundredth goes to everybody, the standby among them.
func (l *Lab) Flood(ctx context.Context, holder string, rate int) (Flood, error) {
	var f Flood
	err := inside(l.Namespace(clientPort), func() error {
		s, err := openPacketSocket(nodeLink, 0)
		if err != nil {
			return err
		}
		defer s.close()
		to, _ := NodeNamed(holder)
		peer, _ := NodeNamed(Other(holder))
		frames := hostile(to, peer)
		began := time.Now()
		for pause := time.Duration(0); ctx.Err() == nil; f.Sent += floodBurst {
			for i := range floodBurst {
				if err := s.send(frames[(f.Sent+i)%len(frames)]); err != nil {
					return fmt.Errorf("flood: %w", err)
				}
			}
			pause = time.Duration(f.Sent)*time.Second/time.Duration(rate) - time.Since(began)
			if pause > time.Millisecond {
				time.Sleep(pause)
			}
		}
		f.Took = time.Since(began)
		return nil
	})
	return f, err
}

// hostile are the frames of one round. Their number and that of the kinds have no common divisor with the hundred, so that
// everybody hears every kind.
func hostile(holder, peer Node) [][]byte {
	const rounds = 501
	var frames [][]byte
	for i := range rounds {
		for _, k := range lies {
			to := macOf(holder.Addr)
			if len(frames)%100 == 0 {
				to = net.HardwareAddr{0x01, 0x00, 0x5e, 0, 0, 18}
			}
			p := lie{src: peer.Addr, ttl: 255, kind: 0x31, vrid: vrid, count: 1, interval: 100, addresses: []netip.Addr{VIP}, holder: holder.Addr, round: i}
			k(&p)
			frames = append(frames, p.frame(to))
		}
	}
	return frames
}

// lie is an advert of version 3 with every field open.
type lie struct {
	src, holder netip.Addr
	ttl         uint8
	kind        uint8 // version and type
	vrid        uint8
	priority    uint8
	count       uint8
	interval    uint16 // centiseconds
	addresses   []netip.Addr
	round       int

	spoil func(message []byte) []byte // after the checksum
}

// lies are the kinds. What isn't said is as the peer would send it.
var lies = []func(p *lie){
	func(p *lie) { p.priority = 255 },                                                  // the peer claims to own the addresses
	func(p *lie) { p.priority = 0 },                                                    // the peer gives up what it hasn't
	func(p *lie) { p.priority = 1 },                                                    // wants an answer
	func(p *lie) { p.priority, p.src = 255, outsider(p.round) },                        // from senders that don't exist
	func(p *lie) { p.priority, p.src = 0, outsider(p.round) },                          //
	func(p *lie) { p.priority, p.src = 255, p.holder },                                 // from the holder's own address
	func(p *lie) { p.priority, p.ttl = 255, 254 },                                      // routed
	func(p *lie) { p.priority, p.ttl, p.src = 255, 1, outsider(p.round) },              //
	func(p *lie) { p.priority, p.vrid = 255, uint8(p.round) },                          // every virtual router
	func(p *lie) { p.priority, p.vrid = 255, 0 },                                       // and the one that isn't
	func(p *lie) { p.priority, p.count, p.addresses = 255, 0, nil },                    // no addresses
	func(p *lie) { p.priority, p.count = 255, 255 },                                    // more than there are
	func(p *lie) { p.priority, p.interval = 255, 0 },                                   // all the time
	func(p *lie) { p.priority, p.interval, p.src = 200, 4095, outsider(p.round) },      // hardly ever
	func(p *lie) { p.priority, p.kind = 255, 0x21 },                                    // version 2, too short
	func(p *lie) { p.priority, p.kind = 255, 0x71 },                                    // version 7
	func(p *lie) { p.priority, p.kind = 255, 0x32 },                                    // type 2
	func(p *lie) { p.priority, p.addresses = 255, []netip.Addr{outsider(p.round)} },    // other addresses
	func(p *lie) { p.priority, p.spoil = 255, func(m []byte) []byte { return m[:5] } }, // cut off
	func(p *lie) { p.priority, p.spoil = 255, func(m []byte) []byte { return nil } },   //
	func(p *lie) { // a wrong checksum
		p.priority = 255
		p.spoil = func(m []byte) []byte { m[6] ^= 0xff; return m }
	},
	func(p *lie) { // as long as a packet can be
		p.priority = 255
		p.spoil = func(m []byte) []byte { return append(m, bytes.Repeat([]byte{0xff}, 1400)...) }
	},
}

func outsider(round int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 77, 0, byte(101 + round%150)})
}

// frame is the lie on the link, to a machine or to everybody.
func (p lie) frame(to net.HardwareAddr) []byte {
	group := netip.AddrFrom4([4]byte{224, 0, 0, 18})
	src, dst := p.src.As4(), group.As4()
	m := []byte{p.kind, p.vrid, p.priority, p.count, 0, 0, 0, 0}
	binary.BigEndian.PutUint16(m[4:], p.interval)
	for _, a := range p.addresses {
		b := a.As4()
		m = append(m, b[:]...)
	}
	pseudo := append(append(src[:], dst[:]...), 0, 112, 0, byte(len(m)))
	binary.BigEndian.PutUint16(m[6:], checksum(append(pseudo, m...)))
	if p.spoil != nil {
		m = p.spoil(m)
	}
	ip := make([]byte, 20)
	ip[0], ip[1], ip[8], ip[9] = 0x45, 0xc0, p.ttl, 112
	binary.BigEndian.PutUint16(ip[2:], uint16(len(ip)+len(m)))
	copy(ip[12:], src[:])
	copy(ip[16:], dst[:])
	binary.BigEndian.PutUint16(ip[10:], checksum(ip))
	f := append(append(append([]byte{}, to...), macOf(clientAddr)...), 0x08, 0x00)
	return append(append(f, ip...), m...)
}
