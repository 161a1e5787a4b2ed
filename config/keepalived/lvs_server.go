package keepalived

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// virtualServer is a virtual_server with keepalived's defaults and corrections applied, as by
// validate_check_config in its check_data.c.
type virtualServer struct {
	*block
	services   []service
	protocol   string
	family     string // of its marks
	forwarding string
	inhibit    bool
	suspend    bool // ha_suspend
	mixed      bool // a tunnel leads to another address family
	notifies   bool // a real server has a script
	keys       pairs
	reals      []realServer
}

type realServer struct {
	address netip.AddrPort
	nat     bool
	weight  int64
	keys    pairs
	checks  []pairs
}

// virtualServer returns nil for one that is left out.
func (r *router) virtualServer(s statement) *virtualServer {
	v := &virtualServer{block: r.open(s, nil), services: r.services(s)}
	v.readServices()
	if len(v.services) == 0 {
		r.note(s, Dropped, "the virtual server is left out: it has no valid address, firewall mark or group of its own")
		return nil
	}
	v.forwarding = setting(v.block, "lvs_method lb_kind", "forwarding", "nat", forwardingOf)
	v.keys.add("forwarding", v.forwarding)
	v.readScheduling()
	v.readPersistence()
	v.inhibit = v.flag("inhibit_on_failure", "inhibit_on_failure", false)
	v.keys.add("inhibit_on_failure", v.inhibit)
	v.suspend = v.flag("ha_suspend", "checks[].holder_only", false)
	for _, real := range v.all("real_server") {
		v.readReal(r.open(real, v.block))
	}
	if len(v.reals) == 0 {
		r.note(s, Dropped, "the virtual server is left out, as by keepalived: it has no real server")
		return nil
	}
	v.readQuorum()
	v.readSorry()
	v.close()
	return v
}

func (v *virtualServer) readServices() {
	v.protocol = v.oneOf("protocol", "protocol", "", "tcp udp sctp")
	if v.protocol == "" && slices.ContainsFunc(v.services, func(s service) bool { return s.mark == 0 }) {
		v.protocol = "udp"
		v.r.note(v.head, Changed, "without a protocol keepalived balances UDP; so does this")
	}
	v.family = v.markFamily()
	var addresses, marks []string
	all := v.services
	v.services = nil
	for _, s := range all {
		s.family = cmp.Or(s.family, v.family)
		has := func(o *virtualServer) bool {
			return (s.mark != 0 || o.protocol == v.protocol) && slices.Contains(o.services, s)
		}
		switch {
		case has(v) || slices.ContainsFunc(v.r.lvs.servers, has):
			v.r.note(v.head, Changed, "an address or mark that was configured before is left out here")
		case s.mark == 0:
			v.services, addresses = append(v.services, s), append(addresses, endpointYAML(s.address))
		case s.family != v.family:
			v.r.note(v.head, Changed, fmt.Sprintf("mark %d for %s is left out: write a second virtual server for that family", s.mark, s.family))
		default:
			v.services, marks = append(v.services, s), append(marks, fmt.Sprint(s.mark))
		}
	}
	if len(addresses) > 0 {
		v.keys = append(v.keys, "addresses: "+listYAML(addresses), "protocol: "+v.protocol)
	}
	if len(marks) > 0 {
		v.keys = append(v.keys, "marks: "+listYAML(marks), "family: "+v.family)
	}
}

// markFamily is the one that the file says, or else that of the real servers.
func (v *virtualServer) markFamily() string {
	family := families[v.oneOf("ip_family", "family", "", "inet inet6")]
	for _, s := range v.services {
		if s.mark != 0 {
			family = cmp.Or(family, s.family)
		}
	}
	if slices.ContainsFunc(v.all("real_server"), func(s statement) bool { return !strings.Contains(s.word(0), ":") }) {
		return cmp.Or(family, "ipv4")
	}
	return cmp.Or(family, "ipv6")
}

