package config

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// VirtualServer spreads connections over real servers, with the kernel's IPVS.
type VirtualServer struct {
	Name string `mapstructure:"name"`
	// Group is the group that contains the virtual server. It is empty at the top of the file.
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
	// Checks run against each real server, in addition to that server's own checks.
	Checks      []ServerCheck `mapstructure:"checks" hint:"write checks: [{tcp: {}}]: a list, one kind in each"`
	RealServers []RealServer  `mapstructure:"real_servers" each:"address" required:"true" hint:"write real_servers: [10.0.0.11, 10.0.0.12]"`
	Sorry       *SorryServer  `mapstructure:"sorry_server" short:"address"`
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

// families lists the address family of each service.
func (v *VirtualServer) families() (all []string) {
	for _, e := range v.Addresses {
		if a := e.AddrPort(); a.IsValid() {
			all = append(all, familyKey(a.Addr()))
		}
	}
	if len(v.Marks) > 0 {
		all = append(all, v.Family)
	}
	return all
}

// collide reports whether two real servers would be one entry of some service.
func (v *VirtualServer) collide(a, b RealServer) bool {
	in := func(r RealServer, service Endpoint) netip.AddrPort {
		at := r.Address.AddrPort()
		if r.Forwarding.Method == "nat" && at.Port() != 0 {
			return at
		}
		return netip.AddrPortFrom(at.Addr(), service.AddrPort().Port())
	}
	same := func(service Endpoint) bool { return in(a, service) == in(b, service) }
	return same("") || a.Address.AddrPort().Addr() == b.Address.AddrPort().Addr() && slices.ContainsFunc(v.Addresses, same)
}

func familyKey(a netip.Addr) string {
	if a.Is6() {
		return "ipv6"
	}
	return "ipv4"
}

// Endpoint is an IP address with or without a port.
type Endpoint string

// AddrPort parses the endpoint. The port is 0 if none is written, and the result is invalid if the
// text is malformed.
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
	Forwarding        *Forwarding   `mapstructure:"forwarding" short:"method" computed:"the virtual server's setting"`
	Inhibit           bool          `mapstructure:"inhibit_on_failure" computed:"the virtual server's setting"`
	MaxConnections    int           `mapstructure:"max_connections" computed:"no limit" range:"1-2147483647"`
	ResumeConnections int           `mapstructure:"resume_connections" computed:"3/4 of max_connections" range:"1-2147483647"`
	OnUp              *ScriptCheck  `mapstructure:"on_up" short:"path"`
	OnDown            *ScriptCheck  `mapstructure:"on_down" short:"path"`
	Checks            []ServerCheck `mapstructure:"checks" hint:"write checks: [{tcp: {}}]: a list, one kind in each"`
}

// SorryServer answers while a virtual server has no quorum.
type SorryServer struct {
	Address    Endpoint    `mapstructure:"address" required:"true" hint:"write address: 10.0.0.19, or with a port"`
	Forwarding *Forwarding `mapstructure:"forwarding" short:"method" computed:"the virtual server's setting"`
	Inhibit    bool        `mapstructure:"inhibit" default:"false"`
}

// validateBalancing validates all virtual servers, with a group or without.
func validateBalancing(rep *report.Report, c *Config) {
	for _, g := range c.Groups {
		for i := range g.VirtualServers {
			g.VirtualServers[i].Group = g.Name
		}
	}
	taken := map[string]string{} // the path that uses each name, and each service of a node
	reserve := func(path, node, what string) {
		if other := taken[node+" "+what]; other != "" && !rep.HasError(path) {
			rep.Error(path, fmt.Sprintf("%s is already used by %s", what, other), "change one of them")
		}
		taken[node+" "+what] = path
	}
	for _, v := range c.virtualServers() {
		p := v.path()
		if rep.HasError(p) { // Required values may be missing.
			continue
		}
		validateVirtualServer(rep, c, v, p)
		reserve(p, "", "the name "+v.Name)
		for _, node := range v.Nodes {
			for i, a := range v.Addresses {
				reserve(fmt.Sprintf("%s.addresses[%d]", p, i), node, fmt.Sprint(v.Protocol, " ", a.AddrPort()))
			}
			for i, m := range v.Marks {
				reserve(fmt.Sprintf("%s.marks[%d]", p, i), node, fmt.Sprint(v.Family, " mark ", m))
			}
		}
	}
	validateIPVS(rep, c)
}

