package config

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/solevip/solevip/config/internal/report"
)

// FailsafeObstacle returns why the members can't ask each other for promises, and what to write
// instead. Both are empty if they can.
func FailsafeObstacle(c Config) (why, remedy string) {
	const makeTLS = "write cluster.tls: {ca: ..., cert: ..., key: ...} with the files of solevip cert init and solevip cert issue NODE"
	remote := c.Ledger.Backend == backendRemote
	switch {
	case !c.Protected() || c.ArbitersOnly():
		return "no group uses the ledger", "give a group the protection lease or fence"
	case !slices.ContainsFunc(c.members(), func(node string) bool { return len(c.Successors(node)) > 0 }):
		return "no protected group has a second member", "add one"
	case c.Cluster.Insecure && remote:
		return "cluster.insecure is true", "remove that key"
	case c.Cluster.Insecure:
		return "cluster.insecure is true", "remove that key, and " + makeTLS
	case !remote && c.Cluster.TLS == (TLS{}):
		return "the members have no certificates for each other", makeTLS
	}
	for _, n := range c.Cluster.Nodes {
		switch at := netip.AddrPortFrom(n.Address, c.Cluster.Port); {
		case len(c.Successors(n.Name)) == 0:
		case !n.Address.IsValid():
			return n.Name + " has no address", "write every member's address under cluster.nodes"
		case slices.Contains(c.Ledger.Arbiters, at.String()): // The member must not take its port.
			return fmt.Sprintf("an arbiter listens at %v, the cluster port of %s", at, n.Name), "write another cluster.port"
		}
	}
	return "", ""
}

// validateFailsafe turns failsafe on where it can work, and refuses a written true where it can't.
func validateFailsafe(rep *report.Report, c *Config) {
	const p = "ledger.failsafe"
	switch why, remedy := FailsafeObstacle(*c); {
	case !rep.Has(p):
		c.Ledger.Failsafe = why == ""
	case c.Ledger.Failsafe && why != "" && !rep.HasError("cluster") && !rep.HasError("groups") && !rep.HasError("ledger"):
		rep.Error(p, "can't work: "+why, remedy+"; or remove ledger.failsafe")
	}
}
