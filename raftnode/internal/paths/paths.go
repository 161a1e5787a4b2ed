// Package paths keeps what a node knows of the network paths between the nodes: the address at which
// each one answered last, and which paths fail although both ends run.
//
// It opens no connection, and no vote or lease rests on what it says.
package paths

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// Path is what a node reports of its connections to another one.
type Path struct {
	Address string `json:"address"`          // in the reporter's file
	Former  string `json:"former,omitempty"` // where the node answers instead
	Fails   bool   `json:"fails,omitempty"`  // the node didn't answer last time
	Calls   bool   `json:"calls,omitempty"`  // it fails, but the node has called the reporter since
	// Refusal says why it fails, if a certificate or a greeting was refused.
	Refusal string `json:"refusal,omitempty"`
}

// Report is one node's paths, by the node that they lead to.
type Report map[string]Path

// Book records the address at which each peer last answered, and which peers fail to. It is safe
// for concurrent use.
type Book struct {
	self    string
	lasting time.Duration // a fault is reported after this time, which outlasts any stale report

	mu       sync.Mutex
	nodes    map[string]*node
	since    map[fault]time.Time
	problems []problem.Problem
}

type node struct {
	address string    // in the file
	known   string    // at which it answered last
	failing time.Time // since when it doesn't answer
	called  time.Time
	refusal string // see [Path]
}

func (n *node) former() string {
	if n.known == n.address {
		return ""
	}
	return n.known
}

// NewBook begins with the addresses of the file, and with what [Book.Known] returned before the start.
func NewBook(self string, file, known map[string]string, lasting time.Duration) *Book {
	b := &Book{self: self, lasting: lasting, nodes: map[string]*node{}}
	for name, address := range file {
		b.nodes[name] = &node{address: address, known: known[name]}
	}
	b.nodes[self].known = cmp.Or(known[self], file[self])
	return b
}

// Former returns the address at which a node answered last, if the file has another one.
func (b *Book) Former(name string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := b.nodes[name]; n != nil {
		return n.former()
	}
	return ""
}

// Confirm records that a node is reached at the file's address, and forgets its former one.
func (b *Book) Confirm(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := b.nodes[name]; n != nil {
		n.known = n.address
	}
}

// Known returns the address at which each node answered last.
func (b *Book) Known() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[string]string{}
	for name, n := range b.nodes {
		if n.known != "" {
			out[name] = n.known
		}
	}
	return out
}

// Called records that a node has asked this one for its report.
func (b *Book) Called(now time.Time, name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := b.nodes[name]; n != nil {
		n.called = now
	}
}

// Refused records why a node that answered has refused this one, or was refused. "" ends that.
func (b *Book) Refused(name, why string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n := b.nodes[name]; n != nil {
		n.refusal = why
	}
}

// Report returns this node's paths.
func (b *Book) Report(now time.Time) Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.report(now)
}

func (b *Book) report(now time.Time) Report {
	out := Report{}
	for name, n := range b.nodes {
		if name != b.self {
			fails := !n.failing.IsZero()
			out[name] = Path{n.address, n.former(), fails, fails && n.called.After(n.failing) && now.Sub(n.called) < b.lasting, n.refusal}
		}
	}
	return out
}

// Round takes the reports of the nodes that have just answered; an older release's is nil. The
// leader's may have come through a relay instead. Round confirms this node's own address once all
// others reach it there.
func (b *Book) Round(now time.Time, answers map[string]Report, leader string, relayed Report) {
	b.mu.Lock()
	defer b.mu.Unlock()
	self, confirmed := b.nodes[b.self], true
	for name, n := range b.nodes {
		report, answered := answers[name]
		switch {
		case name == b.self:
			continue
		case answered:
			n.failing = time.Time{}
		case n.failing.IsZero():
			n.failing = now
		}
		confirmed = confirmed && report[b.self] == Path{Address: self.address}
	}
	if confirmed {
		self.known = self.address
	}
	all := maps.Clone(answers)
	all[b.self] = b.report(now)
	if relayed != nil {
		all[leader] = relayed
	}
	since := map[fault]time.Time{}
	b.problems = nil
	for f, from := range faults(all) {
		since[f] = cmp.Or(b.since[f], now)
		if now.Sub(since[f]) >= b.lasting {
			b.problems = append(b.problems, f.explain(from, leader, all[from[0]][f.node].Refusal))
		}
	}
	b.since = since
	slices.SortFunc(b.problems, func(p, q problem.Problem) int { return cmp.Compare(p.What, q.What) })
}

// Problems are the faults that have lasted, as of the last round.
func (b *Book) Problems() []problem.Problem {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.problems
}

// fault is an address at which a running node doesn't answer.
type fault struct{ node, address, former string }

// faults returns each fault with the sorted names of the nodes that meet it. A node that gives no
// sign of life has none: the ledger shows that it is silent.
func faults(reports map[string]Report) map[fault][]string {
	runs := map[string]bool{}
	for from, report := range reports {
		runs[from] = true
		for to, p := range report {
			runs[to] = runs[to] || !p.Fails || p.Calls || p.Refusal != ""
		}
	}
	out := map[fault][]string{}
	for _, from := range slices.Sorted(maps.Keys(reports)) {
		for to, p := range reports[from] {
			f := fault{node: to, address: p.Address}
			if !p.Fails {
				f.former = p.Former
			}
			if runs[to] && (p.Fails || p.Former != "") {
				out[f] = append(out[f], from)
			}
		}
	}
	return out
}

func (f fault) explain(from []string, leader, refusal string) problem.Problem {
	p := problem.Problem{
		Code: problem.VoterUnreachable, Node: f.node, Device: f.address,
		What:   fmt.Sprintf("%s is running, but can't be reached at %s from %s", f.node, f.address, strings.Join(from, " and ")),
		Remedy: "check the firewalls, and the node's address in the configuration; for details", Command: problem.Solevip("doctor"), RunOn: from[0],
	}
	switch {
	case f.former != "":
		p.What += fmt.Sprintf("; its previous address %s is used instead", f.former)
		p.Remedy = fmt.Sprintf("correct the new address or, if it is right, copy the configuration to %s and run there", f.node)
		p.Command, p.RunOn = problem.Solevip("reload"), f.node
	case refusal != "":
		p.What = fmt.Sprintf("%s can't use its connection to %s at %s: %s", from[0], f.node, f.address, refusal)
		p.Remedy = "check the certificates and the configuration of both nodes; for details"
	case slices.Contains(from, leader):
		p.What += ", so it doesn't count for the quorum"
	}
	return p
}