func validateVirtualServer(rep *report.Report, c *Config, v *VirtualServer, p string) {
	if !groupName.MatchString(v.Name) {
		rep.Error(p, fmt.Sprintf("%q is not a name", v.Name), "use letters, digits, hyphens and underscores, at most 32, and begin with a letter or digit")
	}
	if len(v.RealServers) == 0 {
		rep.Error(p+".real_servers", "is empty", "write real_servers: [10.0.0.11, 10.0.0.12]")
		return
	}
	v.Family = cmp.Or(v.Family, familyKey(v.RealServers[0].Address.AddrPort().Addr()))
	validateBalancers(rep, c, v, p+".nodes")
	validateServices(rep, c, v, p)
	validateScheduling(rep, v, p)
	validateForwarding(rep, v.Forwarding, p+".forwarding")
	validateStateScripts(rep, p, v.OnUp, v.OnDown)
	validateServerChecks(rep, v, v.Checks, nil, p+".checks")
	for i := range v.RealServers {
		validateRealServer(rep, c, v, i, fmt.Sprintf("%s.real_servers[%d]", p, i))
	}
	if s := v.Sorry; s != nil {
		s.Forwarding = validateDestination(rep, c, v, s.Address, s.Forwarding, p+".sorry_server")
	}
	validateQuorum(rep, v, p)
}

// validateBalancers fills in the nodes that run a virtual server.
func validateBalancers(rep *report.Report, c *Config, v *VirtualServer, p string) {
	members := c.members()
	if g, grouped := c.Group(v.Group); grouped {
		members = g.Members
	}
	validateNodeList(rep, c, v.Nodes, p)
	for i, n := range v.Nodes {
		if at := fmt.Sprintf("%s[%d]", p, i); !slices.Contains(members, n) && !rep.HasError(at) {
			rep.Error(at, n+" is not a member", "remove it, or make it a member")
		}
	}
	v.Nodes = slices.DeleteFunc(slices.Clone(members), func(n string) bool { return rep.Has(p) && !slices.Contains(v.Nodes, n) })
}

// validateServices validates the addresses and marks. In a group, the end of the lease must be able
// to stop their traffic.
func validateServices(rep *report.Report, c *Config, v *VirtualServer, p string) {
	if len(v.Addresses)+len(v.Marks) == 0 {
		rep.Error(p, "has no addresses and no marks", `write addresses: ["10.0.0.100:80"]`)
	}
	g, grouped := c.Group(v.Group)
	grouped = grouped && !rep.HasError("groups."+g.Name+".instances")
	if grouped && len(v.Marks) > 0 && !g.MarkAddress(v.Family).IsValid() {
		rep.Error(p+".marks", fmt.Sprintf("the marks are for %s, and the group has no such address", v.Family), "give the group one, or move this to virtual_servers at the top of the file")
	}
	for i, e := range v.Addresses {
		at, a := fmt.Sprintf("%s.addresses[%d]", p, i), e.AddrPort()
		in := slices.IndexFunc(g.Instances, func(in Instance) bool {
			return slices.ContainsFunc(in.All(), func(own Address) bool { return own.Bind && own.Prefix.Addr() == a.Addr() })
		})
		switch {
		case !validateServerAddress(rep, at, e):
		case a.Port() == 0 && v.Persistence == nil:
			rep.Error(at, "has no port", fmt.Sprintf("write %q; to balance every port, add persistence: 6m", netip.AddrPortFrom(a.Addr(), 80)))
		case !grouped:
		case in < 0:
			rep.Error(at, fmt.Sprintf("%v is not a VIP that group %s brings up", a.Addr(), g.Name), "add it to an instance, or move this to virtual_servers at the top of the file")
		case !g.Instances[in].AcceptMode:
			rep.Error(at, "accept_mode: false drops its packets before they are balanced", "remove accept_mode from the instance")
		}
	}
}

func validateServerAddress(rep *report.Report, p string, e Endpoint) bool {
	a := e.AddrPort().Addr()
	if !a.IsValid() || a.Zone() != "" || a.Is4In6() || a.IsUnspecified() || a.IsMulticast() {
		rep.Error(p, fmt.Sprintf("%q is not a host's IP address, with or without a port", e), `write "10.0.0.11:80" or "[fd00::11]:80"; names are not looked up`)
		return false
	}
	return true
}

func validateScheduling(rep *report.Report, v *VirtualServer, p string) {
	if v.OnePacket && v.Protocol != "udp" && len(v.Addresses) > 0 {
		rep.Error(p+".one_packet", "works only with UDP", "remove it, or write protocol: udp")
	}
	if v.Persistence == nil {
		return
	}
	validate.WholeSeconds(rep, p+".persistence.timeout", v.Persistence.Timeout)
	if v.Persistence.Prefix > 32 && slices.Contains(v.families(), "ipv4") {
		rep.Error(p+".persistence.prefix", "is longer than an IPv4 address", "write a number from 1 to 32")
	}
}

