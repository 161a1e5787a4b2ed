package doctor

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Settings judges those of the kernel (sysctl) that keep an address from being reached, or take others away with it.
func (m Machine) Settings(n Node) []Finding {
	var out []Finding
	for _, link := range n.links() {
		found := m.settingsOf(m.link(link), n)
		if len(found) == 0 {
			found = []Finding{passed("sysctl "+link, "no setting blocks the VIPs")}
		}
		out = append(out, found...)
	}
	return out
}

func (m Machine) settingsOf(l Link, n Node) []Finding {
	var out []Finding
	dotted := strings.ReplaceAll(l.Name, ".", "/") // as sysctl(8) wants it
	add := func(level Level, name, value, what string) {
		out = append(out, fault(level, problem.KernelSetting, "sysctl "+l.Name, what, fmt.Sprintf("sysctl -w net.%s=%s, and write it into /etc/sysctl.d", name, value)))
	}
	var four, six, kept, strange bool
	for _, v := range n.Virtual {
		if v.Link != l.Name || v.Above {
			continue
		}
		four, six = four || v.Address.Is4(), six || v.Address.Is6()
		kept = kept || v.KeepPrefix && v.Address.Is4()
		strange = strange || v.Address.Is4() && !v.KeepPrefix && !l.covers(v)
	}
	here := "ipv4.conf." + dotted + "."
	// Of a setting for all interfaces and one for this one the higher counts; see ip-sysctl.rst.
	setting := func(name string) int { return max(m.setting("ipv4", "all", name), m.setting("ipv4", l.Name, name)) }
	switch arp := setting("arp_ignore"); {
	case four && arp == 8:
		add(Problem, here+"arp_ignore", "0", "the kernel answers no ARP request on this interface (arp_ignore is 8)")
	case strange && arp == 2:
		add(Problem, here+"arp_ignore", "1", "the kernel answers ARP requests only within the interface's subnets, and a VIP is outside them (arp_ignore is 2)")
	}
	if four && setting("rp_filter") == 1 && m.leavesElsewhere(l.Name) {
		add(Warning, here+"rp_filter", "2", "packets from clients behind a router are dropped, because the return route uses another interface (rp_filter is 1)")
	}
	if kept && setting("promote_secondaries") == 0 {
		add(Warning, here+"promote_secondaries", "1", "taking down a VIP with keep_prefix may remove other addresses of its subnet (promote_secondaries is 0)")
	}
	if six && m.setting("ipv6", l.Name, "disable_ipv6") == 1 {
		add(Problem, "ipv6.conf."+dotted+".disable_ipv6", "0", "IPv6 is turned off there")
	}
	return out
}

// covers reports whether the link has an own address in whose subnet another is.
func (l Link) covers(v Virtual) bool {
	for _, p := range l.Addresses {
		if p.Addr() != v.Address && p.Contains(v.Address) {
			return true
		}
	}
	return false
}

// setting is -1 where there is none.
func (m Machine) setting(family, link, name string) int {
	n, err := strconv.Atoi(m.read(path.Join("proc/sys/net", family, "conf", link, name)))
	if err != nil {
		return -1
	}
	return n
}

// read is a file without the space around it, or "".
func (m Machine) read(name string) string {
	b, _ := fs.ReadFile(m.Files, strings.TrimPrefix(name, "/"))
	return strings.TrimSpace(string(b))
}

// leavesElsewhere reports whether the default route is by other interfaces alone.
func (m Machine) leavesElsewhere(link string) bool {
	var by []string
	for line := range strings.Lines(m.read("proc/net/route")) {
		// proc(5): interface, destination, gateway, flags, three counters, mask.
		if f := strings.Fields(line); len(f) > 7 && f[1] == "00000000" && f[7] == "00000000" {
			by = append(by, f[0])
		}
	}
	return len(by) > 0 && !slices.Contains(by, link)
}
