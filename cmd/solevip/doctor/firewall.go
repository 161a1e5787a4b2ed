package doctor

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// filter is a table of nftables, as far as it matters here.
type filter struct {
	family, name string
	closed       string // the chain for what comes in that drops what no rule lets through; "": there is none
	accepts      []rule
	jumps        []rule // the text is the target; "" is the chain of input hooks and of maps
	drops        []rule // in chains that this machine's own packets may pass
}

type rule struct{ chain, text string }

var (
	tableLine = regexp.MustCompile(`^table (\w+) (\S+) \{`)
	chainLine = regexp.MustCompile(`^chain (\S+) \{`)
	jump      = regexp.MustCompile(`\b(?:jump|goto) ([^\s,]+)`)
	// counters stand between what a rule looks at and what it does.
	counters = regexp.MustCompile(`counter packets \d+ bytes \d+ ?`)
	// narrow is what makes a rule be about something else than where a packet is from.
	narrow   = regexp.MustCompile(`\b(dport|sport|protocol|l4proto|nexthdr|icmp|icmpv6|tcp|udp|ct|fib|type|mark|pkttype)\b|"lo"`)
	vrrp     = regexp.MustCompile(`\b(protocol|l4proto|nexthdr) (\{[^}]*\b(112|vrrp)\b[^}]*\}|112|vrrp|@)`)
	ports    = regexp.MustCompile(`\bdport (\{[^}]*\}|\S+)`)
	dropping = regexp.MustCompile(`(^| )(drop|reject|xt target "?REJECT)\b`)
	comment  = regexp.MustCompile(` comment ".*`)
	numbers  = regexp.MustCompile(`(\d+)(?:-(\d+))?`)
)

// filters reads what `nft list ruleset` prints.
func filters(ruleset string) []filter {
	var out []filter
	var t *filter
	chain, hooked, forwards, last := "", false, false, ""
	for line := range strings.Lines(ruleset) {
		line = strings.TrimSpace(counters.ReplaceAllString(line, ""))
		if m := tableLine.FindStringSubmatch(line); m != nil {
			out = append(out, filter{family: m[1], name: m[2]})
			t = &out[len(out)-1]
			continue
		}
		if m := chainLine.FindStringSubmatch(line); m != nil {
			chain, hooked, forwards, last = m[1], false, false, ""
			continue
		}
		if t == nil {
			continue
		}
		for _, m := range jump.FindAllStringSubmatch(line, -1) {
			t.jumps = append(t.jumps, rule{chain, m[1]})
		}
		switch {
		case chain == "":
		case strings.Contains(line, "hook input"):
			hooked = true
			t.jumps = append(t.jumps, rule{"", chain})
			if strings.Contains(line, "policy drop") {
				t.closed = chain
			}
		case strings.Contains(line, "hook forward"):
			forwards = true
		case line == "}":
			if hooked && (strings.HasPrefix(last, "drop") || strings.HasPrefix(last, "reject")) {
				t.closed = chain
			}
			chain = ""
		case !forwards:
			last = line
			if bare := comment.ReplaceAllString(line, ""); dropping.MatchString(bare) {
				t.drops = append(t.drops, rule{chain, bare})
			}
			if strings.HasSuffix(line, "accept") || strings.Contains(line, "accept comment") {
				t.accepts = append(t.accepts, rule{chain, line})
			}
		}
	}
	return out
}

// incoming lists the accepting rules that a packet for this machine can reach. ufw has chains that
// accept everything, but only for what leaves.
func (t filter) incoming() (accepts []string) {
	reached := []string{""}
	for i := 0; i < len(reached); i++ {
		for _, j := range t.jumps {
			if j.chain == reached[i] && !slices.Contains(reached, j.text) {
				reached = append(reached, j.text)
			}
		}
	}
	for _, r := range t.accepts {
		if slices.Contains(reached, r.chain) {
			accepts = append(accepts, r.text)
		}
	}
	return accepts
}

