package config

import (
	"cmp"
	"fmt"
	"net"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// requireInstances requires VIPs of a group that has no node port.
func requireInstances(rep *report.Report, g *Group, path string) {
	if rep.Has(path+".node_port") || rep.Has(path+".database.node_port") {
		return
	}
	hint := "write instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]"
	if g.Database != nil || g.Reads != "" {
		hint += ", or node_port: 5000"
	}
	if !rep.Has(path+".instances") && !rep.HasError(path+".instances") {
		rep.Error(path+".instances", "is missing", hint)
	}
	validate.NotEmpty(rep, path+".instances", g.Instances, hint)
}

// validateNodePorts runs after all databases have their ports.
func validateNodePorts(rep *report.Report, c *Config) {
	_, metrics, _ := net.SplitHostPort(c.Metrics.Listen)
	taken := map[string]string{metrics: "metrics.listen", fmt.Sprint(c.Cluster.Port): "cluster.port", fmt.Sprint(c.Cluster.CopyPort): "cluster.copy_port"}
	for _, g := range c.Groups {
		if g.Database != nil {
			taken[fmt.Sprint(g.Database.Port)] = "the database server of " + g.Name + " (database.port)"
		}
	}
	for i := range c.Groups {
		g := &c.Groups[i]
		path := "groups." + g.Name + ".node_port"
		if b := g.Database; b != nil && b.NodePort != 0 {
			path = "groups." + g.Name + ".database.node_port"
			if g.NodePort = cmp.Or(g.NodePort, b.NodePort); g.NodePort != b.NodePort {
				rep.Error(path, fmt.Sprintf("the group has node_port: %d, which is the same setting", g.NodePort), "keep one of them")
			}
		}
		switch port := fmt.Sprint(g.NodePort); {
		case g.NodePort == 0 || rep.HasError(path):
		case !rep.Has("groups."+g.Name+".database") && g.Reads == "":
			rep.Error(path, "is only for a group with database or reads", "remove it; for other services, a load balancer can check /holder/"+g.Name)
		case taken[port] != "":
			rep.Error(path, "port "+port+" is already used by "+taken[port], "choose a port that is free on all members")
		default:
			taken[port] = "the node_port of group " + g.Name
		}
	}
}
