package arbiter

import (
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

// A ledger moves by an export and an import, and then its nodes are restarted one by one. For a
// while two ledgers exist. The old one is sealed before the export, so that only one gives out rights.

// withSeal is the version of the ledger that brought [Seal], [Import] and [Origin].
const withSeal = 3

// Seal ends a ledger, so that an export of it stays true. Holders go on renewing, and may release.
// No node gets a group, no node is fenced, and no other node becomes a database's writer.
//
// It is refused while a change is under way that could then not be finished. In a sealed ledger it
// is agreed and changes nothing, so a lost export can be made again. Only an [Import] ends a seal.
type Seal struct {
	Node     string `json:"node"` // the node whose daemon the operator asked
	ID       string `json:"id"`   // random
	Operator string `json:"operator"`
	At       int64  `json:"at,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Seal) Actor() string { return c.Node }

func (c Seal) String() string { return fmt.Sprintf("seal the ledger as %s for %s", c.ID, c.Operator) }

// Sealed reports whether a [Seal] was agreed.
func (r Record) Sealed() bool { return r.Seal.ID != "" }

func (c Seal) apply(r Record) (Record, error) {
	switch {
	case c.Operator == "" || !isRunID(c.ID):
		return r, refuse(Unacceptable, "a seal needs an operator, and one word as its id")
	case !r.AtLeast(withSeal):
		return r, refuse(Unacceptable, "a seal needs version %d of the ledger: upgrade every node first", withSeal)
	case r.Sealed():
		return r, nil
	}
	if err := r.unsettled(); err != nil {
		return r, err
	}
	withdrawn := map[string]Group{} // or the holder would hand over when that node is back
	for name, g := range r.Groups {
		if g.Next != "" {
			g.Next, g.Failback.NextPin = "", Pin{}
			withdrawn[name] = g
		}
	}
	c.Operator = Brief(c.Operator)
	r.Seal = c
	return r.withGroups(withdrawn), nil
}

// unsettled refuses a ledger in which a fence, a power cycle or a change of holder is under way.
func (r Record) unsettled() error {
	for _, name := range slices.Sorted(maps.Keys(r.Nodes)) {
		if f, open := r.OpenFence(name); open {
			return refuse(Busy, "%s is fencing %s: wait for the result; if %[2]s is certainly off: solevip fence confirm %[2]s", f.By.Node, name)
		}
		// A machine that is confirmed off may never start again, and may have left the cluster.
		if owed := r.Nodes[name].Cycle; owed.Owed && !owed.Cut.Confirmed {
			return refuse(Busy, "%s is about to be powered on again: wait for that; to leave it off: solevip fence off %[1]s", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Groups)) {
		switch g := r.Groups[name]; {
		case g.Next != "" && r.Current(r.Nodes[g.Next].Boot):
			return refuse(Busy, "a switchover of %s to %s is in progress: wait until it has finished", name, g.Next)
		case g.Holder.IsZero():
		case !g.Suspect.IsZero(): // its release would let the holder bind, and an export has room for one suspect
			return refuse(Busy, "%s is taking %s over from %s: wait until it is up; if %[3]s is certainly off: solevip fence confirm %[3]s", g.Holder.Node, name, g.Suspect.Node)
		case r.Nodes[g.Holder.Node].OutOfService != "":
			return refuse(Busy, "%s is out of service, but still holds %s: wait for the switchover", g.Holder.Node, name)
		case g.Data.Known() && !g.Data.IsDetached() && !g.Writes():
			return refuse(Busy, "%s is promoting the database of %s: wait until it is up", g.Holder.Node, name)
		}
	}
	return nil
}

// Admits refuses a command that a sealed ledger doesn't agree to; the error is [ErrSealed]. It lists
// those that it does agree to, so a new command is refused until somebody has thought about it.
func (r Record) Admits(c Command) error {
	if !r.Sealed() {
		return nil
	}
	admitted := false
	switch c := c.(type) {
	case Seal, Import, Register, Renew, Arm, Release, Succeed, Publish, ReportPowerOn:
		admitted = true
	case Cycled:
		admitted = r.Nodes[c.Target].Cycle.Cut.Confirmed
	case Maintain:
		admitted = !c.On
	case DropStandby: // [Imported] keeps no partner, so the writer needn't wait for a dead one
		admitted = !c.Gap
	case SetPrimary: // the writer's server has restarted
		admitted = r.Groups[c.Group].Writes()
	}
	if admitted {
		return nil
	}
	return refuse(Sealed, "%s", r.WhySealed())
}

// WhySealed is the sentence of [Record.SealProblem].
func (r Record) WhySealed() string { return r.SealProblem().String() }

// SealProblem says who sealed the ledger, and what to do.
func (r Record) SealProblem() problem.Problem {
	return problem.Problem{
		Code: problem.LedgerSealed, What: "the ledger was sealed by " + r.Seal.Operator + " for a migration",
		Remedy: "import its export with solevip ledger import, and restart this daemon on the new ledger",
	}
}
