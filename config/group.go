package config

import (
	"net/netip"
	"slices"
	"time"
)

// Protection is what a group demands before a claim.
type Protection string

// The protections, weakest first.
const (
	ProtectVRRP  Protection = "vrrp"
	ProtectLease Protection = "lease"
	ProtectFence Protection = "fence"
)

// Group is the addresses and hooks that move together.
type Group struct {
	Name       string     `mapstructure:"name"`
	Protection Protection `mapstructure:"protection" default:"fence" oneof:"vrrp lease fence"`
	// Accept is which evidence about a former holder suffices.
	Accept []string `mapstructure:"accept" computed:"released, new-boot, power-off-verified, operator-attested" hint:"write accept: [released, power-off-verified], with or without new-boot and operator-attested"`
	// NewBootAnywhere says that the file names new-boot: then it counts also for a virtual machine, which may have been started elsewhere.
	NewBootAnywhere bool `mapstructure:"-" json:"-"`
	// Members are the nodes that may hold the group, in the order of cluster.nodes.
	Members []string `mapstructure:"members" computed:"every node with the role member" hint:"write members: [db1, db2]"`
	// Priority has a value for each member: the highest that lives gets the group. 255 is the owner's (RFC 9568 §5.2.4),
	// which only a group with protection vrrp can have.
	Priority map[string]uint8 `mapstructure:"priority" computed:"100" range:"1-255" entry:"NODE" hint:"write a number from 1 to 254 for each node: {db1: 200, db2: 100}"`
	// Preempt hands the group to a returning node of higher priority; only without a lease.
	Preempt      bool          `mapstructure:"preempt" default:"false"`
	PreemptDelay time.Duration `mapstructure:"preempt_delay" default:"0s" range:"0s-1000s"`
	// StartDelay is how long a node that starts takes no part.
	StartDelay time.Duration `mapstructure:"start_delay" default:"0s" range:"0s-1h"`
	Instances  []Instance    `mapstructure:"instances" required:"true" hint:"write instances: [{interface: eth0, vrid: 50, addresses: [10.0.0.100/24]}]"`
	Database   *Database     `mapstructure:"database" short:"kind" hint:"write database: mariadb, database: mysql, or database: postgresql"`
	// Reads names a group with a database: then this one's addresses are for readers, and on that one's partner.
	Reads string `mapstructure:"reads"`
	// MaxLag is how far that partner may be behind, until the writer serves the readers. Zero is no limit.
	MaxLag   time.Duration `mapstructure:"max_lag" default:"0s" range:"0s-24h" json:",omitempty"`
	Hooks    Hooks         `mapstructure:"hooks"`
	Announce Announce      `mapstructure:"announce"`
	// Checks say whether a node is fit to hold the group. Every member runs them.
	Checks []Check `mapstructure:"checks" hint:"write checks: [{tcp: {address: \"127.0.0.1:3306\"}}]: a list, one kind in each"`
	// VirtualServers balance the group's addresses over real servers.
	VirtualServers []VirtualServer `mapstructure:"virtual_servers" entry:"NAME" json:",omitempty" hint:"write www: {addresses: [...], forwarding: direct, real_servers: [...]}"`
}

// MayHold reports whether a node is a member of the group.
func (g Group) MayHold(node string) bool { return slices.Contains(g.Members, node) }

