// Package config reads and validates the configuration file of a cluster. [Load] and [Parse] return
// a [Config] with all defaults filled in, or [Errors] with every mistake's file, line, key and
// remedy.
//
// This folder answers one question: what does the file say? Everything that reads a configuration
// belongs here, also package keepalived, which converts that program's files.
//
// The package defines the keys, their defaults and limits, and the rules between them. It reads the
// secrets that the file names, and never prints them. It does not act on the values: the solevip
// command translates them to the options of other packages.
//
// Parse has three steps. Each section of the configuration has its part of all three in one source
// file, so a new key touches only that file:
//
//   - Decode. The section's struct is the schema; package internal/schema explains the tags.
//   - Validate. The validate functions compare values and fill in the computed ones.
//   - Resolve. The resolve functions read the secrets, and inspect the programs, that a node needs.
//
// In this package a "check" is a health check.
package config

import (
	"slices"

	"github.com/solevip/solevip/config/internal/report"
)

// Config is a validated file. The same file yields the same Config on every node, except that each
// node has only the secrets that it needs.
type Config struct {
	Cluster Cluster   `mapstructure:"cluster" required:"true" hint:"write cluster: {name: ..., nodes: {...}}"`
	Ledger  Ledger    `mapstructure:"ledger"`
	Fencing []Fencing `mapstructure:"fencing" entry:"NODE" hint:"write db1: {levels: [[{ipmi: {...}}]]}; leave a node out that can't be fenced"`
	Groups  []Group   `mapstructure:"groups" entry:"GROUP" hint:"describe at least one group of addresses under groups"`
	// VirtualServers are those that belong to no group.
	VirtualServers []VirtualServer `mapstructure:"virtual_servers" entry:"NAME" json:",omitempty" hint:"write www: {addresses: [...], forwarding: direct, real_servers: [...]}"`
	IPVS           IPVS            `mapstructure:"ipvs" json:",omitzero"`
	Metrics        Metrics         `mapstructure:"metrics" hint:"write metrics: {listen: 127.0.0.1:9420}"`
	// Notify lists the receivers of notifications. No change waits for them.
	Notify []Notify `mapstructure:"notify" hint:"write notify: [{script: /etc/solevip/notify.sh}]: a list, one kind in each"`
	Log    Log      `mapstructure:"log"`

	// Timing is computed from Ledger.
	Timing Timing `mapstructure:"-"`
	// Omitted says which times [WithDefaultTTL] changes.
	Omitted Omitted `mapstructure:"-" json:"-"`
	// Warnings lists what is allowed but doubtful, in the order of the file.
	Warnings []Problem `mapstructure:"-"`
}

// Log configures what the daemon writes to its standard error.
type Log struct {
	Level  string `mapstructure:"level" default:"info" oneof:"debug info warn error"`
	Format string `mapstructure:"format" default:"text" oneof:"text json"`
}

// validateConfig validates each section and fills in its computed values. The order matters: a
// section may read what an earlier one has filled in.
//
// The decoder has already reported each value of the wrong shape, and left a default or zero in its
// place. Validators skip such values, so that one mistake yields one problem.
func validateConfig(rep *report.Report, c *Config, o Options) {
	validateTiming(rep, c)
	validateEtcd(rep, c)
	validateRemote(rep, c)
	validateCluster(rep, c)
	validateFencing(rep, c, o)
	validateGroups(rep, c)
	validateFailsafe(rep, c)
	validateServiceLists(rep, c, o)
	validateBalancing(rep, c)
	validateNotify(rep, c)
	validateMetrics(rep, c)
	noteOmitted(rep, c)
}

// resolveConfig fills in the secrets, and inspects the other files and the programs. It returns the
// errors that [Options.Apart] asks for, by group.
func resolveConfig(rs *resolver, c *Config) map[string][]report.Entry {
	resolveLedger(rs, c)
	resolveMetrics(rs, c.Metrics)
	resolveFencing(rs, c)
	excluded := resolveGroups(rs, c)
	resolveVirtualServers(rs, c)
	resolveNotify(rs, c)
	return excluded
}

// Protected reports whether any group needs the ledger, or the nodes keep one for tenants.
func (c Config) Protected() bool {
	if c.ArbitersOnly() {
		return true
	}
	for _, g := range c.Groups {
		if g.Protection != ProtectVRRP {
			return true
		}
	}
	return false
}

