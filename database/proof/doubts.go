package proof

import (
	"fmt"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

// findBypass returns a write that is proved to be missing from the primary's log, unless the replica
// was found equal or rebuilt since.
func findBypass(w, r Side) Reason {
	if w.Doubts.Proved <= r.Verification.ClearedFor(w.Node) {
		return Reason{}
	}
	return newReason(problem.LogBypassed, r.Node,
		"writes on %s have bypassed the binary log, so %s may lack them", w.Node, r.Node)
}

// FindDoubt says why a planned move must wait until the replica's data have been compared, or is zero.
// It is no obstacle to a failover. Members that can't compare have nothing to wait for.
func (p Pair) FindDoubt() Reason {
	w, r := p.Primary, p.Standby
	if r.Verification.KeepsFailing { // most restarts are clean, and a full primary may need the move
		w.Doubts.Restart, r.Doubts.Restart = dbstate.Doubt{}, dbstate.Doubt{}
	}
	cause := describeDoubts(w.Node, w.Doubts.After(r.Verification.ClearedFor(w.Node)))
	if cause == "" {
		cause = describeDoubts(r.Node, r.Doubts)
	}
	if cause == "" || !w.Verification.Able || !r.Verification.Able {
		return Reason{}
	}
	why := fmt.Sprintf("%s is being compared with %s, because %s", r.Node, w.Node, cause)
	if v := r.Verification; v.Failed != "" {
		why += "; the last attempt failed: " + v.Failed
	} else if v.Running && v.Percent > 0 {
		why += fmt.Sprintf(" (%d%%)", v.Percent)
	}
	return Reason{problem.BeingVerified, r.Node, why}
}

func describeDoubts(node string, d dbstate.Doubts) string {
	switch {
	case d.Bypass.Serial != 0:
		return "writes on " + node + " may have bypassed the binary log"
	case d.Missed.Serial != 0:
		return "replication may have left something out"
	case d.Alter.Serial != 0:
		return "a table was altered"
	case d.Restart.Serial != 0:
		return "the database server of " + node + " has restarted"
	}
	return ""
}

// findDoubtForMove spares a primary that is stopping or failing, which may always hand over.
func (k Known) findDoubtForMove(side Side) Reason {
	primary := k.primarySide()
	if side.Node == primary.Node || primary.Leaves() || primary.Ails() || primary.Logins.Code != "" {
		return Reason{}
	}
	return Pair{Primary: primary, Standby: side}.FindDoubt()
}
