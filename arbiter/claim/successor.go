package claim

import (
	"cmp"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// A successor treats its promise as a renewal that the ledger doesn't have: its wait for the holder
// starts again. No promise is written to disk, because a new process starts every wait again, too.

// PromiseRequest is what a holder sends to a successor.
type PromiseRequest struct {
	Boot     arbiter.Boot `json:"boot"`
	Era      uint64       `json:"era"`  // of its ledger, see [arbiter.Record.Era]
	Renewals uint64       `json:"beat"` // its count of renewals, as of the newest that it knows to be agreed
	Up       int          `json:"up"`   // how many protected groups it has up
}

// Promise is a successor's answer. Without a Refusal, it takes no group from that holder for the
// length of a lease.
type Promise struct {
	Boot    arbiter.Boot `json:"boot"` // the successor's
	Refusal string       `json:"refusal,omitempty"`
}

// Promise gives a promise by the newest record, or says why not. A process that has seen no record
// yet has no watch to restart: they all begin later.
func (s *Shared) Promise(now time.Duration, r arbiter.Record, req PromiseRequest, ttl, margin time.Duration) (refusal string) {
	if r.Index == 0 {
		s.notePromise(now, req)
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
		return node + " has registered again after a reboot, or was declared dead"
	case p.At == p.Began && p.Node.Renewals < req.Renewals: // it never renewed in this ledger, which may be a backup
		return "the member declined, because its copy of the cluster state is older than that of " + node
	case s.lostRenewal(req, ttl):
		return "the ledger has lost the last lease renewal of " + node
	case fenced:
		return node + " is being fenced"
	case held < req.Up && p.Node.Renewals >= req.Renewals: // our record has all its takes
		return node + " has a group up that it no longer holds"
	case s.Outage.outlasts(now, p, ttl, margin) && now >= p.ExpiresAt(ttl, margin): // a late request
		return "the lease of " + node + " has expired"
	case held+suspected > req.Up && s.Outage.outlasts(now, p, ttl, margin):
		return "a group of " + node + " is down, and can fail over"
	}
	p.PromisedAt, p.PromisedUp = now, req.Up
	s.Pulses[node] = p
	s.notePromise(now, req)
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
// node needs to renew.
func (o Outage) outlasts(now time.Duration, p Pulse, ttl, margin time.Duration) bool {
	return o.agreed && now < o.sent+ttl && o.sent >= max(p.SilentAt(ttl, margin), o.HeardBy(p, ttl, margin))
}

// ExpiresAt is when the node's lease is over, as far as it rests on its renewals or on our
// promises.
func (p Pulse) ExpiresAt(ttl, margin time.Duration) time.Duration {
	return max(p.At, p.PromisedAt) + TakeoverFrom(p.Node, ttl, margin)
}

// keptUntil is when this node's promises to a group's superseded suspect have run out. Up to its first
// record, this process or a former one may have given some that nobody remembers.
func (p Pulses) keptUntil(g *arbiter.Group, firstRecord, ttl, margin time.Duration) time.Duration {
	if g.Promise.Successors == "" {
		return 0
	}
	return max(firstRecord, p[g.Suspect.Node].PromisedAt) + Takeover(max(ttl, g.Promise.TTL()), margin)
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

// expired reports whether a node renews neither in the ledger nor by our promises.
func (f *facts) expired(node string, now time.Duration) bool {
	return f.still(node, now) && now >= f.expiresAt(node)
}

// keptUntil is when no boot can renew the group by promises any more, although it is not the holder.
func (f *facts) keptUntil() time.Duration {
	switch g := &f.from; {
	case g.Promise.Successors != "":
		return f.promises().keptUntil(g, f.firstSeen, f.cfg.TTL, f.cfg.Margin)
	case g.Promise.TTLMS > 0: // successors that have the ledger refuse within a renewal interval
		ttl := max(f.cfg.TTL, g.Promise.TTL())
		return f.promiseSeen + RenewInterval(ttl) + Takeover(ttl, f.cfg.Margin)
	case g.Evidence == arbiter.OperatorAttested && f.rec.Nodes[g.Previous].Fenced && f.promises()[g.Previous].PromisedAt > 0:
		return f.promises()[g.Previous].PromisedAt + f.takeover(g.Previous) // the operator asked a node that gave none
	}
	return 0
}

// WhyNoSuccessor says why a node may not take a group whose holder is silent. It is zero if it may.
func WhyNoSuccessor(r arbiter.Record, g arbiter.Group, node string) problem.Problem {
	successors := r.SuccessorsOf(g)
	if !successors.Exclude(node) {
		return problem.Problem{}
	}
	holder := cmp.Or(g.Holder.Node, g.Suspect.Node)
	p := problem.Problem{
		Code: problem.ReasonNoSuccessor, Node: holder, Remedy: "if " + holder + " is certainly off", Command: confirm(holder),
		What: holder + " may still hold the group in failsafe mode, which only " + strings.Join(successors.Names(), " or ") + " can rule out",
	}
	if !g.Accept.Takes(arbiter.OperatorAttested) {
		p.Remedy, p.Command = "to power off "+holder, problem.Solevip("fence", "off", holder, "--force")
	}
	return p
}

// lapse reports to the ledger that this successor's promises to a former boot have run out, or is
// nil. It does so even for a group that it can't take, or the new boot would wait for ever.
func (c *Cycler) lapse(s Situation) Action {
	var first string
	for name, g := range s.Record.Groups {
		if g.Promise.Successors == "" || g.Promise.Successors.Exclude(c.Self.Node) || first != "" && name > first {
			continue
		}
		if s.Record.AwaitsSuccessor(g) && s.Now >= s.Pulses.keptUntil(&g, c.firstSeen, c.TTL, c.Margin) {
			first = name
		}
	}
	if first == "" {
		return nil
	}
	g := s.Record.Groups[first]
	return Propose{arbiter.Clear{Group: first, Boot: c.Self, Epoch: g.Epoch, Suspect: g.Suspect, Evidence: arbiter.NewBoot}}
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
