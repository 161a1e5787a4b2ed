package config

import (
	"net/netip"
	"slices"
	"time"
)

// VirtualServer spreads connections over real servers, with the kernel's IPVS.
type VirtualServer struct {
	Name string `mapstructure:"name"`
	// Group is the group that it stands in; empty at the top of the file.
	Group          string        `mapstructure:"-"`
	Addresses      []Endpoint    `mapstructure:"addresses" hint:"write addresses: [\"10.0.0.100:80\"]"`
	Protocol       string        `mapstructure:"protocol" default:"tcp" oneof:"tcp udp sctp"`
	Marks          []uint32      `mapstructure:"marks" range:"1-4294967295" hint:"write marks: [1]"`
	Family         string        `mapstructure:"family" computed:"that of the first real server" oneof:"ipv4 ipv6"`
	Nodes          []string      `mapstructure:"nodes" computed:"every member" hint:"write nodes: [lb1]"`
	Scheduler      string        `mapstructure:"scheduler" default:"wlc" oneof:"rr wrr lc wlc lblc lblcr sh mh dh fo ovf sed nq twos"`
	SchedulerFlags []string      `mapstructure:"scheduler_flags" oneof:"fallback port flag-3" hint:"write scheduler_flags: [fallback, port]"`
	OnePacket      bool          `mapstructure:"one_packet" default:"false"`
	Persistence    *Persistence  `mapstructure:"persistence" short:"timeout"`
	Forwarding     *Forwarding   `mapstructure:"forwarding" short:"method" required:"true" hint:"write forwarding: direct, nat or tunnel"`
	Quorum         int           `mapstructure:"quorum" default:"1" range:"1-2147483647"`
	Hysteresis     int           `mapstructure:"hysteresis" default:"0" range:"0-2147483647"`
	Inhibit        bool          `mapstructure:"inhibit_on_failure" default:"false"`
	Drain          time.Duration `mapstructure:"drain" default:"5m" range:"0s-24h"`
	OnUp           *ScriptCheck  `mapstructure:"on_up" short:"path"`
	OnDown         *ScriptCheck  `mapstructure:"on_down" short:"path"`
	DownAtStop     bool          `mapstructure:"down_at_stop" default:"false"`
	// ScriptTimeout limits each OnUp and OnDown, also those of the real servers; 0 is no limit.
	ScriptTimeout time.Duration `mapstructure:"script_timeout" default:"30s" range:"0s-1h"`
	// Checks are run against each real server, beside its own.
	Checks      []ServerCheck `mapstructure:"checks" hint:"write checks: [{tcp: {}}]: a list, one kind in each"`
	RealServers []RealServer  `mapstructure:"real_servers" each:"address" required:"true" hint:"write real_servers: [10.0.0.11, 10.0.0.12]"`
	Sorry       *SorryServer  `mapstructure:"sorry_server" short:"address"`
}

// Endpoint is an IP address with or without a port.
type Endpoint string

// AddrPort has port 0 when none is written, and is invalid when the text is no endpoint.
func (e Endpoint) AddrPort() netip.AddrPort {
	if a, err := netip.ParseAddr(string(e)); err == nil {
		return netip.AddrPortFrom(a, 0)
	}
	at, _ := netip.ParseAddrPort(string(e))
	return at
}

// Persistence sends a client to the same real server again.
type Persistence struct {
	Timeout time.Duration `mapstructure:"timeout" default:"6m" range:"1s-744h"`
	Prefix  int           `mapstructure:"prefix" computed:"the whole address" range:"1-128"`
}

// Forwarding is how packets reach a real server.
type Forwarding struct {
	Method        string `mapstructure:"method" required:"true" oneof:"nat direct tunnel" hint:"write method: direct, nat or tunnel"`
	Encapsulation string `mapstructure:"encapsulation" default:"ipip" oneof:"ipip gue gre"`
	Port          uint16 `mapstructure:"port" range:"1-65535"`
	Checksum      string `mapstructure:"checksum" default:"none" oneof:"none full remote"`
}

