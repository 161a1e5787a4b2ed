package arbiter

import (
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Era counts how often the epochs of a ledger have leapt: each import and each restore begins a later one.
func (r Record) Era() uint64 {
	var era uint64
	for _, g := range r.Groups {
		era = max(era, g.Epoch/restoreLeap)
	}
	return era
}

// After returns an imported ledger whose epochs are all beyond those of an era. Another ledger may
// have come from the same export, and have given those out.
func (r Record) After(era uint64) Record {
	if r.Era() > era {
		return r
	}
	r.Groups = maps.Clone(r.Groups)
	for name, g := range r.Groups {
		g.Epoch = (era+1)*restoreLeap + g.Epoch%restoreLeap
		r.Groups[name] = g
	}
	return r
}

// AwaitAll returns an imported ledger that gives out no group until these nodes have registered, or
// are known to be dead. Its former ledger was not sealed, and may give a group to any node that stays there.
func (r Record) AwaitAll(nodes ...string) Record {
	r.Origin.Awaited = strings.Join(slices.Sorted(slices.Values(nodes)), " ")
	return r.Await(nodes...)
}

// Absent names a node that [Record.AwaitAll] still waits for, or is "".
func (r Record) Absent() string {
	for node := range strings.FieldsSeq(r.Origin.Awaited) {
		if n, known := r.Nodes[node]; known && r.Expects(node) && !n.Fenced {
			return node
		}
	}
	return ""
}

// WhyAbsent is the sentence of [Record.AbsenceProblem], or "".
func (r Record) WhyAbsent() string { return r.AbsenceProblem().String() }

// AbsenceProblem says what keeps every group from being taken, and what to do; it is zero when no
// node is [Record.Absent].
func (r Record) AbsenceProblem() problem.Problem {
	node := r.Absent()
	if node == "" {
		return problem.Problem{}
	}
	return problem.Problem{
		Code: problem.NodeNotJoined, Node: node, What: node + " has not joined the new ledger, and may still be using the previous one",
		Remedy: "restart its daemon with the new configuration; if the node is powered off", Command: problem.Solevip("fence", "confirm", node),
	}
}
