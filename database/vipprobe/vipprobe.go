// Package vipprobe decides when a member connects to a database's VIP or node port on another member,
// and what a failure means. It opens no connection.
//
// A failure can lie on either side, so it only yields a problem that takes the status's ✓ away. Nothing
// moves or fences because of it. Three rules keep it from raising a false alarm:
//
//   - An address counts only if it has answered this node before. A firewall may admit only clients.
//   - Only the synchronous standby and the primary report. Another replica may be cut off without
//     harm, and probes only to learn which addresses answer.
//   - A move, and any fault that the holder reports itself, suspends the probes and ends their failures.
package vipprobe

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// Every is the pause between two probes of an address.
	Every = 5 * time.Second
	// readersEvery replaces it for a readers' group. The primary probes that one, and should stay idle.
	readersEvery = 15 * time.Second
	// idleEvery is the pause of a node that holds all its groups, and so has nothing to probe. A status
	// is costly to build.
	idleEvery = 20 * time.Second
	// retryAfter is the pause after a failure that is not reported yet.
	retryAfter = 2 * time.Second
	// failuresToReport is how many probes in a row must fail.
	failuresToReport = 3
	// The pause doubles with each attempt in a row that the server may have logged. These limit it for
	// an address that fails, and for one that answers.
	longestFailingPause, longestPause = time.Minute, 10 * time.Minute
)

// Group is a database's group, or its readers' group.
type Group struct {
	Name, Database string
	VIPs           []netip.AddrPort
	NodePort       uint16 // 0 without one
	Servers        []dbstate.Peer
}

// Target is one address to probe.
type Target struct {
	Group, Database string
	Server          dbstate.Peer // the holder's
	At              netip.AddrPort
	epoch           uint64 // each lease of a holder is judged by itself
}

// Memory keeps the addresses that have answered this node, beyond a restart of the daemon.
type Memory interface {
	Remember(Target)
	Remembers(Target) bool
	// ForgetCommand is the shell command with which an operator removes an address.
	ForgetCommand(Target) string
}

// Prober is one node's state. Call Due, and then Record for each target that it returned.
type Prober struct {
	groups  []Group
	memory  Memory
	self    string
	idle    bool // this node holds all groups, and none is about to move
	targets map[Target]*history
}

type history struct {
	dueAt             time.Duration
	failures, counted int // in a row
	failure           string
	reports           bool // this node is the standby or the primary
}

// New returns a prober without targets.
func New(groups []Group, memory Memory) *Prober { return &Prober{groups: groups, memory: memory} }

// Due takes this node's status, and returns the targets to probe now.
func (p *Prober) Due(now time.Duration, s api.Status) (due []Target) {
	targets := map[Target]*history{}
	for _, g := range p.groups {
		for _, t := range g.targets(s) {
			h, d := cmp.Or(p.targets[t], &history{}), groupIn(s, g.Database).Database
			if targets[t], h.reports = h, s.Node == d.Standby || s.Node == d.Primary; now >= h.dueAt {
				due = append(due, t)
			}
		}
	}
	p.self, p.targets = s.Node, targets
	p.idle = !slices.ContainsFunc(p.groups, func(g Group) bool {
		is := groupIn(s, g.Name)
		return is.Holder != s.Node || !isSettled(is)
	})
	return due
}

// targets is empty unless another member should answer, by all else that is known.
func (g Group) targets(s api.Status) (all []Target) {
	is := groupIn(s, g.Name)
	i := slices.IndexFunc(g.Servers, func(m dbstate.Peer) bool { return m.Node == is.Holder })
	if i < 0 || is.Holder == s.Node || !s.Quorum || !isSettled(is) || !isSettled(groupIn(s, g.Database)) ||
		!InUse(s, g.Database) || refusesLogins(s, g.Database, is.Holder) {
		return nil
	}
	addresses := slices.Clone(g.VIPs)
	if g.NodePort != 0 {
		addresses = append(addresses, netip.AddrPortFrom(g.Servers[i].Address.Addr(), g.NodePort))
	}
	for _, at := range addresses {
		all = append(all, Target{Group: g.Name, Database: g.Database, Server: g.Servers[i], At: at, epoch: is.Epoch})
	}
	return all
}