func forwardingOf(s statement) (string, bool) {
	method := map[string]string{"NAT": "nat", "DR": "direct", "TUN": "tunnel"}[s.word(0)]
	if method != "tunnel" || s.word(1) == "" {
		return method, method != ""
	}
	kind, checksum := cmp.Or(wordAfter(s, "type"), "ipip"), ""
	port, hasPort := between(wordAfter(s, "port"), 1, math.MaxUint16)
	for _, w := range s.words {
		checksum = cmp.Or(map[string]string{"csum": "full", "remcsum": "remote"}[w], checksum)
	}
	p := pairs{"method: tunnel", "encapsulation: " + kind}
	if kind == "gue" {
		p.add("port", port)
	}
	p.add("checksum", checksum)
	return p.String(), kind == "gue" && hasPort || kind == "gre" && checksum != "remote" || kind == "ipip" && checksum == ""
}

// wordAfter returns the value of an option within a line.
func wordAfter(s statement, option string) string {
	if i := slices.Index(s.words, option); i > 0 {
		return s.word(i)
	}
	return ""
}

func (v *virtualServer) readScheduling() {
	v.keys.add("scheduler", v.oneOf("lvs_sched lb_algo", "scheduler", "wlc", "rr wrr lc wlc lblc lblcr sh mh dh fo ovf sed nq twos"))
	var flags []string
	for _, f := range [][2]string{{"fallback", "flag-1 sh-fallback mh-fallback"}, {"port", "flag-2 sh-port mh-port"}, {"flag-3", "flag-3"}} {
		if v.flag(f[1], "scheduler_flags", false) {
			flags = append(flags, f[0])
		}
	}
	v.keys.add("scheduler_flags", listYAML(flags))
	connected := v.protocol != "udp" && slices.ContainsFunc(v.services, func(s service) bool { return s.mark == 0 })
	v.keys.add("one_packet", v.flag("ops", "one_packet", false) && !connected)
}

func (v *virtualServer) readPersistence() {
	const usual, longest = 360, 31 * 24 * 3600 // seconds
	timeout := setting(v.block, "persistence_timeout", "persistence.timeout", 0, func(s statement) (int64, bool) {
		return between(cmp.Or(s.word(0), fmt.Sprint(usual)), 0, longest)
	})
	prefix := setting(v.block, "persistence_granularity", "persistence.prefix", 0, func(s statement) (int64, bool) {
		if slices.ContainsFunc(v.services, func(s service) bool { return s.family == "ipv4" }) {
			return maskLength(s.word(0))
		}
		return between(s.word(0), 1, 128)
	})
	if prefix != 0 || slices.ContainsFunc(v.services, func(s service) bool { return s.mark == 0 && s.address.Port() == 0 }) {
		timeout = cmp.Or(timeout, usual)
	}
	var p pairs
	p.add("timeout", time.Duration(timeout)*time.Second)
	p.add("prefix", prefix)
	v.keys.add("persistence", p)
}

func maskLength(text string) (int64, bool) {
	a, _ := netip.ParseAddr(text)
	var mask uint32
	for _, b := range a.AsSlice() {
		mask = mask<<8 | uint32(b)
	}
	ones := bits.OnesCount32(mask)
	return int64(ones), a.Is4() && ones > 0 && mask<<ones == 0
}

// destination reads the address of a real or sorry server. Only NAT keeps a port of its own.
func (v *virtualServer) destination(s statement, forwarding string) (r realServer, ok bool) {
	r.address, ok = endpoint(s.word(0), s.word(1))
	mixed := slices.ContainsFunc(v.services, func(s service) bool { return s.family != familyOf(r.address.Addr()) })
	if !ok || mixed && !strings.Contains(forwarding, "tunnel") {
		v.r.note(s, Dropped, "the server is left out: it needs an IP address of the virtual server's family")
		return r, false
	}
	v.mixed, r.nat = v.mixed || mixed, forwarding == "nat"
	if !r.nat && !slices.ContainsFunc(v.services, func(s service) bool { return s.address.Port() == r.address.Port() }) {
		r.address = netip.AddrPortFrom(r.address.Addr(), 0)
	}
	r.keys.add("address", endpointYAML(r.address))
	if forwarding != v.forwarding {
		r.keys.add("forwarding", forwarding)
	}
	return r, true
}

