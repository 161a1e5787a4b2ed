package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/fence"
)

// Cluster is the ledger and the nodes, as one node sees them. Times are readings of that node's
// clock.
type Cluster struct {
	// These come from the configuration.
	Self        string
	Boot        arbiter.Boot
	Arbiter     bool // this node only votes
	Nodes       []Node
	TTL, Margin time.Duration

	Now     time.Duration
	Known   bool           // a record has arrived since the start
	Record  arbiter.Record // the newest one
	Pulses  claim.Pulses
	Outage  claim.Outage
	Renewal claim.FailsafeView   // of this node's own lease, while its beats get no answer
	Health  Health               // up to a second old
	Paths   map[string]FencePath // by the node whose power they cut; absent before the first check

	Returned map[string]time.Duration // when a node last beat again after a silence, in the same boot
	Checks   StandbyChecks
}

// Node is a node's configuration.
type Node struct {
	Name      string
	Arbiter   bool
	Watchdog  bool
	Fenceable bool         // the local node has fence devices for it
	Addresses []netip.Addr // that its adverts may come from
}

// Node returns the configuration of a node. It is zero for an unknown name.
func (cl *Cluster) Node(name string) Node {
	for _, n := range cl.Nodes {
		if n.Name == name {
			return n
		}
	}
	return Node{}
}

// SenderName returns the node that sends adverts from an address, or else the address as text.
func SenderName(nodes []Node, from netip.Addr) string {
	for _, n := range nodes {
		if slices.Contains(n.Addresses, from) {
			return n.Name
		}
	}
	return from.String()
}

// SilentAt is when a node's beat will have been unchanged for long enough to take its groups over.
func (cl *Cluster) SilentAt(node string) time.Duration {
	return cl.Pulses.SilentAt(node, cl.TTL, cl.Margin)
}

// Silent reports whether [Cluster.SilentAt] has passed.
func (cl *Cluster) Silent(node string) bool { return cl.Now >= cl.SilentAt(node) }

// Promised reports whether a promise of this node to another one still runs.
func (cl *Cluster) Promised(node string) bool {
	p := cl.Pulses[node]
	return p.PromisedAt > 0 && cl.Now < p.PromisedAt+claim.TakeoverFrom(p.Node, cl.TTL, cl.Margin)
}

// Failsafe reports whether a node has outlived the lease of its last beat, by promises. That is
// known of this node, and of one that keeps asking it.
func (cl *Cluster) Failsafe(node string) bool {
	if node == cl.Self {
		return cl.Renewal.Holds
	}
	p := cl.Pulses[node]
	ttl := max(cl.TTL, p.Node.TTL())
	return cl.Now >= p.At+ttl-cl.Margin && cl.Now < p.PromisedAt+ttl/2
}

// ReconnectsFor is how much longer a silent node may need to reach the ledger after an outage.
func (cl *Cluster) ReconnectsFor(node string) time.Duration {
	return max(0, cl.Outage.HeardBy(cl.Pulses[node], cl.TTL, cl.Margin)-cl.Now)
}

// Renews reports whether a node's beat changed within the last ttl.
func (cl *Cluster) Renews(node string) bool {
	p, known := cl.Pulses[node]
	return known && cl.Now-p.At < cl.TTL
}

// Fresh reports whether a node's last beat is recent enough to prove something about its databases.
// The beat in the first record that a process sees may be of any age.
func (cl *Cluster) Fresh(node string) bool {
	p := cl.Pulses[node]
	return p.At > p.Began && !p.Node.Fenced && !p.Node.ServersStale && cl.Now-p.At <= proof.Fresh
}

// Presence is what a node's beats prove. The beat in the first record that a process sees may be of
// any age.
func (cl *Cluster) Presence(node string) verdict.Presence {
	switch p, known := cl.Pulses[node]; {
	case p.Node.Fenced:
		return verdict.IsFenced
	case node == cl.Self:
		return verdict.IsAlive
	case !known || cl.Silent(node):
		return verdict.IsSilent
	case p.At == p.Began:
		return verdict.IsAwaited
	}
	return verdict.IsAlive
}

// FormerBoot returns the node's suspected boot, or else its newest. back reports whether the node
// has rebooted and registered since.
func (cl *Cluster) FormerBoot(node string) (former arbiter.Boot, back bool) {
	newest := cl.Record.Nodes[node].Boot
	former = cl.suspectOf(node, newest)
	return former, former.Kernel != newest.Kernel && cl.Record.Current(newest)
}

// suspectOf returns a suspected boot of the node, or else newest. It prefers one of another kernel,
// because an operator can confirm that one dead while the node runs.
func (cl *Cluster) suspectOf(node string, newest arbiter.Boot) arbiter.Boot {
	found := newest
	for _, g := range cl.Record.Groups {
		if s := g.Suspect; s.Node == node && found.Kernel == newest.Kernel {
			found = s
		}
	}
	return found
}

// Entry is a group's entry in the ledger. On a member it is the one that the group's machine saw
// last.
func (cl *Cluster) Entry(g *Group) arbiter.Group {
	if g.Config.Member {
		return g.Machine.Group
	}
	return cl.Record.Groups[g.Name]
}

// Passive is [Passive] for a group with a database, or for its readers' group.
func (cl *Cluster) Passive(g *Group, node string) bool {
	return Passive(g.Config.Async, cl.Record.Groups[cmp.Or(g.Config.Reads, g.LedgerName)].Data, node)
}

// Health is the state of the ledger; see daemon.LedgerStatus.
type Health struct {
	Leader   string
	Quorum   bool
	Other    bool
	Voters   []string
	Seats    []arbiter.Seat
	Problems []api.Problem
}

// WhyNoQuorum is the sentence of the first problem, or "".
func (h Health) WhyNoQuorum() string {
	if len(h.Problems) == 0 {
		return ""
	}
	return h.Problems[0].String()
}

// FencePath is the last check of one node's fence devices.
type FencePath struct {
	Fault  error        // why no level works; nil if one does
	Causes fence.Causes // the same, with codes and in a few words
	Lock   fence.Cause  // why the levels that work would refuse a fence for now
	Checks []DeviceCheck
}

// DeviceCheck is what a fence device answered, and when.
type DeviceCheck struct {
	Health fence.Health
	At     time.Duration
}

// CycleTime is how long a power cycle may take to switch a node on again.
const CycleTime = 30 * time.Second

// TrialPassed is recorded as the identity of a device's trial key, once cutting its power has
// stopped the right node. No device has that name, so earlier releases ignore the entry.
const TrialPassed = "passed"
