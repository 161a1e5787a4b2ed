package config

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/config/internal/report"
	"github.com/solevip/solevip/config/internal/validate"
)

// Instance is one virtual router: addresses on an interface, and the adverts that go with them.
type Instance struct {
	// Name is for notifications, and must be unique in the group.
	Name string `mapstructure:"name" computed:"GROUP (several instances: GROUP-1, GROUP-2, ...)" hint:"write a short name, such as VI_1"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" required:"true" short:"*" entry:"NODE" hint:"write interface: eth0, or {db1: eth0, db2: ens3} where the nodes differ"`
	// TrackInterface makes it a fault when the interface is down, as an interface check would.
	TrackInterface bool  `mapstructure:"track_interface" default:"true"`
	VRID           uint8 `mapstructure:"vrid" required:"true" range:"1-255" hint:"choose a number from 1 to 255 that no other virtual router on this LAN has"`
	// Addresses are in the adverts, and decide whether those use IPv4 or IPv6.
	Addresses []Address `mapstructure:"addresses" required:"true" each:"address" hint:"write addresses: [10.0.0.100/24]"`
	// Excluded addresses move with the others but are in no advert. There may be any number, of
	// either family.
	Excluded []Address `mapstructure:"excluded" each:"address" hint:"write excluded: [10.0.0.101/24, \"fd00::100/64\"]"`
	// Routes and Rules move with the addresses.
	Routes []Route `mapstructure:"routes" hint:"write routes: [{to: 10.9.0.0/16, via: 10.0.0.1}]"`
	Rules  []Rule  `mapstructure:"rules" hint:"write rules: [{from: 10.0.0.100/32, table: 100, priority: 100}]"`
	// AcceptMode says whether the node accepts packets for the addresses, or only routes through
	// them (RFC 9568 section 6.1).
	AcceptMode bool `mapstructure:"accept_mode" default:"true"`
	// VirtualMAC gives the addresses a MAC address that moves with them.
	VirtualMAC VirtualMAC `mapstructure:"virtual_mac" short:"enabled"`
	Version    int        `mapstructure:"version" default:"3" range:"2-3"`
	// AdvertInterval is whole seconds in version 2 and whole hundredths in version 3.
	AdvertInterval time.Duration `mapstructure:"advert_interval" default:"1s" range:"10ms-255s"`
	// DownTimerAdverts is how many intervals of silence count as down, before the skew.
	DownTimerAdverts int  `mapstructure:"down_timer_adverts" default:"3" range:"1-100"`
	Unicast          bool `mapstructure:"unicast" default:"false"`
	// UnicastAddresses has an address for each member if Unicast is set. A node's own is the source
	// of its adverts, and the others are its peers.
	UnicastAddresses map[string]netip.Addr `mapstructure:"unicast_addresses" computed:"cluster.nodes.NODE.address" entry:"NODE"`
	// UnicastByDefault lists the members whose entry in UnicastAddresses defaults to their node's
	// address.
	UnicastByDefault []string `mapstructure:"-" json:"-"`
	// UnicastPeers optionally lists the destinations of adverts, without naming their nodes.
	// UnicastAddresses then has only the members for which the file gives a source.
	UnicastPeers []netip.Addr `mapstructure:"unicast_peers" json:",omitempty" hint:"write unicast_peers: [10.0.0.1, 10.0.0.2]"`
	// UnicastAnySource accepts adverts from any sender. It needs protection vrrp.
	UnicastAnySource bool `mapstructure:"unicast_any_source" default:"false" json:",omitempty"`
	// UnicastTTL is the TTL of sent adverts, and UnicastMinTTL the least that is accepted from each
	// member. Over IPv6 both are hop limits.
	UnicastTTL    uint8            `mapstructure:"unicast_ttl" default:"255" range:"1-255"`
	UnicastMinTTL map[string]uint8 `mapstructure:"unicast_min_ttl" computed:"255" short:"*" range:"1-255" entry:"NODE" hint:"write unicast_min_ttl: 254, or {db1: 254, db2: 255} where the nodes differ"`
	// MulticastGroup is where adverts go without Unicast.
	MulticastGroup netip.Addr `mapstructure:"multicast_group" computed:"224.0.0.18 (IPv6: ff02::12)"`
	// Source has the source address of multicast adverts, for members that do not use the
	// interface's first address.
	Source map[string]netip.Addr `mapstructure:"source" computed:"the interface's first address (IPv6: link-local)" entry:"NODE" hint:"write source: {db1: 10.0.0.5, db2: 10.0.0.6}"`
	// LinkLocalFirst applies RFC 9568 section 5.2.9 to sent and received IPv6 adverts.
	LinkLocalFirst bool `mapstructure:"link_local_first" default:"true"`
	// Checksum is the dialect of version 3 over IPv4 that is sent; both are understood.
	Checksum string `mapstructure:"checksum" default:"pseudo-header" oneof:"pseudo-header no-pseudo-header"`
	// Auth is nil without authentication; only version 2 has any.
	Auth *Auth `mapstructure:"auth" hint:"write auth: {password_file: ...}"`
}