func validateForwarding(rep *report.Report, f *Forwarding, p string) {
	switch {
	case f.Method != "tunnel" && (f.Encapsulation != "ipip" || f.Port != 0 || f.Checksum != "none"):
		rep.Error(p, "only a tunnel has an encapsulation, a port or a checksum", "remove them, or write method: tunnel")
	case f.Encapsulation == "gue" && f.Port == 0:
		rep.Error(p+".port", "is missing", "write the UDP port on which the real server receives gue")
	case f.Encapsulation != "gue" && f.Port != 0:
		rep.Error(p+".port", "only gue has a port", "remove it")
	case f.Encapsulation == "ipip" && f.Checksum != "none", f.Encapsulation == "gre" && f.Checksum == "remote":
		rep.Error(p+".checksum", fmt.Sprintf("%s has no %s checksum", f.Encapsulation, f.Checksum), "remove it")
	}
}

// validateDestination validates a real or sorry server, and returns the forwarding that applies to
// it.
func validateDestination(rep *report.Report, c *Config, v *VirtualServer, e Endpoint, own *Forwarding, p string) *Forwarding {
	if own != nil {
		validateForwarding(rep, own, p+".forwarding")
	}
	f, a := cmp.Or(own, v.Forwarding), e.AddrPort()
	mixed := slices.ContainsFunc(v.families(), func(family string) bool { return family != familyKey(a.Addr()) })
	samePort := func(s Endpoint) bool { return s.AddrPort().Port() == a.Port() || s.AddrPort().Port() == 0 }
	switch p += ".address"; {
	case !validateServerAddress(rep, p, e):
	case mixed && f.Method != "tunnel":
		rep.Error(p, "is of another address family than the virtual server", "use the same family, or forwarding: tunnel")
	case mixed && c.IPVS.Sync != nil:
		rep.Error(p, "the kernel can't synchronise connections to another address family", "use the virtual server's family, or remove ipvs.sync")
	case f.Method != "nat" && a.Port() != 0 && len(v.Addresses) > 0 && !slices.ContainsFunc(v.Addresses, samePort):
		rep.Error(p, fmt.Sprintf("forwarding: %s can't change the port to %d", f.Method, a.Port()), "leave the port out, or write forwarding: nat")
	}
	return f
}

func validateRealServer(rep *report.Report, c *Config, v *VirtualServer, i int, p string) {
	r := &v.RealServers[i]
	r.Forwarding = validateDestination(rep, c, v, r.Address, r.Forwarding, p)
	if !rep.Has(p + ".inhibit_on_failure") {
		r.Inhibit = v.Inhibit
	}
	if j := slices.IndexFunc(v.RealServers[:i], func(o RealServer) bool { return v.collide(*r, o) }); j >= 0 && !rep.HasError(p) {
		rep.Error(p, fmt.Sprintf("is the same server as real_servers[%d]", j), "remove one, and raise the other's weight")
	}
	if r.ResumeConnections > r.MaxConnections {
		rep.Error(p+".resume_connections", "needs a max_connections that is at least as high", "add or raise max_connections")
	}
	validateStateScripts(rep, p, r.OnUp, r.OnDown)
	validateServerChecks(rep, v, r.Checks, v.Checks, p+".checks")
	for _, k := range slices.Concat(v.Checks, r.Checks) {
		if k.needsPort() && k.Target(v, *r).Port() == 0 && !rep.HasError(v.path()) {
			rep.Error(p, "check "+k.Name+" has no port to connect to", "add port: to the check")
		}
	}
}

func validateStateScripts(rep *report.Report, p string, up, down *ScriptCheck) {
	if up != nil {
		up.validate(rep, p+".on_up")
	}
	if down != nil {
		down.validate(rep, p+".on_down")
	}
}

func validateQuorum(rep *report.Report, v *VirtualServer, p string) {
	var total int64
	for _, r := range v.RealServers {
		total += int64(r.Weight)
	}
	switch needed := int64(v.Quorum) + int64(v.Hysteresis); {
	case v.Hysteresis >= v.Quorum:
		rep.Error(p+".hysteresis", fmt.Sprintf("%d is not below the quorum of %d", v.Hysteresis, v.Quorum), "write a smaller number")
	case needed > total:
		rep.Warn(p+".quorum", fmt.Sprintf("gaining the quorum takes a weight of %d, and all real servers together have %d", needed, total), "lower quorum or hysteresis, or raise the weights")
	}
}

// resolveVirtualServers resolves the scripts and checks of the virtual servers that this node runs.
func resolveVirtualServers(rs *resolver, c *Config) {
	for _, v := range c.virtualServers() {
		if rs.o.Node != "" && !slices.Contains(v.Nodes, rs.o.Node) {
			continue
		}
		resolveServer(rs, v.path(), v.Checks, v.OnUp, v.OnDown)
		for i, s := range v.RealServers {
			resolveServer(rs, fmt.Sprintf("%s.real_servers[%d]", v.path(), i), s.Checks, s.OnUp, s.OnDown)
		}
	}
}

func resolveServer(rs *resolver, path string, checks []ServerCheck, up, down *ScriptCheck) {
	if up != nil {
		up.resolve(rs, path+".on_up")
	}
	if down != nil {
		down.resolve(rs, path+".on_down")
	}
	resolveServerChecks(rs, checks, path+".checks")
}
