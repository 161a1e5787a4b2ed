package sim

import (
	"context"
	"net/netip"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

func (h holding) Backlog(ctx context.Context) (dbstate.Backlog, error) {
	var b dbstate.Backlog
	s := h.s
	err := h.p.wait(ctx, "database", s.data.group+" backlog", func(answer func()) {
		if !s.works() {
			return
		}
		for _, c := range s.commits {
			b.Waiters = append(b.Waiters, dbstate.Waiter{Port: uint16(s.log[c.at-1]), Position: uint64(c.at)})
		}
		for _, r := range s.replicas() {
			b.Streams = append(b.Streams, dbstate.Stream{
				To: netip.AddrPortFrom(r.n.address, replicaPort), Delivered: uint64(min(s.n.w.now, s.data.bulk) / 100),
			})
		}
		answer()
	})
	if err != nil {
		return dbstate.Backlog{}, err
	}
	return b, nil
}

func (h holding) HoldOnly(ports []uint16, until time.Duration) error {
	return h.guard("hold only", func(k *held) {
		answers := k.answers
		k.on, k.answers, k.only, k.until = true, nil, ports, h.s.n.clock.When(until)
		for _, a := range answers {
			h.s.send(a)
		}
	})
}

func (k held) all(now time.Duration) bool { return k.on && now >= k.until }

// staysUnread is the invariant for a cancelled commit. A second later no hold is narrowed unless the
// standby has that commit, because a retry would find its row and succeed.
func (s *Server) staysUnread(c *commit) {
	w, runCount := s.n.w, s.runCount
	w.after(queryTimeOut, func() {
		if s.works() && s.runCount == runCount && s.waits && s.ended < c.at && w.now < s.n.kernel.held.until {
			w.fail("G7", "clients of %s can read a cancelled commit that no standby has", s.n.name)
		}
	})
}

// duringBulk is a story in which something befalls a primary after its standby has received one write
// for much longer than alone_after. The primary then dies.
func duringBulk(befall func(*Node)) func(*World) {
	return func(w *World) {
		primary, ok := w.paired()
		if !ok {
			return
		}
		w.runTo(w.now + 3*time.Second)
		d, before := w.data[0], w.ledger.record.Groups["g1"].Data.Standby
		d.bulk = w.now + time.Minute
		w.runTo(w.now + w.between(8*time.Second, 9*time.Second))
		if is := w.ledger.record.Groups["g1"].Data.Standby; is != before || w.now >= primary.kernel.held.until {
			w.fail("story", "during a large write the standby is %q, and the hold is %+v", is, primary.kernel.held)
		}
		befall(primary)
		d.hastyWrite()
		w.runTo(w.now + 2100*time.Millisecond)
		d.bulk = 0
		w.dies(primary)
	}
}

var (
	cancelsDuringBulk = duringBulk(func(*Node) {})
	crashesDuringBulk = duringBulk(func(n *Node) { n.kill("daemon killed") })
)