// The checksum dialects of VRRPv3 over IPv4: with the IPv4 pseudo-header (keepalived, FRR) or
// without it (RFC 9568, Cisco, Juniper).
const (
	PseudoHeader   = "pseudo-header"
	NoPseudoHeader = "no-pseudo-header"
)

// Auth is VRRPv2's simple text password (RFC 2338 §5.3.6.2). It travels in the clear.
type Auth struct {
	PasswordFile string `mapstructure:"password_file"`
	PasswordEnv  string `mapstructure:"password_env"`
	Password     Secret `mapstructure:"-"`
}

// All lists the instance's addresses, those in the adverts first.
func (in Instance) All() []Address {
	return append(in.Addresses[:len(in.Addresses):len(in.Addresses)], in.Excluded...)
}

// IPv6 reports whether the adverts use IPv6. They have the family of their addresses.
func (in Instance) IPv6() bool {
	return len(in.Addresses) > 0 && in.Addresses[0].Prefix.Addr().Is6()
}

func (in Instance) family() string {
	if in.IPv6() {
		return "IPv6"
	}
	return "IPv4"
}

// Links returns the link that an address is on, by node. For an address on a virtual MAC's
// interface it returns the parent link.
func (in Instance) Links(a Address) map[string]string {
	out := map[string]string{}
	for node, link := range a.Interface {
		if link == in.defaultInterfaces()[node] {
			link = in.Interface[node]
		}
		out[node] = link
	}
	return out
}

// defaultInterfaces returns, by member, the interface for addresses that name none.
func (in Instance) defaultInterfaces() map[string]string {
	if !in.VirtualMAC.Enabled {
		return in.Interface
	}
	all := map[string]string{}
	for m := range in.Interface {
		all[m] = in.VirtualMAC.Name
	}
	return all
}

func validateInstance(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	in.Interface = validateInterfaces(rep, c, g, in.Interface, path+".interface")
	validateAddressCount(rep, in, path+".addresses")
	validateVirtualMAC(rep, in, path)
	validateAddresses(rep, c, g, in, path)
	validateRouting(rep, c, g, in, path)
	validateFamily(rep, in, path)
	validateVersion(rep, in, path)
	validateMulticast(rep, c, g, in, path)
	validatePeers(rep, g, in, path)
	validateUnicast(rep, c, g, in, path)
	validateTTLs(rep, c, g, in, path)
	if in.DownTimerAdverts == 1 {
		rep.Warn(path+".down_timer_adverts", "one advert that is lost or late makes another router take over", "write 2 or more, and shorten advert_interval where it must be quick")
	}
}

