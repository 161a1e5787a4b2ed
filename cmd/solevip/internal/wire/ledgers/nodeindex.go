package ledgers

import (
	"net"
	"net/netip"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/network"
	"github.com/solevip/solevip/config"
)

// nodeIndex finds the node that has an address or a host name.
type nodeIndex struct {
	self      string
	byAddress map[netip.Addr]string
	byName    map[string]string // in lower case
	nodes     []string
}

// newNodeIndex indexes each node's configured addresses, and all addresses of this host.
func newNodeIndex(conf config.Config, self string) nodeIndex {
	index := nodeIndex{self: self, byAddress: map[netip.Addr]string{}, byName: map[string]string{"localhost": self}}
	own, _ := net.InterfaceAddrs() // on error, the configured addresses are enough
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			index.byAddress[p.Addr().Unmap()] = self
		}
	}
	for _, n := range conf.Cluster.Nodes {
		index.byName[strings.ToLower(n.Name)] = n.Name
		index.nodes = append(index.nodes, n.Name)
		for _, a := range append(network.AdvertSources(conf, n.Name), n.Address) {
			index.byAddress[a] = n.Name
		}
	}
	return index
}

// nodeAt returns the node that has the first known one of these addresses and names, or "".
func (index nodeIndex) nodeAt(names ...string) string {
	for _, name := range names {
		if node := index.find(strings.ToLower(name)); node != "" {
			return node
		}
	}
	return ""
}

func (index nodeIndex) find(name string) string {
	a, err := netip.ParseAddr(name)
	switch fit := app.NodesOfHost(name, index.nodes); {
	case err != nil && index.byName[name] != "":
		return index.byName[name]
	case err != nil && len(fit) == 1:
		return fit[0]
	case err != nil && strings.HasPrefix(name, "localhost."):
		return index.self
	case err != nil:
		return ""
	case index.byAddress[a.Unmap()] == "" && a.IsLoopback():
		return index.self
	}
	return index.byAddress[a.Unmap()]
}