// ArbitersOnly reports whether the file describes arbiters that keep the ledgers of other clusters:
// every node is an arbiter, and there is no group.
func (c Config) ArbitersOnly() bool {
	return len(c.Cluster.Nodes) > 0 && len(c.members()) == 0 && len(c.Groups) == 0
}

// Node returns the node with a name.
func (c Config) Node(name string) (Node, bool) {
	for _, n := range c.Cluster.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// nodeNames lists the nodes, in the order of the file.
func (c Config) nodeNames() []string {
	names := make([]string, len(c.Cluster.Nodes))
	for i, n := range c.Cluster.Nodes {
		names[i] = n.Name
	}
	return names
}

// members lists the nodes that may hold groups.
func (c Config) members() []string {
	var names []string
	for _, n := range c.Cluster.Nodes {
		if n.Role != Arbiter {
			names = append(names, n.Name)
		}
	}
	return names
}

// Async lists the asynchronous members of a group's database, or of the one that it reads.
func (c Config) Async(g Group) []string {
	if g.Reads != "" {
		g, _ = c.Group(g.Reads)
	}
	if g.Database == nil {
		return nil
	}
	return g.Database.Async
}

// Successors lists the other members of a node's protected groups in the file's order, except
// asynchronous members.
func (c Config) Successors(node string) []string {
	return slices.DeleteFunc(c.members(), func(other string) bool {
		return other == node || !slices.ContainsFunc(c.Groups, func(g Group) bool {
			return g.Protection != ProtectVRRP && g.MayHold(node) && g.MayHold(other) && !slices.Contains(c.Async(g), other)
		})
	})
}

func (c Config) hasWatchdog(node string) bool {
	n, _ := c.Node(node)
	return n.Watchdog != nil
}

// Group returns the group with a name.
func (c Config) Group(name string) (Group, bool) {
	for _, g := range c.Groups {
		if g.Name == name {
			return g, true
		}
	}
	return Group{}, false
}

func (c Config) groupNames() []string {
	var names []string
	for _, g := range c.Groups {
		names = append(names, g.Name)
	}
	return names
}

// FencingOf returns how a node is fenced.
func (c Config) FencingOf(node string) (Fencing, bool) {
	for _, f := range c.Fencing {
		if f.Node == node {
			return f, true
		}
	}
	return Fencing{}, false
}

// fences reports whether a node may have to fence f's node. The name "" stands for any node.
func (c Config) fences(node string, f Fencing) bool {
	me, ok := c.Node(node)
	return !ok || me.Role != Arbiter && me.Name != f.Node
}

// VirtualServersOf lists the virtual servers that a node runs, with a group or without.
func (c Config) VirtualServersOf(node string) []*VirtualServer {
	return slices.DeleteFunc(c.virtualServers(), func(v *VirtualServer) bool { return !slices.Contains(v.Nodes, node) })
}

func (c Config) virtualServers() (all []*VirtualServer) {
	for _, g := range c.Groups {
		for i := range g.VirtualServers {
			all = append(all, &g.VirtualServers[i])
		}
	}
	for i := range c.VirtualServers {
		all = append(all, &c.VirtualServers[i])
	}
	return all
}

// NotifiedBy lists the entries for which a node sends notifications.
func (c Config) NotifiedBy(node string) []Notify {
	self, _ := c.Node(node)
	var out []Notify
	for _, n := range c.Notify {
		if c.notifies(n, self) {
			out = append(out, n)
		}
	}
	return out
}

// Notifiers lists the nodes that send notifications for an entry; see [Config.NotifiedBy].
func (c Config) Notifiers(n Notify) []string {
	var out []string
	for _, node := range c.Cluster.Nodes {
		if c.notifies(n, node) {
			out = append(out, node.Name)
		}
	}
	return out
}

// notifies reports whether a node can have any event for an entry.
func (c Config) notifies(n Notify, node Node) bool {
	if !n.on(node.Name) {
		return false
	}
	mine := func(name string) bool {
		g, ok := c.Group(name)
		return ok && g.MayHold(node.Name)
	}
	if len(n.Groups) > 0 {
		return slices.ContainsFunc(n.Groups, mine)
	}
	return n.Keepalived == nil || slices.ContainsFunc(c.groupNames(), mine)
}
