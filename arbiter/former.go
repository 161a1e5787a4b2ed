package arbiter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// A node that lost its state directory comes back as another incarnation on the same kernel, and
// the ledger still suspects the former one. What the newest daemon finds, sweeps and demotes says
// something about former daemons of the same network namespace.
//
// A container that is made anew has another namespace each time, and keeps its state directory.
// Whoever has the lock of that directory knows that the former daemon is gone. What it had up can't
// be seen, but the kernel has silenced it by the end of the lease.

// succession is the version that brought [Succeed].
const succession = 2

// Follows reports whether a boot can answer for a former one of its node: both ran on the same
// kernel, and in the same network namespace or with the same state directory. In another namespace
// it can do so only after the former one's lease. Where neither is known, it can't.
func (b Boot) Follows(former Boot) bool {
	same := b.Space() != "" && b.Space() == former.Space() || b.Directory() != "" && b.Directory() == former.Directory()
	return b != former && b.Node == former.Node && b.Kernel == former.Kernel && same
}

// Outlived reports whether a boot is over, and its machine is not: a newer daemon of the node was
// registered on the same kernel, and was not declared dead.
func (r Record) Outlived(b Boot) bool {
	n := r.Nodes[b.Node]
	return !b.IsZero() && n.Boot != b && n.Boot.Kernel == b.Kernel && !n.Fenced
}

// OfFormer reports whether nobody's power was cut: an operator vouched for a former daemon alone.
func (f Fence) OfFormer() bool {
	return f.Evidence == OperatorAttested && problem.AttestsFormer(f.Detail)
}

// Succeed says that a boot answers from now on for what former daemons of its node had up. It is
// proposed by a daemon that knows that none of them runs any more, and that has swept their
// addresses. It takes their place as the suspect of these groups. So it demotes and releases them,
// or is fenced, as any other suspect. It counts as a beat.
type Succeed struct {
	Boot   Boot     `json:"boot"`
	Groups []string `json:"groups"`
}

// Actor is the node in whose name the command acts.
func (c Succeed) Actor() string { return c.Boot.Node }

func (c Succeed) String() string {
	return fmt.Sprintf("%v takes responsibility for previous daemons of %s in %s", c.Boot, c.Boot.Node, strings.Join(c.Groups, " "))
}

func (c Succeed) apply(r Record) (Record, error) {
	if err := registered(r, c.Boot); err != nil {
		return r, err
	}
	n := r.renewed(r.Nodes[c.Boot.Node], false)
	next := map[string]Group{}
	for _, name := range c.Groups {
		g := r.Groups[name]
		if !c.Boot.Follows(g.Suspect) {
			return r, refuse(Stale, "%v can't confirm the stop of %v, the previous holder of %s", c.Boot, g.Suspect, name)
		}
		next[name] = g.withSuspect(c.Boot)
	}
	return r.withNode(c.Boot.Node, n).withGroups(next), nil
}

// leftAtOnce is how many groups one [Succeed] names at most: etcd bounds what a transaction may
// hold.
const leftAtOnce = 32

// Answers reports whether the ledger lets a boot answer for former ones: whether it knows [Succeed].
func (r Record) Answers() bool { return r.AtLeast(succession) }

// LeftTo names groups of which a former daemon of the boot's node is the suspect, and for which the
// boot can answer. They are those of its file, which has their addresses by their names.
func (r Record) LeftTo(b Boot, file map[string]string) []string {
	if !r.Answers() || !r.suspectsFormer(b) {
		return nil
	}
	var out []string
	names := slices.Sorted(maps.Keys(file))
	for _, name := range names {
		name = r.NameOf(name, file[name], names) // the file may have another one for it
		if b.Follows(r.Groups[name].Suspect) && !slices.Contains(out, name) && len(out) < leftAtOnce {
			out = append(out, name)
		}
	}
	return out
}

// suspectsFormer reports whether a boot can answer for the suspect of any group.
func (r Record) suspectsFormer(b Boot) bool {
	for _, g := range r.Groups {
		if g.Suspect.Node == b.Node && b.Follows(g.Suspect) {
			return true
		}
	}
	return false
}
