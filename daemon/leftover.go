package daemon

import (
	"cmp"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/internal/problem"
)

// A daemon is killed while it holds a group, and the file that the next one begins with doesn't give
// the group to this node any more. For the ledger both are one boot, and it renews. So nobody could
// ever take the group, if the next daemon did not demote it and give it back. The hook for that is
// in no file any more, so the former daemon leaves it in the run directory.

// leftover is nil where this node has nothing of a group to give back. Before the ledger was heard
// of nobody knows that.
func (v *view) leftover(g *group) *rundir.Leftover {
	is := v.record.Groups[g.o.Name]
	ours := is.Holder == v.o.Boot || is.Suspect == v.o.Boot || v.o.answersFor(is.Suspect)
	_, some, _ := g.machine.Grip()
	if !g.protected() || v.known && !some && !ours {
		return nil
	}
	left := &rundir.Leftover{Protection: g.o.Protection, Demote: g.o.Demote}
	if g.o.Database == nil {
		return left
	}
	for _, o := range v.groups {
		if o.o.Database == g.o.Database && !o.left {
			left.Addresses = o.o.unique()
		}
	}
	return left
}

// leftovers are the groups that a former process of this boot has left, or of one that this boot
// answers for, and that the file doesn't give to this node.
func leftovers(o Options) []Group {
	if o.RunDir == "" || o.Ledger == nil || o.Kernel == nil {
		return nil
	}
	given := map[string]bool{}
	for _, g := range o.Groups {
		given[g.Name] = g.Member
	}
	var out []Group
	for _, f := range rundir.Groups(o.RunDir) {
		if f.Left == nil || f.Boot != o.Boot && !o.answersFor(f.Boot) || given[f.Group] {
			continue
		}
		if h := f.Left.Demote; h.Path != "" {
			if err := h.Check(); err != nil { // a demote that fails would have this node fenced
				o.Log.Warn("a former process left a group that is not in the file, and it can't be demoted", "group", f.Group, "error", err)
				continue
			}
		}
		out = append(out, Group{Name: f.Group, Protection: f.Left.Protection, Member: true, Demote: f.Left.Demote, Database: o.databaseAt(f.Left.Addresses)})
	}
	return out
}

// databaseAt is the one behind the group that has any of these addresses by the file, or nil.
func (o Options) databaseAt(addresses string) *Database {
	for _, g := range o.Groups {
		if g.Database != nil && arbiter.Common(addresses, g.unique()) != "" {
			return g.Database
		}
	}
	return nil
}

// answersFor reports whether this daemon may take a former one's place: see [arbiter.Succeed].
func (o Options) answersFor(former arbiter.Boot) bool { return o.Alone && o.Boot.Follows(former) }

// dropLeftovers forgets the groups that were given back.
func (d *Daemon) dropLeftovers(now time.Duration) {
	if len(d.leftovers) == 0 || d.session == nil || !d.session.Registered() {
		return
	}
	for _, g := range slices.Clone(d.groups) {
		if !g.left || !g.machine.Idle() || d.o.answersFor(d.record.Groups[g.o.Name].Suspect) {
			continue
		}
		d.log.Info("gave back a group that a former process held and the file no longer has", "group", g.o.Name)
		d.roster.remove(g)
		delete(d.session.Groups, g.o.Name)
		d.leftovers = slices.DeleteFunc(slices.Clone(d.leftovers), func(name string) bool { return name == g.o.Name })
		for _, other := range slices.Clone(d.groups) {
			d.step(now, other, claim.GivenBack{Group: g.o.Name})
		}
		for _, o := range d.o.Groups {
			if o.Name == g.o.Name {
				d.addGroup(now, o)
			}
		}
	}
}

// unreturned warns of groups that this boot has by the ledger, and that nothing here gives back.
func (v *view) unreturned() (out []api.Problem) {
	for name, g := range v.record.Groups {
		if (g.Holder == v.o.Boot || g.Suspect == v.o.Boot) && !v.returns(name) {
			out = append(out, api.Problem{
				Code: problem.GroupNotInFile, Group: name, Node: v.o.Node,
				What:   "by the ledger " + v.o.Node + " still has group " + name + ", and its file says otherwise, so no other node can take it",
				Remedy: "restore the group's former settings in the file and run solevip reload, then make the change",
			})
		}
	}
	slices.SortFunc(out, func(a, b api.Problem) int { return cmp.Compare(a.Group, b.Group) })
	return out
}

// returns reports whether some group here is the one that the ledger knows by a name.
func (v *view) returns(name string) bool {
	if g := v.byName[name]; g != nil && g.protected() {
		return true
	}
	return slices.ContainsFunc(v.groups, func(g *group) bool { return g.protected() && g.nameIn(v.record) == name })
}
