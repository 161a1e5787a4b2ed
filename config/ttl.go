package config

import (
	"slices"
	"time"

	"github.com/solevip/solevip/config/internal/report"
)

// The default ttl depends on the machines, which the file doesn't describe. So a file without a ttl is
// validated with the shortest default, and then fits all of them. The daemon chooses among them with
// [DefaultTTL], and applies its choice with [WithDefaultTTL].
const (
	// ShortTTL is the default on physical machines, and while a node of release 0.5.0 takes part.
	ShortTTL = 3 * time.Second
	// etcdTTL outlasts an election with etcd's default timing, which takes up to 2 s.
	etcdTTL = 4 * time.Second
	// LongTTL outlasts the pause of a snapshot or a live migration. It also gives a watchdog 5 s: many
	// can't be set to one second, and a stall must not trigger them.
	LongTTL = 10 * time.Second
)

// Omitted says which times follow the default ttl. It is zero if the file decides the ttl.
type Omitted struct {
	TTL, Margin     bool
	ClusterWatchdog bool     // cluster.watchdog.timeout
	Watchdogs       []string // the nodes whose watchdog has no timeout in the file
	Demotes         []string // the lease groups whose demote hook has none
}

// fillInTTL sets the ttl with which a file that has none is validated.
func fillInTTL(rep *report.Report, c *Config) {
	if c.Ledger.TTL != 0 {
		return
	}
	c.Ledger.TTL = ShortTTL
	switch {
	case rep.Has("ledger.ttl"): // it has a mistake
	case 2*longestWatchdog(c.Cluster) > ShortTTL:
		c.Ledger.TTL = LongTTL
	default:
		c.Omitted.TTL, c.Omitted.Margin = true, c.Ledger.Margin == 0
	}
}

// longestWatchdog returns the longest timeout that is set for a watchdog, or 0.
func longestWatchdog(cl Cluster) (longest time.Duration) {
	if cl.Watchdog != nil {
		longest = cl.Watchdog.Timeout
	}
	for _, n := range cl.Nodes {
		if n.Watchdog != nil {
			longest = max(longest, n.Watchdog.Timeout)
		}
	}
	return longest
}

// noteOmitted records the timeouts that validation has derived from an omitted ttl.
func noteOmitted(rep *report.Report, c *Config) {
	if !c.Omitted.TTL {
		return
	}
	ofCluster := rep.Has("cluster.watchdog.timeout")
	c.Omitted.ClusterWatchdog = c.Cluster.Watchdog != nil && !ofCluster
	for _, n := range c.Cluster.Nodes {
		if n.Watchdog != nil && !ofCluster && !rep.Has("cluster.nodes."+n.Name+".watchdog.timeout") {
			c.Omitted.Watchdogs = append(c.Omitted.Watchdogs, n.Name)
		}
	}
	for _, g := range c.Groups {
		if g.Protection == ProtectLease && !g.Hooks.Demote.IsZero() &&
			!rep.Has("groups."+g.Name+".hooks.demote.timeout") {
			c.Omitted.Demotes = append(c.Omitted.Demotes, g.Name)
		}
	}
}

// FencedMembers lists the members of the groups with protection fence.
func FencedMembers(c Config) (nodes []string) {
	for _, n := range c.Cluster.Nodes {
		fences := func(g Group) bool { return g.Protection == ProtectFence && g.MayHold(n.Name) }
		if slices.ContainsFunc(c.Groups, fences) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// DefaultTTL returns the ttl for a file that has none, given which nodes are virtual machines.
func DefaultTTL(c Config, virtual func(node string) bool) time.Duration {
	switch {
	case len(c.Omitted.Watchdogs) > 0, slices.ContainsFunc(FencedMembers(c), virtual):
		return LongTTL
	case c.Ledger.Backend == backendEtcd:
		return etcdTTL
	}
	return ShortTTL
}

// WithDefaultTTL returns the configuration with one of the default ttls, and with all the times that
// follow from it. It changes nothing if the file decides the ttl.
func WithDefaultTTL(c Config, ttl time.Duration) Config {
	if !c.Omitted.TTL || ttl == c.Ledger.TTL {
		return c
	}
	if c.Ledger.TTL = ttl; c.Omitted.Margin {
		c.Ledger.Margin = defaultMargin(ttl)
	}
	c.Timing = timingOf(ttl, c.Ledger.Margin)
	if c.Omitted.ClusterWatchdog {
		c.Cluster.Watchdog = &Watchdog{Device: c.Cluster.Watchdog.Device, Timeout: watchdogTimeout(ttl)}
	}
	c.Cluster.Nodes, c.Groups = slices.Clone(c.Cluster.Nodes), slices.Clone(c.Groups)
	for i, n := range c.Cluster.Nodes {
		if slices.Contains(c.Omitted.Watchdogs, n.Name) {
			c.Cluster.Nodes[i].Watchdog = &NodeWatchdog{Device: n.Watchdog.Device, Timeout: watchdogTimeout(ttl)}
		}
	}
	for i, g := range c.Groups {
		if slices.Contains(c.Omitted.Demotes, g.Name) {
			c.Groups[i].Hooks.Demote.Timeout = c.Timing.Slack()
		}
	}
	return c
}
