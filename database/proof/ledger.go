package proof

import (
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// Known is what one node knows of a database: the ledger's record, and who was heard when.
type Known struct {
	Record arbiter.Record
	Group  string
	// Fresh reports whether a node was seen to beat within [Fresh], and Alive whether its lease runs.
	Fresh, Alive func(node string) bool
	// Obstacle says why a node would not take the group, whatever its data, or "".
	Obstacle func(node string) string
	// CheckOverdue says that the standby has reported no recent [Facts.Check].
	CheckOverdue bool

	sides *[]Side // those that were parsed so far, or nil; see [Known.Remembering]
	// Newer are reports that the ledger has not agreed to, by node. They take the place of its own.
	Newer map[string]arbiter.Served
}

// SideOf is a node's server by what its last beat told.
func SideOf(node string, report arbiter.Served, data arbiter.Data, fresh bool) Side {
	facts, reports := Parse(report.Facts)
	trusted := data.Trusts(node, report.Copy)
	if report.Copy == "" && !trusted && data.CopyOf(node) != "" { // that ends no partnership, and proves none
		trusted, facts.ReplayBlocked, facts.Unsure = true, "", "the data directory has not been identified yet"
	}
	// A replica that was cut off may report before it has learned of the last promotions.
	if facts.Receiving && facts.Compared != 0 && facts.Compared != data.Epoch && trusted && node != data.Standby {
		facts.Receiving, facts.Uncompared = false, true
	}
	return Side{Node: node, Facts: facts, Reports: reports, Fresh: fresh, RunID: report.RunID, Trusted: trusted, lastError: report.Note}
}

// Remembering returns a Known that parses each report once. It is for one goroutine and one record.
func (k Known) Remembering() Known {
	k.sides = new([]Side)
	return k
}

// Side is a member's server.
func (k Known) Side(node string) Side {
	if k.sides == nil {
		return k.parseSide(node)
	}
	for i := range *k.sides {
		if s := &(*k.sides)[i]; s.Node == node {
			return *s
		}
	}
	s := k.parseSide(node)
	*k.sides = append(*k.sides, s)
	return s
}

func (k Known) parseSide(node string) Side {
	report, newer := k.Newer[node]
	if !newer {
		report, _ = k.Record.Nodes[node].Server(k.Group)
	}
	return SideOf(node, report, k.Record.Groups[k.Group].Data, newer || k.Fresh(node))
}

// Verdict says whether a node may take the database. The ledger says who is entitled. While the
// writer serves, the partner also needs fresh proof. Once it is gone nothing can be proved any more,
// and the ledger's word stands unless the partner knows better.
func (k Known) Verdict(node string) Verdict { return k.judgeNode(node, judgeFailoverAndRehearsal) }

func (k Known) judgeNode(node string, judge func(Pair) Verdict) Verdict {
	in := k.Record.Groups[k.Group]
	side, primary := k.Side(node), k.Side(in.Data.Primary)
	managed := in.Data.Primary != "" && !in.Data.IsDetached()
	// A server that misses a check may still take writes.
	serves := in.Writes() && k.Alive(primary.Node) && (primary.Writable || !primary.Up)
	switch err := k.Record.MayWrite(k.Group, node, side.RunID); {
	case managed && side.Lacks != "":
		return Verdict{Broken, Reason{problem.DatabaseOutdated, node, side.Lacks}}
	case managed && err != nil && findFault(primary, side).isSet(): // that says more than the ledger
		return Verdict{Broken, findFault(primary, side)}
	case managed && err != nil && side.LockedOut && node == in.Data.Standby:
		return Verdict{Broken, side.notUpReason()}
	case err != nil:
		return Verdict{Broken, Reason{problem.NoStandby, node, err.Error()}}
	case node == primary.Node:
		return Verdict{Level: Proved}
	case serves:
		return judge(Pair{Primary: primary, Standby: side, Serial: in.Data.Serial, RunID: in.Data.RunID, Obstacle: k.Obstacle(node)})
	case k.Record.Sealed(): // the writer may go on by another ledger
		return Verdict{Unproved, Reason{problem.LedgerSealed, "", problem.NewLedgerSealed().What}}
	case !k.Fresh(node): // it is gone as well; or this node is cut off, and its record is old
		return Verdict{Unproved, side.staleReason()}
	case side.Reports && !side.Up: // its life outlasts a few missed looks
		return Verdict{Unproved, side.notUpReason()}
	case side.isFreshAndUp() && side.Breaks != "":
		return Verdict{Broken, side.brokenReason()}
	case k.CheckOverdue: // its server may hang, and no heartbeat would show that
		return Verdict{Unproved, side.staleReason()}
	}
	return Verdict{Level: Proved}
}
