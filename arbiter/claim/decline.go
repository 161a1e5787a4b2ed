package claim

import "github.com/solevip/solevip/arbiter"

// A planned move may be for a node that can't take the group: its check failed a moment ago, or an
// operator insisted. Nobody else takes the group while it waits for that node, so the node
// declines. The holder declines, too, where the service could not be given up in time.

// isNext reports whether the group is free, and waits for this node.
func (f *facts) isNext() bool {
	return f.group.Holder.IsZero() && f.group.Next == f.cfg.Self.Node && f.rec.Current(f.cfg.Self)
}

// decline has the group wait for nobody any more.
func (f *facts) decline() Action {
	return Propose{arbiter.Move{Node: f.cfg.Self.Node, Group: f.cfg.Group, Epoch: f.group.Epoch}}
}

// fitter reports whether a node with a higher priority comes first: it is alive, and can take the
// group as far as it said.
func (f *facts) fitter(name string) bool {
	g := f.from
	gaveUp := name == g.Previous && (g.Holder.IsZero() || !f.cfg.Preempt && !f.drained(f.cfg.Self.Node))
	return !gaveUp && name != g.Holder.Node && f.rec.Nodes[name].WhyIneligible(f.cfg.Group) == "" && f.maySucceed(name)
}
