// Package outage says what becomes of groups when an operator takes a node away: which node takes
// each, or why none would. Dry runs show its answer, and commands warn by it.
//
// It reads the forecast in a status. The ledger alone decides who really takes a group.
package outage

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
)

// Change is what a command does to a node.
type Change struct {
	Node string
	// Off says that it loses its power, and the ledger its vote.
	Off bool
	// File is set for a reload, after which the node keeps the groups that the file still gives it.
	File *File
}

// Move is what becomes of one group.
type Move struct {
	Group api.Group
	To    string // the node that takes it; "" when none would
	Why   string // why none would
	// Doubt is why To may fail to serve the group, or zero.
	Doubt api.Problem
	// Down says that the group is up now, and would not be afterwards.
	Down bool
	// Unheard says that the answer counts on a node which has not beaten since the question was
	// asked. The caller asks again until that has ended.
	Unheard bool
	// Unproved says that a database's partner may yet be proved complete.
	Unproved bool
	// Waits says that a writer on standby serves on until a partner is ready.
	Waits bool
}

// Warns reports whether the operator must be warned before the change.
func (m Move) Warns() bool { return m.Down || !m.Doubt.IsZero() }

// Plan lists the groups that a change takes from their holders. The status was taken some time
// after the question was asked; a beat of that time is fresh proof of life.
func Plan(s api.Status, c Change, waited time.Duration) []Move {
	p := planner{s, c, waited}
	moves := []Move{}
	quorum, unheard := p.quorumAfter()
	for _, g := range s.Groups {
		m := Move{Group: g}
		switch protected := g.Protection != vrrp; {
		case protected && !quorum && g.Holder != "":
			m.Why = "without " + c.Node + " there would be no quorum"
		case p.loses(g):
			m = p.move(g)
			m.Unheard = m.Unheard || protected && unheard
		case protected && unheard && g.Holder != "", p.standsBy(g) && !p.keeps(g) && !p.isHeard(g.Holder):
			m.To, m.Unheard = g.Holder, true
		default:
			continue
		}
		m.Down = m.To == "" && p.isUp(g)
		m.Waits = m.Down && m.Unproved && g.Holder == c.Node && !c.Off && c.File == nil
		moves = append(moves, m)
	}
	return moves
}

const (
	vrrp = "vrrp"
	// patience is how long a node may be unheard before it counts as silent, however long the ttl is.
	// Renewals are 15 s apart at most.
	patience = 20 * time.Second
)

type planner struct {
	api.Status
	change Change
	waited time.Duration
}

// loses reports whether the node has a group, or is about to get it, and won't keep it. The active
// router of a vrrp group may be any member that can be, unless this node hears it and knows its name.
func (p planner) loses(g api.Group) bool {
	node := p.change.Node
	unnamed := g.Holder == "" && !slices.Contains(g.Members, p.Node) ||
		g.Holder != "" && node != p.Node && !slices.Contains(g.Members, g.Holder)
	holds := g.Holder == node || g.Protection == vrrp && unnamed && p.candidate(g, node).Handover != api.HandoverImpossible
	return (holds || p.isNext(g)) && !p.keeps(g)
}

// standsBy reports whether the node could take a group that is free, or that another member holds.
func (p planner) standsBy(g api.Group) bool {
	node := p.change.Node
	switch {
	case g.Holder == node, g.Holder != "" && !slices.Contains(g.Members, g.Holder):
		return false
	case g.Protection != vrrp && !p.Quorum:
		return false
	}
	return p.candidate(g, node).Handover != api.HandoverImpossible
}

// isNext reports whether the node could take a group whose holder is gone, or is handing it over.
func (p planner) isNext(g api.Group) bool {
	return p.standsBy(g) && (g.Holder == "" || p.whyDead(g.Holder) != "" || p.machine(g.Holder).OutOfService != "")
}

// keeps reports whether a reload leaves a group with the node. One that is renamed is taken anew,
// which a sealed ledger refuses.
func (p planner) keeps(g api.Group) bool {
	file := p.change.File
	if file == nil || p.Sealed && g.Protection != vrrp && file.byName[g.Name] == nil {
		return false
	}
	return slices.Contains(file.Members(g), p.change.Node)
}

// isUp reports whether a group is up, or about to be. One whose holder is dead loses nothing,
// unless the node would have taken it.
func (p planner) isUp(g api.Group) bool {
	if g.Protection == vrrp {
		return true
	}
	return p.Quorum && p.whyDead(g.Holder) == "" || p.isNext(g)
}