// lets reports whether some rule of the table accepts what about finds in it, or everything from somewhere.
func (t filter) lets(about func(rule string) bool) bool {
	return slices.ContainsFunc(t.incoming(), func(rule string) bool { return about(rule) || !narrow.MatchString(rule) })
}

// unread is what nft can't put into words, and so may be about anything: a match of iptables.
const unread = "xt match"

// passesVRRP reports whether a rule is about VRRP, or may be.
func passesVRRP(rule string) bool {
	return vrrp.MatchString(rule) || strings.Contains(rule, unread) && !strings.Contains(rule, "tcp") && !strings.Contains(rule, "udp")
}

// passesPort reports whether a rule is about a TCP port, or may be.
func passesPort(rule string, port uint16) bool {
	if strings.Contains(rule, "udp") {
		return false
	}
	for _, m := range ports.FindAllStringSubmatch(rule, -1) {
		if strings.HasPrefix(m[1], "@") { // a set
			return true
		}
		for _, s := range numbers.FindAllStringSubmatch(m[1], -1) {
			from, _ := strconv.Atoi(s[1])
			to, err := strconv.Atoi(s[2])
			if err != nil {
				to = from
			}
			if from <= int(port) && int(port) <= to {
				return true
			}
		}
	}
	return strings.Contains(rule, unread)
}

// Tried is the worst result of the trials with real packets; "" where there was none.
type Tried struct {
	Adverts, Port Level
	// Unicast adverts passed less surely than they seem to: a firewall that tracks connections lets
	// in a reply, and may still drop an advert that nobody asked for.
	Unicast bool
}

// traffic is one kind of packets between the nodes.
type traffic struct {
	name, remedy string
	matches      func(rule string) bool
	tried        Level
	proved       bool // it passes, whatever the rules seem to say
}

func (m Machine) traffic(n Node) (all []traffic) {
	if t := m.Tried; len(n.Virtual) > 0 || t.Adverts != "" {
		all = append(all, traffic{"VRRP", "let IP protocol 112 in from the other members", passesVRRP, t.Adverts, t.Adverts == OK && !t.Unicast})
	}
	if n.Port != 0 {
		name, matches := fmt.Sprintf("TCP port %d", n.Port), func(rule string) bool { return passesPort(rule, n.Port) }
		all = append(all, traffic{name, "let " + name + " in from the other nodes", matches, m.Tried.Port, m.Tried.Port == OK})
	}
	return all
}

// Firewall is ok only where packets were seen to pass; see [Machine.Tried]. The rules, as `nft list
// ruleset` prints them, serve to name the likely cause where they didn't, or weren't tried.
func (m Machine) Firewall(ruleset string, n Node) []Finding {
	tables := slices.DeleteFunc(filters(ruleset), func(t filter) bool { return !t.concerns(n) })
	var out []Finding
	var unproved []string
	for _, kind := range m.traffic(n) {
		if kind.tried != OK {
			unproved = append(unproved, kind.name)
		}
		for _, t := range tables {
			out = append(out, t.obstacles(kind)...)
		}
	}
	for _, t := range tables {
		out = slices.Concat(out, t.closedNodePorts(n), t.closedDatabases(n))
	}
	if len(unproved) > 0 && strings.Contains(m.read("proc/net/ip_tables_names"), "filter") {
		out = append(out, unchecked("firewall", "the rules of iptables-legacy", "check that they let in IP protocol 112 and the port between the nodes: iptables-legacy -S INPUT"))
	}
	switch {
	case len(out) > 0:
		return joinDrops(out)
	case len(n.NodePorts) > 0 && len(m.traffic(n)) == 0:
		return []Finding{passed("firewall", "no nftables rule on this node was found to block the node ports")}
	case len(n.Databases) > 0 && len(m.traffic(n)) == 0:
		return []Finding{passed("firewall", "no nftables rule on this node was found to block the database")}
	case len(unproved) > 0:
		return []Finding{unchecked("firewall", "not seen to pass in both directions: "+strings.Join(unproved, " and "), "no rule on this node was found to be the cause")}
	}
	return []Finding{passed("firewall", "test packets passed between this node and the others, in both directions")}
}

