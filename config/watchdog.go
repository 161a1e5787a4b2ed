package config

import (
	"fmt"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Watchdog is the hardware watchdog that every member arms while it holds a protected group.
type Watchdog struct {
	Device string `mapstructure:"device" required:"true" hint:"write device: /dev/watchdog"`
	// Timeout is how long the watchdog waits to be fed before it resets the node, in whole seconds.
	Timeout time.Duration `mapstructure:"timeout" computed:"ttl/2, rounded down to seconds" range:"1s-30s"`
}

// NodeWatchdog is the watchdog of one node. After validation exactly the members with a watchdog
// have one, with both fields set.
type NodeWatchdog struct {
	Device  string        `mapstructure:"device" computed:"cluster.watchdog.device" hint:"write device: /dev/watchdog1, or none"`
	Timeout time.Duration `mapstructure:"timeout" computed:"cluster.watchdog.timeout" range:"1s-30s"`
}

// noWatchdog is the device of a node that has none.
const noWatchdog = "none"

// watchdogAssumed is the evidence that a node's watchdog must have reset it.
const watchdogAssumed = "watchdog-assumed"

// validateWatchdogs fills in the watchdog of every node.
func validateWatchdogs(rep *report.Report, c *Config) {
	const at = "cluster.watchdog"
	cl := &c.Cluster
	if w := cl.Watchdog; w != nil {
		validate.AbsolutePath(rep, at+".device", w.Device)
		validateWatchdogTimeout(rep, c, &w.Timeout, at)
		if !needsLedger(rep, c) && rep.Has("groups") {
			rep.Error(at, "no group is protected, so it would never be armed", "remove it, or protect a group")
		}
	}
	for i := range cl.Nodes {
		n := &cl.Nodes[i]
		p := "cluster.nodes." + n.Name + ".watchdog"
		own := n.Watchdog
		if own == nil {
			own = &NodeWatchdog{}
		}
		n.Watchdog = nil
		switch {
		case rep.Has(p) && n.Role == Arbiter:
			rep.Error(p, n.Name+" is an arbiter: it never holds a group, so its watchdog is never armed", "remove it")
			continue
		case n.Role == Arbiter || own.Device == noWatchdog || cl.Watchdog == nil && !rep.Has(p) || rep.HasError(p) || rep.HasError(at):
			continue
		}
		if own.Device == "" && cl.Watchdog != nil {
			own.Device = cl.Watchdog.Device
		}
		if own.Device == "" {
			rep.Error(p+".device", "is missing, and cluster.watchdog names none", "write device: /dev/watchdog")
			continue
		}
		validate.AbsolutePath(rep, p+".device", own.Device)
		if own.Timeout == 0 && cl.Watchdog != nil {
			own.Timeout = cl.Watchdog.Timeout
		} else {
			validateWatchdogTimeout(rep, c, &own.Timeout, p)
		}
		n.Watchdog = own
	}
}

// watchdogTimeout returns the longest timeout that a ttl allows, which is also the default.
func watchdogTimeout(ttl time.Duration) time.Duration { return (ttl / 2).Truncate(time.Second) }

// validateWatchdogTimeout fills in a timeout, and limits it to half the ttl. The watchdog is fed
// only while a beat covers it. With that limit the node survives an election, and is reset at most
// one timeout after its lease ends.
func validateWatchdogTimeout(rep *report.Report, c *Config, timeout *time.Duration, path string) {
	most := watchdogTimeout(c.Timing.TTL)
	at := path + ".timeout"
	switch {
	case rep.HasError(at) || rep.HasError("ledger.ttl"):
	case most == 0:
		rep.Error(path, fmt.Sprintf("a watchdog takes whole seconds and at most half the ttl, and half of %v is %v", c.Timing.TTL, c.Timing.TTL/2), "write a ledger.ttl of at least 2s, or remove it")
	case *timeout == 0:
		*timeout = most
	case *timeout%time.Second != 0:
		rep.Error(at, fmt.Sprintf("%v is not whole seconds, and the kernel counts in those", *timeout), "write 1s or more")
	case *timeout > most:
		rep.Error(at, fmt.Sprintf("%v is more than half the ttl, %v: a node that misses one lease renewal would be reset, or outlive its lease by too much", *timeout, c.Timing.TTL),
			fmt.Sprintf("write at most %v, or a ledger.ttl of at least %v", most, 2**timeout))
	}
}

// validateWatchdogEvidence validates a group that accepts a watchdog's reset as evidence.
func validateWatchdogEvidence(rep *report.Report, c *Config, g *Group, path string) {
	var without []string
	for _, m := range g.Members {
		if !c.hasWatchdog(m) && !rep.HasError("cluster") {
			without = append(without, m)
		}
	}
	switch {
	case len(without) == 0:
	case len(without) == len(g.Members):
		rep.Error(path, watchdogAssumed+" is accepted, and no member of the group has a watchdog", "add cluster.watchdog, or remove "+watchdogAssumed)
	default:
		for _, m := range without {
			rep.Warn(path, fmt.Sprintf("%s is accepted, and %s has no watchdog: that node can't be fenced this way", watchdogAssumed, m), "give it a watchdog, or make sure that its fence device works")
		}
	}
}
