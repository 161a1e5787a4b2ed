package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/vip"
)

// NodePorts returns the node ports that a node may open, by group. Locate the servers first.
func NodePorts(conf config.Config, node string) map[string]vip.NodePort {
	ports := map[string]vip.NodePort{}
	for _, g := range conf.Groups {
		if g.NodePort != 0 && g.MayHold(node) && NodePortFault(conf, g) == "" {
			of, _ := conf.Group(cmp.Or(g.Reads, g.Name))
			ports[g.Name] = vip.NodePort{Port: g.NodePort, Server: of.Database.Port}
		}
	}
	return ports
}

// NodePortKey returns the name of a group's node port in the ledger.
func NodePortKey(g config.Group) string { return vip.NodePort{Port: g.NodePort}.Key() }

// NodePortFault is not empty if a server was found at a group's node port. Guarding that port would
// stop its replication.
func NodePortFault(conf config.Config, g config.Group) string {
	for _, o := range conf.Groups {
		if o.Database != nil && o.Database.Port == g.NodePort {
			return fmt.Sprintf("node_port %d is the port of the database server of %s", g.NodePort, o.Name)
		}
	}
	return ""
}

// TakenPorts lists the node ports on which a program listens.
func TakenPorts(ports map[string]vip.NodePort, node string) (all []api.Problem) {
	for _, group := range slices.Sorted(maps.Keys(ports)) {
		for _, p := range ports[group].Taken(group) {
			p.Node = node
			all = append(all, p)
		}
	}
	return all
}
