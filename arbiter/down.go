package arbiter

import (
	"slices"
	"strings"
)

// Between its take and its first address a group has a holder, and nobody answers for it: a former holder is being fenced, or a
// hook runs. The ledger tells that by [Node.Down], so that every node can say who really has a group up.

// Up reports whether a group's holder said, with its last beat, that the addresses are up. Whether it still beats is for
// the reader to watch.
func (r Record) Up(group string) bool {
	g := r.Groups[group]
	n := r.Nodes[g.Holder.Node]
	return !g.Holder.IsZero() && g.Suspect.IsZero() && n.Boot == g.Holder && !n.Fenced && !n.IsDown(group)
}

// IsDown reports whether a group that the node's boot holds is not up.
func (n Node) IsDown(group string) bool {
	// The list is in order, and is asked for each of thousands of groups: halve it.
	for list := n.Down; list != ""; {
		begin := strings.LastIndexByte(list[:len(list)/2], ' ') + 1
		name, after, _ := strings.Cut(list[begin:], " ")
		switch {
		case name == group:
			return true
		case name < group:
			list = after
		default:
			list = list[:max(begin-1, 0)]
		}
	}
	return false
}

// withDown returns the record with a node's Down replaced.
func (r Record) withDown(node, down string) Record {
	n := r.Nodes[node]
	if n.Down == down {
		return r
	}
	n.Down = down
	return r.withNode(node, n)
}

// Down is the text of [Node.Down] for groups.
func Down(groups ...string) string {
	slices.Sort(groups)
	return strings.Join(slices.Compact(groups), " ")
}

// HeldBy names the groups that a boot holds, in order.
func (r Record) HeldBy(b Boot) []string {
	var out []string
	for name, g := range r.Groups {
		if g.Holder == b && !b.IsZero() {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}
