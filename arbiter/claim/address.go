package claim

import (
	"slices"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// addresses are those of a group that this node holds. A group is held with the addresses that the
// ledger has for it. That can be fewer than this node's file gives
// it, while another group still has the others, and it can be under another name, while the file
// was changed on some nodes only.
type addresses struct {
	allowed string // may be up here while the group is ours
	due     string // the ledger should have them for it then
	renewed bool   // the ledger has agreed to a renewal of this process
}

// note works out, once for each record, which addresses may be up, and which the ledger should
// have.
func (a *addresses) note(known *facts) {
	file, recorded := known.cfg.Addresses, known.group.Addresses
	a.allowed, a.due = file, file
	if known.mine() && recorded != file {
		a.due = known.near.Available(known.cfg.Group, "", file)
		a.allowed = arbiter.CommonOn(known.cfg.Self.Node, file, recorded)
		if recorded == "" { // taken before version 2
			a.allowed = a.due
		}
	}
	// What this boot's former process proposed may still be under way, and take an address from the
	// group that wasn't up. It is stale once the ledger has agreed to something of this process.
	if in := known.cfg.Inherited; in != nil && !a.renewed && in.Addresses != "" {
		a.allowed = arbiter.Common(a.allowed, in.Addresses)
	}
}

// elsewhere reports whether the group is ours, no other node has it up, and every address that the
// file gives it is in another group.
func (a *addresses) elsewhere(known *facts) bool {
	return known.mine() && known.clear() && known.cfg.Addresses != "" && a.allowed == "" && a.due == ""
}

// toRecord proposes the addresses that the ledger should have for our group, or is nil when it has
// them. One that is to be left out must be down before; bound are those that are up.
func (a *addresses) toRecord(known *facts, bound string) Action {
	recorded := known.group.Addresses
	if !a.renewed || known.rec.Sealed() || !known.mine() || !known.clear() || a.due == "" || recorded == a.due ||
		arbiter.Common(bound, arbiter.Without(recorded, a.due)) != "" {
		return nil
	}
	self := known.cfg.Self
	return Propose{arbiter.Assign{
		Group: known.cfg.Group, Boot: self, Epoch: known.group.Epoch, Seen: known.rec.Nodes[self.Node].Renewals, Addresses: a.due,
	}}
}

// holding is the reason of a holder, with the addresses that it lacks.
func (a *addresses) holding(known *facts) reason {
	if a.allowed == known.cfg.Addresses && known.trouble.what == "" {
		return because(problem.ReasonHolding, "holding")
	}
	if a.allowed == known.cfg.Addresses {
		return known.withTrouble(because(problem.ReasonHoldingWithTrouble, "holding"))
	}
	if missing := known.inUse(arbiter.Without(known.cfg.Addresses, a.allowed)); missing.given() {
		missing.code, missing.what = problem.ReasonHoldingInPart, "holding, without "+missing.what
		return known.withTrouble(missing)
	}
	if known.rec.Sealed() {
		return known.withTrouble(because(problem.ReasonHoldingInPart, "holding; the other VIPs stay down while the ledger is sealed"))
	}
	return known.withTrouble(because(problem.ReasonHoldingInPart, "holding; recording the other VIPs in the ledger before they come up"))
}

// inUse says which of these addresses another group has, and on which node, if any has.
// No file may have that group any more. So where its node is silent, only an operator may help.
func (f *facts) inUse(addresses string) reason {
	other, which := f.near.InUse(f.cfg.Group, addresses)
	if which == "" {
		return reason{}
	}
	g := f.rec.Groups[other]
	node, has := g.Holder.Node, "has"
	if !g.Suspect.IsZero() {
		node, has = g.Suspect.Node, "may still have"
	}
	r := becausef(problem.ReasonAddressInOtherGroup, "%s, which %s %s in group %s", which, node, has, other)
	is := f.rec.Nodes[node].Boot
	switch {
	case f.still(node, f.now):
		return r.ifOff(node)
	case f.rec.Outlived(g.Suspect):
		return r.then("if nothing that the previous daemon on "+node+" started is still running", confirm(node, "--former"))
	case !g.Suspect.IsZero() && g.Suspect.Kernel != is.Kernel:
		return r.ifFormerOff(node)
	}
	return r
}

// underFormerName reports whether a former process of this boot held our addresses under a name
// that the file doesn't have any more, and nothing else here gives them back.
func (f *facts) underFormerName() bool {
	return f.fromName != f.cfg.Group && !slices.Contains(f.cfg.Left, f.fromName) && (f.from.Holder == f.cfg.Self || f.from.Suspect == f.cfg.Self)
}

// formerName is the name under which another machine here still gives our addresses back, or "". Its
// demote hook would stop the service that we promote.
func (f *facts) formerName() string {
	for _, name := range f.cfg.Left {
		had := f.rec.Groups[name].Addresses
		if name != f.cfg.Group && (had == "" || arbiter.Common(had, f.cfg.Addresses) != "") {
			return name
		}
	}
	return ""
}

// request is the take that gets the group. Without addresses there is none now, for a reason.
func (f *facts) request() (take arbiter.Take, why reason) {
	take = arbiter.Take{Group: f.cfg.Group, Boot: f.cfg.Self, Seen: arbiter.See(f.rec, f.fromName)}
	take.Protection, take.Accept = f.cfg.Protection, f.cfg.Accept
	if f.cfg.Database {
		take.RunID = f.runID
	}
	if f.fromName != f.cfg.Group {
		take.From = f.fromName
	}
	take.Addresses = f.near.Available(f.cfg.Group, take.From, f.cfg.Addresses)
	if take.Addresses != "" {
		return take, reason{}
	}
	if !f.group.Idle() { // other groups wait for what it has: it is taken as it is, and given back
		take.Addresses = f.group.Addresses
		return take, reason{}
	}
	if elsewhere := f.inUse(f.cfg.Addresses); elsewhere.given() {
		elsewhere.what = "waiting for " + elsewhere.what
		return take, elsewhere
	}
	other := f.near.Unrecorded(f.cfg.Group)[0]
	g := f.rec.Groups[other]
	if node := g.Suspect.Node; node != "" {
		return take, becausef(problem.ReasonAddressesUnknown, "%s may still have group %s up, whose VIPs are unknown", node, other).ifOff(node)
	}
	return take, becausef(problem.ReasonAddressesUnknown, "waiting for %s to record the VIPs of group %s", g.Holder.Node, other).ifOff(g.Holder.Node)
}