// isSettled reports whether a group is up, and no move is planned.
func isSettled(g api.Group) bool {
	return g.Held && g.Verdict.State != api.StateDown && (g.Next == "" || g.Next == g.Holder)
}

// refusesLogins keeps the probes from a server that counts its refused clients as evidence.
func refusesLogins(s api.Status, database, node string) bool {
	return slices.ContainsFunc(s.Problems, func(p api.Problem) bool {
		refuses := p.Code == problem.LoginsRefused || p.Code == problem.RefusesEverybody
		return refuses && p.Node == node && p.Group == database
	})
}

// InUse reports whether a node's own server is the running primary, or replicates. Only then is its
// replication account known to work.
func InUse(s api.Status, database string) bool {
	d := groupIn(s, database).Database
	return d != nil && d.DetachedBy == "" && slices.ContainsFunc(d.Nodes, func(n api.DatabaseNode) bool {
		serves := n.Node == d.Primary && n.State == api.DatabaseRunning
		return n.Node == s.Node && (serves || n.State == api.DatabaseStreaming)
	})
}

func groupIn(s api.Status, name string) api.Group {
	if i := slices.IndexFunc(s.Groups, func(g api.Group) bool { return g.Name == name }); i >= 0 {
		return s.Groups[i]
	}
	return api.Group{}
}

// Record takes the result for a target of the last call of Due.
func (p *Prober) Record(now time.Duration, t Target, result dbstate.Greeting) {
	h := p.targets[t]
	switch h.failures, h.failure = h.failures+1, result.Failure; {
	case result.Untried: // the earlier failures are no fresh proof
		h.failures = 0
	case result.Failure == "":
		h.failures = 0
		p.memory.Remember(t)
	}
	if h.counted++; !result.Counted {
		h.counted = 0
	}
	h.dueAt = now + p.pause(t, h)
}

func (p *Prober) pause(t Target, h *history) time.Duration {
	usual := Every
	if t.Group != t.Database {
		usual = readersEvery
	}
	doubled := usual << min(h.counted, 8)
	switch {
	case h.failures == 0:
		return min(doubled, longestPause)
	case h.failures >= failuresToReport && !p.memory.Remembers(t): // a firewall may log each attempt
		return longestFailingPause
	case h.failures < failuresToReport:
		return retryAfter
	}
	return min(doubled, longestFailingPause)
}

// Wake returns when to call Due again.
func (p *Prober) Wake(now time.Duration) time.Duration {
	if p.idle {
		return now + idleEvery
	}
	at := now + Every
	for _, h := range p.targets {
		at = min(at, h.dueAt)
	}
	return at
}

// Problems has one for each address that no longer answers. Its node is the holder.
func (p *Prober) Problems() (all []problem.Problem) {
	for t, h := range p.targets {
		if h.reports && h.failures >= failuresToReport && p.memory.Remembers(t) {
			all = append(all, problem.Problem{
				Code: problem.DatabaseUnanswered, Group: t.Group, Node: t.Server.Node, Device: t.At.String(),
				What: fmt.Sprintf("%s no longer gets an answer from the database server on %s at %v: %s",
					p.self, t.Server.Node, t.At, h.failure),
				Remedy: "try that address from a client, and check the firewall of " + t.Server.Node +
					"; if you have closed it to " + p.self + " on purpose",
				Command: p.memory.ForgetCommand(t), RunOn: p.self,
			})
		}
	}
	slices.SortFunc(all, func(a, b problem.Problem) int { return cmp.Compare(a.What, b.What) })
	return all
}
