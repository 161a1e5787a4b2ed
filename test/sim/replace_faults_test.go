package sim

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// withReplacements is a world in which standbys are often replaced, and less else goes wrong.
func withReplacements(p *Plan) {
	withDatabases(p)
	p.Members, p.Replacements, p.Faults, p.Orders = 3, 8, p.Faults/10, 0
	p.Prompt, p.TimeOuts, p.Reloads, p.Rewinds, p.Copies = p.Seed%4 == 0, p.Seed%7 < 3, true, true, 10
	if p.Seed%11 < 2 {
		p.Members = 4
	}
	if p.Seed%13 < 8 {
		p.AloneAfter = defaultAloneAfter
	}
}

const defaultAloneAfter = 5 * time.Second

// trio is the members by their roles before a replacement.
type trio struct {
	*World
	d                      *Data
	primary, former, third *Server
}

func (d *Data) trio() (t trio, ok bool) {
	t = trio{World: d.w, d: d, primary: d.named(d.record.Data.Primary), former: d.named(d.record.Data.Standby)}
	t.third = d.servers[slices.IndexFunc(d.servers, func(s *Server) bool { return s != t.primary && s != t.former })]
	return t, t.former != nil
}

func (d *Data) sowReplacements() {
	w := d.w
	for range w.plan.Replacements {
		w.queue.add(w.between(6*time.Second, w.plan.Storm-5*time.Second), func() {
			if t, ok := d.trio(); ok {
				t.provoke(w.upTo(min(10*time.Second, w.plan.Storm-w.now)))
				if w.chance(25) {
					t.delayProposal()
				}
				if w.chance(60) {
					t.interruptAtDrop(w.now + 3*time.Second)
				}
			}
		})
	}
}

// provoke gives the primary a reason to replace its standby.
func (t trio) provoke(long time.Duration) {
	switch t.rng.IntN(6) {
	case 0:
		t.former.die("crashes")
	case 1:
		t.former.cutLink(long)
	case 2:
		t.former.orderStop(long / 4)
		t.after(long, t.former.undoStop)
	case 3:
		t.setOutOfService(t.former.n, true)
		t.after(long, func() { t.keepInService(t.former.n) })
	default:
		t.switchover(t.primary.n, t.third.n, t.d.group)
		t.settles = max(t.settles, t.now+20*time.Second)
		t.after(3*time.Second, func() {
			if t.third.serves() {
				t.audit.MovedToThird++
			}
		})
	}
}

// delayProposal has the next command that names a standby arrive late, perhaps after another fault.
func (t trio) delayProposal() {
	t.ledger.delays = func(c arbiter.Command, deliver func()) bool {
		if _, is := c.(arbiter.AddStandby); !is || t.now > t.plan.Storm-5*time.Second {
			return false
		}
		long := t.upTo(5 * time.Second)
		t.ledger.delays = nil
		t.stir(long + retried)
		t.after(long, deliver)
		t.after(t.upTo(long), func() { t.interruptAtDrop(0) })
		return true
	}
}

// interruptAtDrop has a fault strike one of the three soon after the ledger has dropped the standby.
func (t trio) interruptAtDrop(latest time.Duration) {
	if t.d.record.Data.Standby != "" {
		if t.now < latest {
			t.after(5*time.Millisecond, func() { t.interruptAtDrop(latest) })
		}
		return
	}
	s, long := []*Server{t.primary, t.former, t.third}[t.rng.IntN(3)], t.upTo(6*time.Second)
	faults := []func(){
		t.fault(s.n, t.d.group), s.n.reload,
		func() { s.suffers(t.rng.IntN(4), long) },
		func() { t.third.cutLink(long) },
		func() { t.third.mute(long) },
		func() { t.cut(s.n, t.rng.IntN(3), long) },
		func() { t.outage(long) },
		func() { t.freeze(s.n, long) },
		func() { s.n.kill("daemon killed"); t.after(long/3, s.n.start) },
	}
	t.after(t.upTo(50*time.Millisecond), faults[t.rng.IntN(len(faults))])
}

func (s *Server) cutLink(long time.Duration) {
	s.note("doesn't reach its source for %v", long)
	s.linkCut = s.n.w.now + long
}

func (s *Server) mute(long time.Duration) {
	s.note("loses its acknowledgements for %v", long)
	s.muteUntil = s.n.w.now + long
}

func (w *World) setOutOfService(n *Node, on bool) {
	if p := w.anyone(nil); p != nil {
		p.request(func(ctx context.Context) error {
			return p.OutOfService(ctx,
				api.OutOfServiceRequest{Node: n.name, On: on, Operator: "ann", Reason: "patches"})
		})
	}
}

// keepInService also undoes a late copy of the command that took the node out.
func (w *World) keepInService(n *Node) {
	for at := time.Duration(0); w.now+at < w.plan.Storm+recovery; at += 3 * time.Second {
		w.after(at, func() {
			if w.ledger.record.Nodes[n.name].OutOfService != "" {
				w.setOutOfService(n, false)
			}
		})
	}
}
