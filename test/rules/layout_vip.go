package rules

// vipArea covers the folder vip.
var vipArea = area{
	rows: map[string]row{
		"vip":                      {may: []string{"claim", "internal/sockdiag", "vip/internal/unreachable"}, why: adapter + "; of claim it wants the Permit"},
		"vip/internal/unreachable": {why: leaf},
	},
	modules: []foreign{
		{"github.com/vishvananda/netlink", []string{"vip"}, "netlink's types stop at vip"},
		{"github.com/google/nftables", []string{"vip"}, "nftables' types stop at vip"},
		{"github.com/mdlayher/arp", []string{"vip"}, "announcements are vip's"},
		{"github.com/mdlayher/ndp", []string{"vip"}, "announcements are vip's"},
		{"github.com/mdlayher/netlink", []string{"vip"}, "netlink's types stop at the kernel's adapters"},
		{"github.com/mdlayher/socket", []string{"vip/internal/unreachable", "vip"}, "who answers for an address is vip's to hear"},
		{"golang.org/x/net/bpf", []string{"vip/internal/unreachable", "vip"}, "what of a link is heard is vip's to say"},
		{"golang.org/x/net/ipv4", []string{"vip/internal/unreachable"}, "IP's details stop at the packages that send packets"},
		{"golang.org/x/net/ipv6", []string{"vip/internal/unreachable"}, "IP's details stop at the packages that send packets"},
		{"golang.org/x/net/icmp", []string{"vip/internal/unreachable"}, "ICMP messages are made in one place"},
		{"golang.org/x/sys/unix", []string{"vip/internal/unreachable", "vip"}, "system calls are the adapters', and the clock is daemon's"},
		{"golang.org/x/time/rate", []string{"vip/internal/unreachable"}, "clients are limited in one place, and packets in another"},
	},
}