// concerns reports whether a node's packets pass the table, and it isn't our own guard.
func (t filter) concerns(n Node) bool {
	four, six := n.Address.Is4() || !n.Address.IsValid() && len(n.NodePorts)+len(n.Databases) > 0, n.Address.Is6()
	for _, v := range n.Virtual {
		four, six = four || v.Address.Is4(), six || v.Address.Is6()
	}
	ours := strings.HasPrefix(t.name, "solevip_") || strings.HasPrefix(t.name, "listen_solevip_")
	return !ours && (t.family == "inet" || t.family == "ip" && four || t.family == "ip6" && six)
}

// obstacles are the rules of a table that seem to stop some traffic.
func (t filter) obstacles(kind traffic) (out []Finding) {
	if kind.proved {
		return nil
	}
	level := Warning
	if kind.tried == Problem {
		level = Problem
	}
	if t.closed != "" && !t.lets(kind.matches) {
		what := fmt.Sprintf("chain %s of table %s %s drops packets by default, and no rule accepts %s", t.closed, t.family, t.name, kind.name)
		out = append(out, fault(level, problem.FirewallRule, "firewall", what, kind.remedy))
	}
	if kind.tried == Warning && !slices.ContainsFunc(t.incoming(), kind.matches) { // no reply came, and the drop has no exception
		level = Problem
	}
	for _, r := range t.drops {
		vague := strings.Contains(r.text, unread) || strings.Contains(r.text, "port @")
		if !vague && kind.matches(strings.ReplaceAll(r.text, "sport", "dport")) {
			what := fmt.Sprintf("chain %s of table %s %s has a rule against %s: %s", r.chain, t.family, t.name, kind.name, r.text)
			out = append(out, fault(level, problem.FirewallRule, "firewall", what, removeRule))
		}
	}
	return out
}

// closedNodePorts finds the node ports whose clients a table drops.
func (t filter) closedNodePorts(n Node) (out []Finding) {
	for _, p := range n.NodePorts {
		if t.closed != "" && !t.lets(func(rule string) bool { return passesPort(rule, p.Port) }) {
			what := fmt.Sprintf("chain %s of table %s %s drops packets by default, and no rule accepts node_port %d",
				t.closed, t.family, t.name, p.Port)
			remedy := fmt.Sprintf("let TCP port %d in from the clients", p.Port)
			out = append(out, fault(Warning, problem.FirewallRule, "firewall", what, remedy))
		}
	}
	return out
}

// closedDatabases finds the rules against the database servers' ports. No trial reaches this node's
// own, and a standby needs its port only after a promotion.
func (t filter) closedDatabases(n Node) (out []Finding) {
	for _, port := range n.Databases {
		kind := traffic{
			name:    fmt.Sprintf("the database's TCP port %d", port),
			remedy:  fmt.Sprintf("let TCP port %d in from the other members, and from the clients of a VIP", port),
			matches: func(rule string) bool { return passesPort(rule, port) },
		}
		// Many sites accept some sources at this port, and drop the rest.
		narrowed := func(r rule) bool { return strings.Contains(r.text, "saddr") || strings.Contains(r.text, "iif") }
		own := t
		own.drops = slices.DeleteFunc(slices.Clone(t.drops), narrowed)
		if slices.ContainsFunc(t.incoming(), kind.matches) {
			own.drops = nil
		}
		out = append(out, own.obstacles(kind)...)
	}
	return out
}

const removeRule = "remove such rules, or exempt the other nodes from them"

// joinDrops makes one finding of all rules that drop our traffic: they are one thing to fix.
func joinDrops(all []Finding) (out []Finding) {
	for _, f := range all {
		i := slices.IndexFunc(out, func(o Finding) bool { return o.Remedy == removeRule })
		if i < 0 || f.Remedy != removeRule {
			out = append(out, f)
			continue
		}
		out[i].What += "; " + f.What
		if f.Level == Problem {
			out[i].Level = Problem
		}
	}
	return out
}