var instanceName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.:-]{0,31}$`)

// validateInstanceNames fills in the names of a group's instances, which only notifications use.
func validateInstanceNames(rep *report.Report, g *Group, path string) {
	taken := map[string]string{}
	for i := range g.Instances {
		in, at := &g.Instances[i], fmt.Sprintf("%s.instances[%d].name", path, i)
		switch {
		case in.Name == "" && len(g.Instances) == 1:
			in.Name = g.Name
		case in.Name == "":
			in.Name = fmt.Sprintf("%s-%d", g.Name, i+1)
		case !instanceName.MatchString(in.Name):
			rep.Error(at, fmt.Sprintf("%q is not a name", in.Name), "use letters, digits, dots, colons, hyphens and underscores, at most 32, and begin with a letter or digit")
		}
		if other, again := taken[in.Name]; again {
			rep.Error(at, fmt.Sprintf("%s is the name of %s, too", in.Name, other), "choose another one")
		}
		taken[in.Name] = fmt.Sprintf("%s.instances[%d]", path, i)
	}
}

// validateInterfaces returns an interface for every member. The key "*" covers those that are not
// named.
func validateInterfaces(rep *report.Report, c *Config, g *Group, given map[string]string, path string) map[string]string {
	rest := given["*"]
	named := maps.Clone(given)
	delete(named, "*")
	validateMemberKeys(rep, c, g, path, slices.Sorted(maps.Keys(named)))
	for _, name := range given {
		if !validate.IsInterfaceName(name) {
			rep.Error(path, fmt.Sprintf("%q is not the name of an interface", name), "see ip link")
		}
	}
	full := map[string]string{}
	for _, m := range g.Members {
		if full[m] = named[m]; full[m] == "" {
			full[m] = rest
		}
		if full[m] == "" && len(given) > 0 && !rep.HasError(path) {
			rep.Error(path, "has none for "+m, fmt.Sprintf("add %s: ..., or \"*\": ... for all the others", m))
		}
	}
	return full
}

func validateAddressCount(rep *report.Report, in *Instance, path string) {
	validate.NotEmpty(rep, path, in.Addresses, "write addresses: [10.0.0.100/24]")
	if len(in.Addresses) > 255 {
		rep.Error(path, fmt.Sprintf("%d addresses don't fit into an advert, which holds 255", len(in.Addresses)), "split them between instances")
	}
}

// maxIPv6InPacket is how many IPv6 addresses fit into an advert of 1500 bytes. The IPv6 header
// takes 40 bytes, VRRP's header 8, and each address 16.
const maxIPv6InPacket = (1500 - 40 - 8) / 16

// validateFamily requires addresses of one family, and applies the rules of RFC 9568 for IPv6.
func validateFamily(rep *report.Report, in *Instance, path string) {
	p := path + ".addresses"
	for i, a := range in.Addresses {
		if ip := a.Prefix.Addr(); ip.IsValid() && in.Addresses[0].Prefix.IsValid() && ip.Is6() != in.IPv6() {
			rep.Error(fmt.Sprintf("%s[%d]", p, i), fmt.Sprintf("%v is not of the family of %v: adverts are IPv4 or IPv6", ip, in.Addresses[0].Prefix.Addr()),
				"give it an instance of its own in this group, with which it moves, or list it under excluded")
			return
		}
	}
	first := path + ".link_local_first"
	if !in.IPv6() {
		if rep.Has(first) {
			rep.Error(first, "is about IPv6, and the addresses are IPv4", "remove it")
		}
		return
	}
	if rep.Has(path+".checksum") && in.Version == 3 {
		rep.Error(path+".checksum", "over IPv6 there is one checksum only", "remove it")
	}
	if in.LinkLocalFirst {
		validateLinkLocal(rep, in, p)
	}
	if n := len(in.Addresses); n > maxIPv6InPacket {
		rep.Warn(p, fmt.Sprintf("an advert of %d IPv6 addresses goes out in fragments: %d fit into a packet of 1500 bytes, and one lost fragment loses it all", n, maxIPv6InPacket),
			"move the others to excluded")
	}
}

// validateLinkLocal requires a link-local first address (RFC 9568 section 5.2.9, erratum 8300).
// Other routers discard adverts without one.
func validateLinkLocal(rep *report.Report, in *Instance, path string) {
	if a := in.Addresses[0].Prefix.Addr(); a.IsLinkLocalUnicast() {
		return
	}
	i := slices.IndexFunc(in.Addresses, func(a Address) bool { return a.Prefix.Addr().IsLinkLocalUnicast() })
	if i > 0 {
		rep.Error(path, "the first IPv6 address must be a link-local one (RFC 9568 §5.2.9)", fmt.Sprintf("put %v first", in.Addresses[i].Prefix))
		return
	}
	rep.Error(path, "the first IPv6 address must be a link-local one (RFC 9568 §5.2.9)",
		fmt.Sprintf("put one first, such as %v/64, or write link_local_first: false to do as keepalived, which doesn't insist on it", routerLinkLocal(in.VRID)))
}

// routerLinkLocal derives the link-local address from a virtual router's MAC, 00:00:5e:00:02:VRID
// (RFC 9568 section 7.3, RFC 4291 appendix A).
func routerLinkLocal(vrid uint8) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 8: 0x02, 10: 0x5e, 11: 0xff, 12: 0xfe, 14: 0x02, 15: vrid})
}

// validateVersion allows only what the VRRP version can encode. Version 2 has an interval of whole
// seconds in 8 bits (RFC 3768 §5.3.7), and version 3 one of hundredths in 12 bits (RFC 9568
// §5.2.7).
func validateVersion(rep *report.Report, in *Instance, path string) {
	if rep.HasError(path + ".version") {
		return
	}
	v := in.AdvertInterval
	if in.Version == 2 && in.IPv6() {
		rep.Error(path+".version", "version 2 carries IPv4 only", "remove it: IPv6 needs version 3")
	}
	switch {
	case in.Version == 2 && v%time.Second != 0:
		rep.Error(path+".advert_interval", fmt.Sprintf("%v is not whole seconds, and version 2 knows no other", v), "write 1s, or use version: 3")
	case in.Version == 3 && v%(10*time.Millisecond) != 0:
		rep.Error(path+".advert_interval", fmt.Sprintf("%v is not a multiple of 10ms, and version 3 counts hundredths of a second", v), "round it to 10ms")
	case in.Version == 3 && v > 4095*10*time.Millisecond:
		rep.Error(path+".advert_interval", fmt.Sprintf("%v is more than version 3 allows, 40.95s", v), "shorten it")
	}
	if in.Version == 2 && rep.Has(path+".checksum") {
		rep.Error(path+".checksum", "version 2 has one checksum only", "remove it")
	}
	if rep.Has(path + ".auth") {
		if in.Version == 3 {
			rep.Error(path+".auth", "version 3 has no authentication", "remove it, or write version: 2")
		}
		if in.Auth != nil {
			validatePassword(rep, path+".auth", true)
			validate.AbsolutePath(rep, path+".auth.password_file", in.Auth.PasswordFile)
		}
	}
}

// validateMulticast validates the destination and the source of multicast adverts.
func validateMulticast(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	p := path + ".multicast_group"
	switch a := in.MulticastGroup; {
	case !a.IsValid():
	case in.Unicast:
		rep.Error(p, "is of no use with unicast: true", "remove one of them")
	case len(in.Addresses) > 0 && a.Is6() != in.IPv6():
		rep.Error(p, fmt.Sprintf("%v is not %s, as the addresses are", a, in.family()), "write a group of their family, or remove it")
	case !a.IsMulticast() || a.IsInterfaceLocalMulticast():
		rep.Error(p, fmt.Sprintf("%v is not a multicast group of a link", a), "write one such as 224.0.0.18 or ff02::12, or remove it")
	}
	validateSource(rep, c, g, in, path+".source")
}

func validateSource(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	nodes := slices.Sorted(maps.Keys(in.Source))
	validateMemberKeys(rep, c, g, path, nodes)
	if len(nodes) > 0 && in.Unicast {
		rep.Error(path, "is of no use with unicast: true", "write the addresses under unicast_addresses")
		return
	}
	for _, n := range nodes {
		switch a := in.Source[n]; {
		case !a.IsValid():
		case len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			rep.Error(report.Join(path, n), fmt.Sprintf("%v is not %s, as the addresses are", a, in.family()), "write an address of their family that "+n+" has")
		case a.Is6() && !a.IsLinkLocalUnicast():
			rep.Error(report.Join(path, n), fmt.Sprintf("%v is not link-local, and adverts over IPv6 are sent from such (RFC 9568 §5.1.2.1)", a), "write "+n+"'s link-local address on the interface")
		case slices.ContainsFunc(in.All(), func(v Address) bool { return v.Prefix.Addr() == a }):
			rep.Error(report.Join(path, n), fmt.Sprintf("%v moves with the group", a), "write an address that stays on "+n)
		}
	}
}

// validatePeers validates unicast_peers and unicast_any_source, which serve routers whose addresses
// are not known by node.
func validatePeers(rep *report.Report, g *Group, in *Instance, path string) {
	for _, key := range []string{".unicast_peers", ".unicast_any_source"} {
		if rep.Has(path+key) && !in.Unicast && !rep.HasError(path+".unicast") {
			rep.Error(path+key, "is of no use while unicast is false", "add unicast: true, or remove it")
		}
	}
	if in.UnicastAnySource && g.Protection != ProtectVRRP && !rep.HasError("groups."+g.Name+".protection") {
		rep.Error(path+".unicast_any_source", fmt.Sprintf("a group with protection: %s takes unicast adverts from its peers only", g.Protection), "remove it")
	}
	p := path + ".unicast_peers"
	validate.NotEmpty(rep, p, in.UnicastPeers, "list the routers' addresses, or remove it")
	for i, a := range in.UnicastPeers {
		switch at := fmt.Sprintf("%s[%d]", p, i); {
		case !a.IsValid():
		case a.IsMulticast() || a.IsUnspecified() || len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			rep.Error(at, fmt.Sprintf("%v is not an %s unicast address", a, in.family()), "write a router's address of the adverts' family")
		case slices.Contains(in.UnicastPeers[:i], a):
			rep.Error(at, fmt.Sprintf("%v is here twice", a), "remove one")
		}
	}
	if len(in.UnicastPeers) == 0 {
		return
	}
	for _, m := range g.Members {
		if a := in.UnicastAddresses[m]; a.IsValid() && len(g.Members) > 1 && !slices.Contains(in.UnicastPeers, a) {
			rep.Warn(p, fmt.Sprintf("is missing %v, the address of %s, which may then receive no adverts", a, m), "add it")
		}
	}
	if len(in.UnicastPeers) < len(g.Members) {
		rep.Warn(p, "has fewer addresses than the group has members, and a member that hears no adverts becomes active", "list the address of each member")
	}
}

// validateUnicast fills in each member's unicast address. With unicast_peers a member needs none.
func validateUnicast(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	p := path + ".unicast_addresses"
	validateMemberKeys(rep, c, g, p, slices.Sorted(maps.Keys(in.UnicastAddresses)))
	if !in.Unicast {
		if rep.Has(p) && !rep.Has(path+".unicast") {
			rep.Error(p, "is of no use while unicast is false", "add unicast: true, or remove it")
		}
		in.UnicastAddresses = nil
		return
	}
	full := map[string]netip.Addr{}
	for _, m := range g.Members {
		n, _ := c.Node(m)
		a, given := in.UnicastAddresses[m]
		if !given && rep.Has(path+".unicast_peers") {
			continue
		}
		if !given {
			a, in.UnicastByDefault = n.Address, append(in.UnicastByDefault, m)
		}
		at := report.Join(p, m)
		switch {
		case !a.IsValid() && !rep.Has(at) && !rep.Has("cluster.nodes."+m+".address"):
			rep.Error(path+".unicast", "there is no address for "+m, fmt.Sprintf("add %s under unicast_addresses, or an address under cluster.nodes", m))
		case a.IsValid() && len(in.Addresses) > 0 && a.Is6() != in.IPv6():
			rep.Error(at, fmt.Sprintf("the address of %s is %v, and adverts are %s", m, a, in.family()), fmt.Sprintf("write an %s address for %s under unicast_addresses", in.family(), m))
		case a.IsValid():
			full[m] = a
		}
	}
	in.UnicastAddresses = full
}

// maxTTL in a received packet proves that it crossed no router (RFC 5082).
const maxTTL = 255

// validateTTLs fills in the TTLs of unicast adverts.
func validateTTLs(rep *report.Report, c *Config, g *Group, in *Instance, path string) {
	for _, key := range []string{".unicast_ttl", ".unicast_min_ttl"} {
		if rep.Has(path+key) && !in.Unicast && !rep.HasError(path+".unicast") {
			rep.Error(path+key, "is about unicast adverts: multicast ones have 255, always", "add unicast: true, or remove it")
		}
	}
	rest := in.UnicastMinTTL["*"]
	named := maps.Clone(in.UnicastMinTTL)
	delete(named, "*")
	validateMemberKeys(rep, c, g, path+".unicast_min_ttl", slices.Sorted(maps.Keys(named)))
	full := map[string]uint8{}
	for _, m := range g.Members {
		if full[m] = named[m]; full[m] == 0 {
			full[m] = rest
		}
		if full[m] == 0 {
			full[m] = maxTTL
		}
		if in.Unicast && in.UnicastTTL < full[m] && !rep.HasError(path+".unicast_ttl") && !rep.HasError(path+".unicast_min_ttl") {
			rep.Error(path+".unicast_ttl", fmt.Sprintf("adverts leave with %d, and %d is required of those of %s", in.UnicastTTL, full[m], m),
				fmt.Sprintf("write unicast_min_ttl: %d, or less where routers are in between", in.UnicastTTL))
		}
	}
	if !in.Unicast {
		full = nil
	}
	in.UnicastMinTTL = full
}

func resolveInstance(rs *resolver, in *Instance, path string) {
	rs.requireInterface(path+".interface", in.Interface[rs.o.Node])
	if in.Auth != nil {
		resolveAuth(rs, in.Auth, path+".auth")
	}
}

// vrrpPassword is how many bytes of a password are in an advert (RFC 2338 section 5.3.6.2).
const vrrpPassword = 8

// resolveAuth reads a VRRP password. Generated passwords are often too long for an advert. That is
// only a warning, because package vrrp sends the first bytes, as keepalived does.
func resolveAuth(rs *resolver, a *Auth, path string) {
	a.Password = rs.password(path, a.PasswordFile, a.PasswordEnv, maxPassword)
	if len(a.Password.Reveal()) > vrrpPassword {
		rs.rep.Warn(path, fmt.Sprintf("the password has more than %d bytes, and the first %d are sent, as keepalived does", vrrpPassword, vrrpPassword),
			"leave it, or shorten it to them on every router")
	}
}
