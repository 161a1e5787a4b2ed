package daemon

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
)

// Two things mean that a failover will not happen, or does not: a group is unprotected when this
// node could not take it over from a peer, and blocked when its suspect could not be proved harmless.
// Both are shown in the status while they last, and logged when they begin and end.

// databaseKind is a danger to the data behind a group.
const databaseKind = "at risk of losing writes"

// danger is one group that is unprotected or blocked, and because of which node.
type danger struct{ group, kind, node string }

// dangers says why each of them is.
type dangers map[danger]string

// dangers are those of all groups.
func (v *view) dangers() dangers {
	out := dangers{}
	for _, g := range v.groups {
		for _, n := range v.o.Nodes {
			if why := v.unreachable(g, n.Name); why != "" {
				out[danger{g.o.Name, "unprotected", n.Name}] = why
			}
		}
		ledger := v.ledgerOf(g)
		if why := v.blocked(ledger); why != "" {
			out[danger{g.o.Name, "blocked", ledger.Suspect.Node}] = why
		}
		v.contests(g, out)
		v.astray(g, out)
		for _, why := range v.databaseWarnings(g) {
			out[danger{g.o.Name, databaseKind, why}] = why
		}
	}
	return out
}

func (x danger) String() string { return fmt.Sprintf("group %s is %s", x.group, x.kind) }

// report logs which ones began and which ended since it was otherwise.
func (is dangers) report(was dangers, log *slog.Logger, n *notices) {
	for x, why := range is {
		if _, known := was[x]; known {
			continue
		}
		log.Warn(x.String(), "target", x.node, "reason", why)
		if x.kind == contestedKind || x.kind == databaseKind || x.kind == unreachableKind {
			n.alarm(x.group, x.String()+": "+why)
		}
	}
	for x := range was {
		if _, lasts := is[x]; !lasts {
			log.Info(x.String()+" no more", "target", x.node)
		}
	}
}

// ledgerOf is what this node last saw of a group's agreement.
func (v *view) ledgerOf(g *group) arbiter.Group {
	if g.o.Member {
		return g.machine.View().Group
	}
	return v.record.Groups[g.o.Name]
}

// unprotected says why this node could not take a group over, for each peer that it couldn't take it from.
func (v *view) unprotected(g *group) []string {
	var out []string
	for _, n := range v.o.Nodes {
		if why := v.unreachable(g, n.Name); why != "" {
			out = append(out, why)
		}
	}
	return out
}

// unreachable says why a group could not be taken over from a node, or "".
func (v *view) unreachable(g *group, node string) string {
	_, member := g.o.Priority[node]
	fault := v.paths[node].fault
	switch {
	case g.o.Protection != arbiter.ProtectFence || !g.o.Member || !member || node == v.o.Node:
		return ""
	case slices.ContainsFunc(v.o.Nodes, func(n Node) bool { return n.Name == node && v.watched(g, n) }):
		return ""
	case v.o.Fencing[node] == nil:
		return fmt.Sprintf("no fence device of %s is known here; name one under fencing.%s", node, node)
	case fault != nil:
		return fmt.Sprintf("no fence path to %s works (%v); repair it, then: solevip fence test %s", node, fault, node)
	}
	return ""
}

// blocked says why nobody may take a group: its suspect must not be fenced, or the last fence of it
// that ended, failed.
func (v *view) blocked(g arbiter.Group) string {
	if g.Suspect.IsZero() || g.Protection != arbiter.ProtectFence {
		return ""
	}
	if why := v.spared(g.Suspect.Node, g); why != "" {
		return why
	}
	for _, f := range slices.Backward(v.record.Fences) {
		switch {
		case f.Target != g.Suspect || f.State == arbiter.FenceOpen:
		case f.State == arbiter.FenceFailed:
			return fmt.Sprintf("%s is not proved off (%s: %s); mend its fence device, or, if it is certainly off: solevip fence confirm %s",
				f.Target.Node, f.Outcome, f.Detail, f.Target.Node)
		default:
			return ""
		}
	}
	return ""
}

// spared says why nobody may fence a group's suspect on a node, or "". A daemon that was just
// started may still answer for its former one.
func (v *view) spared(node string, g arbiter.Group) string {
	p, patience := v.pulses[node], v.o.TTL
	if p.Node.Boot.Space() != g.Suspect.Space() { // it waits for the end of that one's lease
		patience += claim.TakeoverFrom(p.Node, v.o.TTL, v.o.Margin)
	}
	if p.Node.Boot.Follows(g.Suspect) && v.now < p.Began+patience {
		return ""
	}
	return claim.Spared(v.record, g, v.o.Node, v.now >= v.silentAt(node))
}