// Instance is one virtual router: addresses on an interface, and the adverts that go with them.
type Instance struct {
	// Name is for notifications, and must be unique among a group's.
	Name string `mapstructure:"name" computed:"the group's name; in a group of several with -1, -2 ..." hint:"write a short name, such as VI_1"`
	// Interface has a name for each member of the group.
	Interface map[string]string `mapstructure:"interface" required:"true" short:"*" entry:"NODE" hint:"write interface: eth0, or {db1: eth0, db2: ens3} where the nodes differ"`
	// TrackInterface makes an interface that is down a fault, as a check of it does.
	TrackInterface bool  `mapstructure:"track_interface" default:"true"`
	VRID           uint8 `mapstructure:"vrid" required:"true" range:"1-255" hint:"choose a number from 1 to 255 that no other virtual router on this LAN has"`
	// Addresses are in the adverts, whose family is theirs: IPv4 or IPv6.
	Addresses []Address `mapstructure:"addresses" required:"true" each:"address" hint:"write addresses: [10.0.0.100/24]"`
	// Excluded move with the others and are in no advert: of either family, and as many as there are.
	Excluded []Address `mapstructure:"excluded" each:"address" hint:"write excluded: [10.0.0.101/24, \"fd00::100/64\"]"`
	// Routes and Rules move with the addresses.
	Routes []Route `mapstructure:"routes" hint:"write routes: [{to: 10.9.0.0/16, via: 10.0.0.1}]"`
	Rules  []Rule  `mapstructure:"rules" hint:"write rules: [{from: 10.0.0.100/32, table: 100, priority: 100}]"`
	// AcceptMode is whether the addresses take packets, or are only the way to others (RFC 9568 section 6.1).
	AcceptMode bool `mapstructure:"accept_mode" default:"true"`
	// VirtualMAC is whether the addresses have a MAC address that moves with them.
	VirtualMAC VirtualMAC `mapstructure:"virtual_mac" short:"enabled"`
	Version    int        `mapstructure:"version" default:"3" range:"2-3"`
	// AdvertInterval is whole seconds in version 2 and whole hundredths in version 3.
	AdvertInterval time.Duration `mapstructure:"advert_interval" default:"1s" range:"10ms-255s"`
	// DownTimerAdverts is how many intervals of silence count as down, before the skew.
	DownTimerAdverts int  `mapstructure:"down_timer_adverts" default:"3" range:"1-100"`
	Unicast          bool `mapstructure:"unicast" default:"false"`
	// UnicastAddresses has, where Unicast is set, an address for each member of the group: a
	// node's own is the source of its adverts, the others are its peers.
	UnicastAddresses map[string]netip.Addr `mapstructure:"unicast_addresses" computed:"cluster.nodes.NODE.address" entry:"NODE"`
	// UnicastByDefault are the members whose entry in UnicastAddresses is only their node's address.
	UnicastByDefault []string `mapstructure:"-" json:"-"`
	// UnicastPeers, where it is set, are the addresses that adverts go to, without saying whose they
	// are. UnicastAddresses then has only the members that the file gives a source.
	UnicastPeers []netip.Addr `mapstructure:"unicast_peers" json:",omitempty" hint:"write unicast_peers: [10.0.0.1, 10.0.0.2]"`
	// UnicastAnySource takes adverts from every sender; only a group with protection vrrp may.
	UnicastAnySource bool `mapstructure:"unicast_any_source" default:"false" json:",omitempty"`
	// UnicastTTL is sent, UnicastMinTTL is required of each member's adverts; IPv6: the hop limit.
	UnicastTTL    uint8            `mapstructure:"unicast_ttl" default:"255" range:"1-255"`
	UnicastMinTTL map[string]uint8 `mapstructure:"unicast_min_ttl" computed:"255" short:"*" range:"1-255" entry:"NODE" hint:"write unicast_min_ttl: 254, or {db1: 254, db2: 255} where the nodes differ"`
	// MulticastGroup is where adverts go without Unicast.
	MulticastGroup netip.Addr `mapstructure:"multicast_group" computed:"224.0.0.18, or ff02::12"`
	// Source has the address that multicast adverts come from, for members where it isn't the interface's first.
	Source map[string]netip.Addr `mapstructure:"source" computed:"the interface's first address, over IPv6 its link-local one" entry:"NODE" hint:"write source: {db1: 10.0.0.5, db2: 10.0.0.6}"`
	// LinkLocalFirst holds our IPv6 adverts and others' to RFC 9568 section 5.2.9.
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

// Hooks are the programs that start and stop the service behind a group.
type Hooks struct {
	Promote Hook `mapstructure:"promote" short:"path"` // before the addresses are up
	Demote  Hook `mapstructure:"demote" short:"path"`  // before they go down
	Post    Hook `mapstructure:"post" short:"path"`    // afterwards; nothing waits for it
}

// Hook is a program; one without a Path is none.
type Hook struct {
	Path    string        `mapstructure:"path" required:"true" hint:"write the program's absolute path"`
	Args    []string      `mapstructure:"args" hint:"write args: [...]"`
	Timeout time.Duration `mapstructure:"timeout" computed:"30s; for demote under lease: ttl - beat - margin" range:"10ms-1h"`
}

// IsZero reports whether there is no hook.
func (h Hook) IsZero() bool { return h.Path == "" }

// Announce is how neighbours learn where the addresses are.
type Announce struct {
	Repeat        int           `mapstructure:"repeat" default:"5" range:"1-100"`         // announcements of each address in a burst
	Interval      time.Duration `mapstructure:"interval" default:"20ms" range:"0s-10s"`   // between them; 0: all at once
	Delay         time.Duration `mapstructure:"delay" default:"5s" range:"0s-1h"`         // until the second burst; 0: none
	Refresh       time.Duration `mapstructure:"refresh" default:"1m" range:"0s-24h"`      // between later bursts; 0: none
	RefreshRepeat int           `mapstructure:"refresh_repeat" default:"1" range:"1-100"` // announcements in each of these
	Verify        bool          `mapstructure:"verify" default:"true"`                    // pings find out whether the gateway has learnt
}
