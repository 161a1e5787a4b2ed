package claim

import (
	"cmp"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// For an heir, a promise is a beat that the ledger doesn't have: its watch of the holder begins
// anew. No promise needs a disk, because a process that starts begins every watch anew, too.

// PromiseRequest is what a holder sends to an heir.
type PromiseRequest struct {
	Boot arbiter.Boot `json:"boot"`
	Era  uint64       `json:"era"`  // of its ledger, see [arbiter.Record.Era]
	Beat uint64       `json:"beat"` // its newest one that it knows to be agreed
	Up   int          `json:"up"`   // how many protected groups it has up
}

// Promise is an heir's answer. Without a Refusal it takes nothing from that holder for a lease.
type Promise struct {
	Boot    arbiter.Boot `json:"boot"` // the heir's
	Refusal string       `json:"refusal,omitempty"`
}

// Promise gives a promise by the newest record, or says why not. A process that has seen no record
// yet has nothing to note: its watches begin later.
func (s *Shared) Promise(now time.Duration, r arbiter.Record, req PromiseRequest, ttl, margin time.Duration) (refusal string) {
	if r.Index == 0 {
		return ""
	}
	node := req.Boot.Node
	p := s.Pulses[node]
	_, fenced := r.OpenFence(node)
	held, suspected := involvement(r, req.Boot)
	switch {
	case r.Era() != req.Era:
		return "the ledger was restored or moved"
	case !r.Current(req.Boot):
		return "the ledger has another boot of " + node + ", or has this one as dead"
	case fenced:
		return node + " is being fenced"
	case held < req.Up && p.Node.Beat > req.Beat && s.Outage.outlasts(now, p, ttl, margin):
		return node + " has a group up that it no longer holds"
	case held+suspected > req.Up && s.Outage.outlasts(now, p, ttl, margin):
		return "a group of " + node + " is down, and can fail over"
	}
	p.PromisedAt, p.PromisedUp = now, req.Up
	s.Pulses[node] = p
	return ""
}

// involvement counts the groups of which a boot is the holder, and the suspect.
func involvement(r arbiter.Record, b arbiter.Boot) (held, suspected int) {
	for _, g := range r.Groups {
		switch b {
		case g.Holder:
			held++
		case g.Suspect:
			suspected++
		}
	}
	return held, suspected
}

// outlasts reports whether the ledger works for this node, and has done so for longer than another
// node needs to beat.
func (o Outage) outlasts(now time.Duration, p Pulse, ttl, margin time.Duration) bool {
	return o.agreed && now < o.sent+ttl && o.sent >= max(p.SilentAt(ttl, margin), o.HeardBy(p, ttl, margin))
}

// ExpiresAt is when the node's lease is over, as far as it rests on its beats or on our promises.
func (p Pulse) ExpiresAt(ttl, margin time.Duration) time.Duration {
	return max(p.At, p.PromisedAt) + TakeoverFrom(p.Node, ttl, margin)
}

// keptUntil is when every promise has run out that this node may have given to the boot behind a
// group's [arbiter.Promise]. Up to its first record, this process or a former one may have given
// any number that nobody remembers.
func (p Pulses) keptUntil(g *arbiter.Group, firstRecord, ttl, margin time.Duration) time.Duration {
	if g.Promise == (arbiter.Promise{}) {
		return 0
	}
	last := firstRecord
	for name, pulse := range p {
		if name == g.Suspect.Node || g.Promise.Heirs == "" {
			last = max(last, pulse.PromisedAt)
		}
	}
	return last + Takeover(max(ttl, g.Promise.TTL()), margin)
}

// promises are the pulses that have this node's promises.
func (f *facts) promises() Pulses {
	if f.cfg.Shared == nil || f.cfg.Shared.Pulses == nil {
		return f.pulses
	}
	return f.cfg.Shared.Pulses
}

// expiresAt is [Pulse.ExpiresAt] of a node.
func (f *facts) expiresAt(node string) time.Duration {
	return max(f.pulses[node].At, f.promises()[node].PromisedAt) + f.takeover(node)
}

// expired reports whether a node renews neither by its beats nor by our promises.
func (f *facts) expired(node string, now time.Duration) bool {
	return f.still(node, now) && now >= f.expiresAt(node)
}

// keptUntil is [Pulses.keptUntil] of the group.
func (f *facts) keptUntil() time.Duration {
	return f.promises().keptUntil(&f.from, f.firstSeen, f.cfg.TTL, f.cfg.Margin)
}

// WhyNoHeir says why a node may not take a group whose holder is silent. It is zero if it may.
func WhyNoHeir(r arbiter.Record, g arbiter.Group, node string) problem.Problem {
	heirs := r.HeirsOf(g)
	if !heirs.Exclude(node) {
		return problem.Problem{}
	}
	holder := cmp.Or(g.Holder.Node, g.Suspect.Node)
	p := problem.Problem{
		Code: problem.ReasonNoHeir, Node: holder, Remedy: "if " + holder + " is certainly off", Command: confirm(holder),
		What: holder + " may hold it without the ledger, which only " + strings.Join(heirs.Names(), " or ") + " can know",
	}
	if !g.Accept.Takes(arbiter.OperatorAttested) {
		p.Remedy, p.Command = "to cut its power", problem.Solevip("fence", "off", holder, "--force")
	}
	return p
}

// lapse reports to the ledger that this heir's promises to a former boot have run out, or is nil.
// It does so even if it doesn't want the group, or the new boot would wait for ever.
func (f *facts) lapse(now time.Duration) Action {
	g, self := &f.from, f.cfg.Self
	if g.Promise.Heirs == "" || g.Promise.Heirs.Exclude(self.Node) || !f.rec.AwaitsHeir(*g) || !f.rec.Current(self) || f.rec.Sealed() || now < f.keptUntil() {
		return nil
	}
	return Propose{arbiter.Clear{Group: f.fromName, Boot: self, Epoch: g.Epoch, Suspect: g.Suspect, Evidence: arbiter.NewBoot}}
}

// awaitsPromise reports whether a former boot of a node may still renew by a promise of this one.
func (c *Cycler) awaitsPromise(s Situation, node string) bool {
	for _, g := range s.Record.Groups {
		if g.Suspect.Node == node && s.Now < s.Pulses.keptUntil(&g, c.firstSeen, c.TTL, c.Margin) {
			return true
		}
	}
	return false
}
