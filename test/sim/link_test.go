package sim

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/vrrp"
)

// Segment carries the adverts of one group's virtual router between nodes, and loses some.
type Segment struct {
	w     *World
	links []*Link
	last  vrrp.Advert
	cut   bool // nothing gets through: a firewall drops VRRP
}

// Link is a process's socket on a segment.
type Link struct {
	segment *Segment
	p       *Process
	inbox   chan vrrp.Heard
}

func (w *World) segment(group string) *Segment {
	if w.segments[group] == nil {
		w.segments[group] = &Segment{w: w}
	}
	return w.segments[group]
}

func (s *Segment) link(p *Process) *Link {
	l := &Link{segment: s, p: p, inbox: make(chan vrrp.Heard, 64)}
	s.links = append(s.links, l)
	return l
}

func (l *Link) unplug() {
	l.segment.links = slices.DeleteFunc(l.segment.links, func(o *Link) bool { return o == l })
}

// Send is done when the advert is on the link; what becomes of it is the world's.
func (l *Link) Send(adverts ...vrrp.Advert) error {
	for _, a := range adverts {
		l.p.tell("adverts", func() { l.segment.carry(l, vrrp.Heard{Advert: a, From: l.p.n.address}) })
	}
	return nil
}

// Follow reports nothing, because the address never changes.
func (l *Link) Follow(context.Context, func(netip.Addr, error)) {}

func (s *Segment) carry(from *Link, h vrrp.Heard) {
	w := s.w
	if from != nil {
		s.last = h.Advert
	}
	for _, to := range s.links {
		if to == from || s.cut || !w.calm && w.chance(w.plan.LostAdverts) {
			continue
		}
		w.after(w.wire(), func() {
			to.p.hand(func() {
				select {
				case to.inbox <- h:
				default: // as a socket whose buffer is full
				}
			})
		})
	}
}

// Run hands the daemon what is heard.
func (l *Link) Run(ctx context.Context, deliver func(vrrp.Heard)) error {
	for {
		select {
		case h := <-l.inbox:
			deliver(h)
		case <-ctx.Done():
			return nil
		}
	}
}

// forge sends what somebody invents, for a while: farewells of the active router, and adverts of a
// router that comes before all others.
func (s *Segment) forge(long time.Duration) {
	w, until := s.w, s.w.now+long
	w.log("a stranger forges adverts for %v", long)
	var again func()
	again = func() {
		if w.now > until || w.calm {
			return
		}
		h := vrrp.Heard{Advert: s.last, From: netip.AddrFrom4([4]byte{10, 0, 0, 99})}
		h.Advert.Priority = []uint8{vrrp.PriorityReleased, 254, vrrp.PriorityOwner}[w.rng.IntN(3)]
		if w.chance(50) {
			h.From = w.nodes[w.rng.IntN(len(w.nodes))].address
		}
		if s.last.VRID != 0 {
			s.carry(nil, h)
		}
		w.after(w.upTo(time.Second), again)
	}
	again()
}
