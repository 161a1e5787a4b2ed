package rules

// vipArea covers the folder vip. Only its core may import claim, so only the core sees a Permit.
var vipArea = area{
	rows: map[string]row{
		"vip": {
			may: append(belowVIP("address", "conns", "events", "guard", "neighbour", "reach", "route", "rtnl",
				"subject", "sysctl", "unreachable", "vmac"),
				"claim", "internal/host/sockdiag", "internal/host/thread", "internal/network/screen"),
			why: adapter + "; of claim it wants the Permit",
		},
		"vip/saved": {why: leaf},
		"vip/internal/address": {
			may: belowVIP("nlraw", "rtnl", "subject", "sysctl"),
			why: "the core keeps the order between guard and address",
		},
		"vip/internal/conns": {
			may: append(belowVIP("header", "nlraw", "subject"), "internal/host/sockdiag", "internal/network/screen"),
			why: "it ends connections, and drops no packets",
		},
		"vip/internal/events": {may: belowVIP("address"), why: "it signals changes, and repairs nothing"},
		"vip/internal/guard": {
			may: append(belowVIP("header", "nlraw", "subject"), "internal/network/screen"),
			why: "it knows nftables, and neither permits nor links",
		},
		"vip/internal/header": {why: leaf},
		"vip/internal/neighbour": {
			may: belowVIP("header", "rtnl"),
			why: "it sends and receives frames, and checks no permit",
		},
		"vip/internal/nlraw": {why: leaf},
		"vip/internal/reach": {
			may: belowVIP("address", "header", "rtnl", "subject"),
			why: "it reports problems, and repairs nothing",
		},
		"vip/internal/route":   {may: belowVIP("rtnl"), why: "the core says which groups get their routes"},
		"vip/internal/rtnl":    {may: belowVIP("nlraw"), why: "it does not know which addresses are virtual"},
		"vip/internal/subject": {why: leaf},
		"vip/internal/sysctl": {
			may: []string{"internal/host/thread"},
			why: "it only writes settings, in the right namespace",
		},
		"vip/internal/unreachable": {why: leaf},
		"vip/internal/vmac": {
			may: belowVIP("rtnl", "sysctl"),
			why: "the core keeps the order between guard and link",
		},
	},
	modules: []foreign{
		{
			"github.com/vishvananda/netlink",
			append(belowVIP("address", "conns", "neighbour", "reach", "route", "rtnl", "vmac"), "tests"),
			"netlink's types stop at vip",
		},
		{"github.com/google/nftables", append(belowVIP("guard"), "tests"), "nftables' types stop at the guard"},
		{"github.com/mdlayher/arp", append(belowVIP("neighbour"), "tests"), "one package speaks ARP"},
		{"github.com/mdlayher/ndp", append(belowVIP("neighbour"), "tests"), "one package speaks neighbour discovery"},
		{
			"github.com/mdlayher/netlink", belowVIP("conns", "events", "guard"),
			"netlink's types stop at the kernel's adapters",
		},
		{
			"github.com/mdlayher/socket",
			belowVIP("neighbour", "unreachable"),
			"packet sockets stop at the packages that listen on a link",
		},
		{
			"golang.org/x/net/bpf",
			belowVIP("events", "neighbour", "unreachable"),
			"a filter belongs to the package that owns the socket",
		},
		{"golang.org/x/net/ipv4", belowVIP("unreachable"), "IP's details stop at the packages that send packets"},
		{"golang.org/x/net/ipv6", belowVIP("unreachable"), "IP's details stop at the packages that send packets"},
		{"golang.org/x/net/icmp", belowVIP("unreachable"), "ICMP messages are made in one place"},
		{
			"golang.org/x/sys/unix",
			append(belowVIP("address", "conns", "events", "guard", "header", "neighbour", "nlraw", "reach", "route", "rtnl", "sysctl", "unreachable", "vmac"), "vip", "internal/host/thread"),
			"system calls are the adapters', and the clock is daemon's",
		},
		{"golang.org/x/time/rate", belowVIP("unreachable"), "clients are limited in one place, and packets in another"},
	},
}

// belowVIP returns the paths of packages in vip/internal.
func belowVIP(names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, "vip/internal/"+name)
	}
	return paths
}