// move finds the first member that can take a group.
func (p planner) move(g api.Group) Move {
	if p.Sealed && g.Protection != vrrp {
		return Move{Group: g, Why: "the ledger is sealed for a migration"}
	}
	m, members := Move{Group: g}, byWeights(g, g.Members)
	if file := p.change.File; file != nil {
		if members = file.Members(g); len(members) == 0 {
			return Move{Group: g, Why: "the new configuration has no group with these VIPs"}
		}
	}
	var reasons []string
	for _, node := range members {
		if node == p.change.Node {
			continue
		}
		switch c := p.candidate(g, node); {
		case m.To != "" && p.Maintenance != nil && len(g.Services) > 0:
			return m // in maintenance mode, a member whose service fails to start keeps the group
		case c.Handover == api.HandoverPossible:
			return Move{Group: g, To: node, Unheard: !p.isHeard(node)}
		case c.Handover == api.HandoverDoubtful && m.To == "":
			m.To, m.Doubt, m.Unheard = node, c.HandoverObstacle, !p.isHeard(node)
		default:
			m.Unproved = m.Unproved || c.Handover == api.HandoverDelayed
			reasons = append(reasons, c.HandoverObstacle.What)
		}
	}
	if m.To == "" {
		m.Why = cmp.Or(strings.Join(slices.Compact(reasons), "; "), "the group has no other member")
	}
	return m
}

// byWeights orders a group's members by the priorities that their checks give them now.
func byWeights(g api.Group, members []string) []string {
	priority := map[string]uint8{}
	for _, c := range g.Candidates {
		priority[c.Node] = c.Priority
	}
	return slices.SortedStableFunc(slices.Values(members), func(a, b string) int { return cmp.Compare(priority[b], priority[a]) })
}

// candidate returns the daemon's forecast for a member. It adds only what the daemon can't know: the
// change, and how long the command has waited for the member.
func (p planner) candidate(g api.Group, node string) api.Candidate {
	all := g.Candidates
	i := slices.IndexFunc(all, func(c api.Candidate) bool { return c.Node == node })
	c := api.Candidate{Node: node, Handover: api.HandoverImpossible}
	switch dead := p.whyDead(node); {
	case i < 0:
		c.HandoverObstacle.What = node + " is a member only in the new configuration, so it must be reloaded first"
	case dead != "":
		c.HandoverObstacle.What = dead
	case p.change.Off && all[i].CanTakeOver: // a power cut causes a failover, which waits for nothing
		c.Handover = api.HandoverPossible
	default:
		return all[i]
	}
	return c
}

// whyDead says why a node counts as dead, or "". Without a quorum no beats are seen, and backup
// routers are silent, so nothing is known.
func (p planner) whyDead(node string) string {
	switch n := p.machine(node); {
	case !p.Quorum:
		return ""
	case n.Fenced:
		return node + " was fenced, or confirmed dead"
	case node == p.Node:
		return ""
	case n.RenewalAgeMS < 0:
		return node + " has never renewed its lease"
	case n.Silent || p.waited >= patience && !p.isHeard(node):
		return node + " is not responding"
	}
	return ""
}

// quorumAfter reports whether the embedded ledger keeps a quorum, and whether that counts on voters
// that were not heard since the question.
func (p planner) quorumAfter() (kept, unheard bool) {
	if v := p.machine(p.change.Node).Voter; !p.change.Off || !p.Quorum || v == nil || !*v {
		return true, false
	}
	var voters []string
	for _, n := range p.Nodes {
		if n.Voter != nil && *n.Voter {
			voters = append(voters, n.Name)
		}
	}
	isAlive := func(node string) bool { return !p.machine(node).Failsafe && p.whyDead(node) == "" }
	dead, kept := verdict.QuorumWithout(voters, p.change.Node, isAlive)
	deadOrUnheard, certain := verdict.QuorumWithout(voters, p.change.Node, func(node string) bool {
		return isAlive(node) && p.isHeard(node)
	})
	return kept, !certain && len(deadOrUnheard) > len(dead)
}

// isHeard reports whether a node has beaten since the question, as far as beats are seen at all.
func (p planner) isHeard(node string) bool {
	n := p.machine(node)
	return !p.Quorum || node == p.Node || n.Failsafe || n.RenewalAgeMS <= p.waited.Milliseconds()
}

func (p planner) machine(name string) api.Machine {
	if i := slices.IndexFunc(p.Nodes, func(n api.Machine) bool { return n.Name == name }); i >= 0 {
		return p.Nodes[i]
	}
	return api.Machine{Name: name, RenewalAgeMS: -1}
}
