package lab

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// VIP is the address that the members share.
var VIP = netip.MustParseAddr("10.77.0.50")

// Addresses that move along with IPv6: a link-local one, as every IPv6 virtual router has, and another.
var (
	VIPLocal = netip.MustParseAddr("fe80::50")
	VIP6     = netip.MustParseAddr("fd77::50")
)

// clientAddr is where the client asks from.
var clientAddr = netip.MustParseAddr("10.77.0.100")

const (
	nodeBits    = "/24"
	bmcNet      = "10.77.1.0/24"
	nodeNet     = "10.77.0.0/24"
	clientPort  = "client"
	bmcSuffix   = "-bmc"
	nodeLink    = "eth0" // a machine's only interface
	switchLink  = "br0"
	vrid        = 50
	groupName   = "db"
	clusterName = "lab"
	hostName    = "arbiters" // the arbiters' own cluster, where there is one
)

// Node is a simulated machine.
type Node struct {
	Name     string
	Member   bool // it may hold the VIP and has a BMC; else it is an arbiter
	Addr     netip.Addr
	BMC      netip.Addr
	Priority int // VRRP's
}

// Nodes are the machines of the usual lab.
var Nodes = []Node{
	{Name: "db1", Member: true, Addr: netip.MustParseAddr("10.77.0.11"), BMC: netip.MustParseAddr("10.77.1.11"), Priority: 200},
	{Name: "db2", Member: true, Addr: netip.MustParseAddr("10.77.0.12"), BMC: netip.MustParseAddr("10.77.1.12"), Priority: 100},
	{Name: "arb", Addr: netip.MustParseAddr("10.77.0.13")},
}

// thirdMember is one more member, in a lab that asks for it.
var thirdMember = Node{Name: "db3", Member: true, Addr: netip.MustParseAddr("10.77.0.16"), BMC: netip.MustParseAddr("10.77.1.16"), Priority: 50}

// furtherArbiters are, with arb, the arbiters of a lab that has three.
var furtherArbiters = []Node{
	{Name: "arb2", Addr: netip.MustParseAddr("10.77.0.14")},
	{Name: "arb3", Addr: netip.MustParseAddr("10.77.0.15")},
}

// RealServers are namespaces without a daemon, for servers behind a load balancer.
var RealServers = []Node{
	{Name: "web1", Addr: netip.MustParseAddr("10.77.0.21")},
	{Name: "web2", Addr: netip.MustParseAddr("10.77.0.22")},
	{Name: "sorry", Addr: netip.MustParseAddr("10.77.0.23")},
}

// Machines are those of a lab.
func (o Options) Machines() []Node {
	all := slices.Clone(Nodes)
	if o.NoArbiter {
		all = slices.DeleteFunc(all, func(n Node) bool { return !n.Member })
	}
	if o.Third {
		all = append(all, thirdMember)
	}
	if o.Remote || o.ThreeArbiters {
		all = append(all, furtherArbiters...)
	}
	if o.Simulated() {
		for i, n := range all {
			all[i].Addr = loopbackOf(n.Name)
		}
	}
	return all
}

// largest is a lab that has all that any has.
var largest = Options{Third: true, Remote: true, RealServers: true}

// NodeNamed finds a machine.
func NodeNamed(name string) (Node, bool) { return largest.machine(name) }

func (o Options) machine(name string) (Node, bool) {
	for _, n := range o.Machines() {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// known refuses a machine that the lab doesn't have.
func (o Options) known(node string) error {
	if _, ok := o.machine(node); !ok {
		return fmt.Errorf("machine %q: there are %s", node, listed(o.Machines(), func(n Node) string { return n.Name }))
	}
	return nil
}

// listed names things for people.
func listed[T any](all []T, name func(T) string) string {
	var names []string
	for _, x := range all {
		names = append(names, name(x))
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Other is the other member.
func Other(member string) string {
	if member == "db1" {
		return "db2"
	}
	return "db1"
}

// port is something plugged into the switch. Its name is the name of its cable's end there.
type port struct {
	name string
	mac  net.HardwareAddr
	addr netip.Addr
	far  string // the network that is reached through the same cable without a gateway
}

// ports are all that is plugged in: the machines, the client, the members' BMCs.
func (o Options) ports() []port {
	ps := []port{{name: clientPort, mac: macOf(clientAddr), addr: clientAddr, far: bmcNet}}
	for _, n := range o.Machines() {
		ps = append(ps, port{name: n.Name, mac: macOf(n.Addr), addr: n.Addr, far: bmcNet})
		if n.Member {
			ps = append(ps, port{name: n.Name + bmcSuffix, mac: macOf(n.BMC), addr: n.BMC, far: nodeNet})
		}
	}
	if o.RealServers {
		for _, n := range RealServers {
			ps = append(ps, port{name: n.Name, mac: macOf(n.Addr), addr: n.Addr, far: bmcNet})
		}
	}
	return ps
}

// macOf gives each address a MAC address that can be read: locally administered, then the IPv4 address.
func macOf(a netip.Addr) net.HardwareAddr {
	b := a.As4()
	return net.HardwareAddr{0x02, 0x4c, b[0], b[1], b[2], b[3]}
}

// validName is what namespaces and directories may be called; short, for it is typed often.
var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,19}$`)

// namespace is the name of one namespace of a lab.
func namespace(lab, part string) string { return "solevip-" + lab + "-" + part }
