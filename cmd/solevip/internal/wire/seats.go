package wire

import (
	"net"
	"net/netip"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
)

// machines finds the node of the file that has an address or a host name.
type machines struct {
	self      string
	byAddress map[netip.Addr]string
	byName    map[string]string // in lower case
	nodes     []string
}

// machines knows the addresses that the file gives each node, and this machine's other ones.
func (w *Wiring) machines() machines {
	m := machines{self: w.Node, byAddress: map[netip.Addr]string{}, byName: map[string]string{"localhost": w.Node}}
	own, _ := net.InterfaceAddrs() // without them the file's must do
	for _, a := range own {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			m.byAddress[p.Addr().Unmap()] = w.Node
		}
	}
	for _, n := range w.Conf.Cluster.Nodes {
		m.byName[strings.ToLower(n.Name)] = n.Name
		m.nodes = append(m.nodes, n.Name)
		for _, a := range append(w.adverts(n.Name), n.Address) {
			m.byAddress[a] = n.Name
		}
	}
	return m
}

// nodeAt returns the node that has the first known one of these addresses and names, or "".
func (m machines) nodeAt(names ...string) string {
	for _, name := range names {
		if node := m.find(strings.ToLower(name)); node != "" {
			return node
		}
	}
	return ""
}

func (m machines) find(name string) string {
	a, err := netip.ParseAddr(name)
	switch fit := app.NodesOfHost(name, m.nodes); {
	case err != nil && m.byName[name] != "":
		return m.byName[name]
	case err != nil && len(fit) == 1:
		return fit[0]
	case err != nil && strings.HasPrefix(name, "localhost."):
		return m.self
	case err != nil:
		return ""
	case m.byAddress[a.Unmap()] == "" && a.IsLoopback():
		return m.self
	}
	return m.byAddress[a.Unmap()]
}
