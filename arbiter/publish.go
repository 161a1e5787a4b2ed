package arbiter

import (
	"maps"
	"strings"
)

// MaxFindings bounds a node's findings, in bytes.
const MaxFindings = 2 << 10

// Publish stores what only one node knows, so that every node can show it. It is for people: it
// renews nothing, and no rule reads what it stores.
type Publish struct {
	Node string `json:"node"`
	// Findings replace the node's entry in [Record.Findings].
	Findings string `json:"findings,omitempty"`
	// History is appended to [Record.History].
	History History `json:"history,omitempty"`
	// Short keeps a quarter of the usual history. It is for arbiters that send the records of
	// thousands of clusters with every beat.
	Short bool `json:"short,omitempty"`
}

// Actor is the node in whose name the command acts.
func (c Publish) Actor() string { return c.Node }

func (c Publish) String() string { return "publish the findings of " + c.Node }

func (c Publish) apply(r Record) (Record, error) {
	switch _, known := r.Nodes[c.Node]; {
	case !known:
		return r, refuse(Unregistered, "%s was never registered", c.Node)
	case len(c.Findings) > MaxFindings || len(c.History) > maxHistory:
		return r, refuse(Unacceptable, "%d bytes of findings and %d of history are too many for the ledger", len(c.Findings), len(c.History))
	case c.History != "" && !strings.HasSuffix(string(c.History), "\n"):
		return r, refuse(Unacceptable, "the last line of the history is incomplete")
	}
	history := r.History.Append(c.History)
	if c.Short {
		history = history.bounded(shortHistory)
	}
	if c.Findings != r.Findings[c.Node] {
		findings := map[string]string{}
		maps.Copy(findings, r.Findings)
		findings[c.Node] = c.Findings
		r.Findings = findings
	} else if history == r.History {
		return r, refuse(Stale, "%s has published this already", c.Node)
	}
	r.History = history
	return r, nil
}