// RealServer is a server behind a virtual server.
type RealServer struct {
	Address           Endpoint      `mapstructure:"address" required:"true" hint:"write address: 10.0.0.11, or with a port"`
	Weight            int           `mapstructure:"weight" default:"1" range:"0-2147483647"`
	Forwarding        *Forwarding   `mapstructure:"forwarding" short:"method" computed:"the virtual server's"`
	Inhibit           bool          `mapstructure:"inhibit_on_failure" computed:"the virtual server's"`
	MaxConnections    int           `mapstructure:"max_connections" computed:"no limit" range:"1-2147483647"`
	ResumeConnections int           `mapstructure:"resume_connections" computed:"3/4 of max_connections" range:"1-2147483647"`
	OnUp              *ScriptCheck  `mapstructure:"on_up" short:"path"`
	OnDown            *ScriptCheck  `mapstructure:"on_down" short:"path"`
	Checks            []ServerCheck `mapstructure:"checks" hint:"write checks: [{tcp: {}}]: a list, one kind in each"`
}

// SorryServer answers while a virtual server has no quorum.
type SorryServer struct {
	Address    Endpoint    `mapstructure:"address" required:"true" hint:"write address: 10.0.0.19, or with a port"`
	Forwarding *Forwarding `mapstructure:"forwarding" short:"method" computed:"the virtual server's"`
	Inhibit    bool        `mapstructure:"inhibit" default:"false"`
}

// IPVS has the settings that the kernel has once for all virtual servers.
type IPVS struct {
	Sync          *IPVSSync     `mapstructure:"sync" hint:"write sync: {interface: eth0, id: 50}"`
	TCPTimeout    time.Duration `mapstructure:"tcp_timeout" computed:"the kernel's" range:"1s-576h"`
	TCPFinTimeout time.Duration `mapstructure:"tcp_fin_timeout" computed:"the kernel's" range:"1s-576h"`
	UDPTimeout    time.Duration `mapstructure:"udp_timeout" computed:"the kernel's" range:"1s-576h"`
}

// IPVSSync has the kernel copy the holder's connections to the other members.
type IPVSSync struct {
	Interface      map[string]string `mapstructure:"interface" required:"true" short:"*" entry:"NODE" hint:"write interface: eth0, or {lb1: eth0, lb2: ens3} where the nodes differ"`
	ID             uint8             `mapstructure:"id" required:"true" range:"0-255" hint:"choose a number from 1 to 255 that no other load balancer on this LAN has"`
	MulticastGroup netip.Addr        `mapstructure:"multicast_group" default:"224.0.0.81"`
	Port           uint16            `mapstructure:"port" default:"8848" range:"1-65535"`
	TTL            uint8             `mapstructure:"ttl" default:"1" range:"1-255"`
	MaxLength      uint16            `mapstructure:"max_length" computed:"what the MTU allows" range:"1024-65487"`
}

// InterfaceOf returns a node's interface.
func (s IPVSSync) InterfaceOf(node string) string { return or(s.Interface[node], s.Interface["*"]) }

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

func (v *VirtualServer) path() string {
	if v.Group == "" {
		return "virtual_servers." + v.Name
	}
	return "groups." + v.Group + ".virtual_servers." + v.Name
}

// UsesNAT reports whether the replies of some server pass through the node.
func (v *VirtualServer) UsesNAT() bool {
	return v.Sorry != nil && v.Sorry.Forwarding.Method == "nat" ||
		slices.ContainsFunc(v.RealServers, func(r RealServer) bool { return r.Forwarding.Method == "nat" })
}

// MarkAddress returns the address whose lease decides whether a group's marks of a family are
// balanced. It is invalid when the group has none.
func (g Group) MarkAddress(family string) netip.Addr {
	for _, in := range g.Instances {
		for _, a := range in.All() {
			if ip := a.Prefix.Addr(); a.Bind && familyKey(ip) == family && !(ip.Is6() && ip.IsLinkLocalUnicast()) {
				return ip
			}
		}
	}
	return netip.Addr{}
}

func familyKey(a netip.Addr) string {
	if a.Is6() {
		return "ipv6"
	}
	return "ipv4"
}