// portIn is the port that the kernel has for a server in a service.
func (r realServer) portIn(s service) uint16 {
	if r.nat {
		return cmp.Or(r.address.Port(), s.address.Port())
	}
	return s.address.Port()
}

func (v *virtualServer) readReal(b *block) {
	const key = "real_servers[]."
	r, ok := v.destination(b.head, setting(b, "lvs_method", key+"forwarding", v.forwarding, forwardingOf))
	if !ok {
		return
	}
	for _, o := range v.reals {
		if o.address.Addr() == r.address.Addr() && slices.ContainsFunc(v.services, func(s service) bool { return o.portIn(s) == r.portIn(s) }) {
			v.r.note(b.head, Dropped, "is here twice, and the first one counts")
			return
		}
	}
	if r.weight = b.count("weight", key+"weight", v.count("weight", key+"weight", 1)); r.weight != 1 {
		r.keys = append(r.keys, fmt.Sprint("weight: ", r.weight))
	}
	if inhibit := b.flag("inhibit_on_failure", key+"inhibit_on_failure", v.inhibit); inhibit != v.inhibit {
		r.keys = append(r.keys, fmt.Sprint("inhibit_on_failure: ", inhibit))
	}
	upper := b.count("uthreshold", key+"max_connections", 0)
	r.keys.add("max_connections", upper)
	r.keys.add("resume_connections", b.number("lthreshold", key+"resume_connections", 0, 0, upper))
	r.keys.add("on_up", b.program("notify_up", key+"on_up", v.r.defaults.user))
	r.keys.add("on_down", b.program("notify_down", key+"on_down", v.r.defaults.user))
	v.notifies = v.notifies || len(b.all("notify_up notify_down")) > 0
	written, _ := endpoint(b.head.word(0), b.head.word(1))
	r.checks = checkersOf(b, cmp.Or(written.Port(), v.services[0].address.Port()), r.address.Port())
	b.close()
	v.r.note(b.head, Mapped, lvsKey+".real_servers")
	v.reals = append(v.reals, r)
}

func (v *virtualServer) readQuorum() {
	var total int64
	for _, r := range v.reals {
		total += r.weight
	}
	quorum, hysteresis := v.number("quorum", "quorum", 1, 1, math.MaxInt32), v.count("hysteresis", "hysteresis", 0)
	if most := max(total, 1); quorum > most || hysteresis >= quorum {
		quorum = min(quorum, most)
		hysteresis = min(hysteresis, quorum-1)
		v.r.note(v.head, Changed, fmt.Sprintf("quorum and hysteresis are too high, and become %d and %d, as in keepalived", quorum, hysteresis))
	}
	if quorum != 1 {
		v.keys.add("quorum", quorum)
	}
	v.keys.add("hysteresis", hysteresis)
	v.keys.add("on_up", v.program("quorum_up", "on_up", v.r.defaults.user))
	v.keys.add("on_down", v.program("quorum_down", "on_down", v.r.defaults.user))
	if len(v.all("quorum_up quorum_down")) > 0 || v.notifies {
		v.keys = append(v.keys, "script_timeout: 0s") // keepalived sets no limit
	}
	v.keys.add("down_at_stop", v.flag("omega", "down_at_stop", false))
}

func (v *virtualServer) readSorry() {
	forwarding := setting(v.block, "sorry_server_lvs_method", "sorry_server.forwarding", v.forwarding, forwardingOf)
	inhibit := v.flag("sorry_server_inhibit", "sorry_server.inhibit", false)
	var keys pairs
	for _, s := range v.all("sorry_server") {
		if r, ok := v.destination(s, forwarding); ok {
			keys = r.keys
			keys.add("inhibit", inhibit)
			v.r.note(s, Mapped, lvsKey+".sorry_server")
		}
	}
	v.keys.add("sorry_server", keys)
}
