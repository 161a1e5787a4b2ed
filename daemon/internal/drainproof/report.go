// Package drainproof decides whether a node has proved, for one step of a drain, that it works.
//
// The status can't show that. A check stays good through all but the last of its failed runs, and
// other results are simply old. So only what began after the node saw the step in the ledger counts.
// A restarted daemon begins its proof again, and nothing needs to be stored.
//
// The package reads no clock and runs no check. It doesn't decide what a drain does with a [Report].
package drainproof

import (
	"fmt"
	"strings"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// Request is one state of one node's drain. The zero value asks for nothing.
type Request struct {
	Node   string
	Serial uint64 // see [arbiter.Drain.Serial]
}

// RequestFor returns what the ledger asks of a node. Before the command that is every node but the
// drained one, and afterwards only that one.
func RequestFor(r arbiter.Record, self string) Request {
	node, d := r.DrainLock()
	recovers := d.State == arbiter.DrainRecovering || d.State == arbiter.DrainUnhealthy
	if node == self && recovers || node != self && d.State == arbiter.DrainSwitching {
		return Request{node, d.Serial}
	}
	return Request{}
}

// Result is how far a proof has come. The higher, the worse.
type Result int

// The results.
const (
	Proved  Result = iota + 1
	Pending        // something has yet to run
	Failing        // the last run has failed, but the next may pass
	Failed         // a check has failed as often as its fall allows
)

// Report is a node's answer to a request. The zero value answers none.
type Report struct {
	Request
	Result Result
	// Group and Why name the worst finding. Why has no numbers, because each change costs a beat.
	Group, Why string
	// Within is how long the proof may take on a node that works.
	Within time.Duration
}

// key begins the first line of [arbiter.Node.Ranks]. It sorts before every group's name, and no name
// has a space, so older releases never look that line up.
const key = " drain\t"

// format is the line up to the reason.
const format = "%q %d %d %d %q"

// Line is the text that a node's beats put before its ranks.
func (r Report) Line() string {
	if r.Request == (Request{}) {
		return ""
	}
	head := fmt.Sprintf(format, r.Node, r.Serial, r.Result, r.Within, r.Group)
	return key + head + "\t" + arbiter.Brief(r.Why) + "\n"
}

// Answer returns a node's report as of its last beat. It is zero unless that answers the request.
func Answer(n arbiter.Node, req Request) (r Report) {
	line, _, _ := strings.Cut(n.Ranks, "\n")
	line, found := strings.CutPrefix(line, key)
	head, why, _ := strings.Cut(line, "\t")
	_, err := fmt.Sscanf(head, format, &r.Node, &r.Serial, &r.Result, &r.Within, &r.Group)
	if r.Why = why; !found || err != nil || r.Request != req {
		return Report{}
	}
	return r
}

// withProofs is the version of the ledger whose release was the first to report.
const withProofs = 7

// IsReportedBy reports whether a node's release answers requests.
func IsReportedBy(n arbiter.Node) bool { return n.Knows >= withProofs }

// Text is the finding with its group.
func (r Report) Text() string {
	if r.Group == "" {
		return r.Why
	}
	return r.Group + ": " + r.Why
}
