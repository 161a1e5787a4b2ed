package keepalived

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// way is a line of virtual_routes or virtual_rules, as a mapping of solevip's file.
type way struct {
	at   Place
	rule bool
	of   string // what it is for: no two routes or rules may have the same
	yaml string

	tracks string // the interface that keepalived tracks for it, if any
}

const (
	mainTable   = 254
	mostNumber  = 1<<31 - 1
	mostWays    = 4096
	lowestRule  = 1
	highestRule = 32765
)

// readRoutes reads virtual_routes.
func (in *instance) readRoutes(s statement) { in.readWays(s, "routes", routeOf) }

// readRules reads virtual_rules.
func (in *instance) readRules(s statement) { in.readWays(s, "rules", ruleOf) }

// readWays carries over the lines that solevip has words for. The others stay as comments: half a route is none.
func (in *instance) readWays(s statement, key string, read func(words []string) (e entry, ignored []string, why string)) {
	for _, l := range s.body {
		e, ignored, why := read(l.words)
		if key == "rules" {
			in.router.number(l, &e)
			if why == "" && e.value("from")+e.value("to") == "" && slices.Contains(l.words, "inet6") != in.six() {
				why = "the rule is for another address family than the adverts, and has no from or to address"
			}
		}
		if twice := e.twice(); twice != "" && why == "" {
			why = "the line has " + twice + " twice"
		}
		switch {
		case why != "":
			in.drop(l, why+": set it in a post hook, which runs when the addresses are up, and remove it in a demote hook")
			in.left = append(in.left, s.keyword()+" "+strings.Join(l.words, " "))
			continue
		case len(in.ways) >= mostWays:
			in.drop(l, fmt.Sprintf("there are more than %d", mostWays))
			return
		case len(ignored) > 0:
			in.change(l, "is carried over without its "+strings.Join(ignored, ", "))
		}
		w := way{at: l.at, rule: key == "rules", of: fmt.Sprint(slices.Sorted(slices.Values(e))), yaml: e.yaml()}
		if !w.rule {
			w.of = fmt.Sprint(e.value("to"), e.value("table"), e.value("metric"))
		}
		switch {
		case w.rule:
		case slices.Contains(l.words, "no_track"):
			in.change(l, "no_track is optional: true: the route is set as soon as it can be, and is put back when somebody removes it")
		case e.value("interface") != "":
			w.tracks = cmp.Or(wordAfter(l, "dev"), wordAfter(l, "oif"))
		}
		in.ways = append(in.ways, w)
	}
	in.mapped(s, "groups.GROUP.instances[]."+key)
}

// reportRouteLinks names the interfaces that keepalived tracks only because a route leads over them.
func (in *instance) reportRouteLinks() {
	for _, w := range in.ways {
		if w.tracks != "" && w.tracks != in.iface && !in.tracksForAddress(w.tracks) && !in.tracksAlready("interface", w.tracks) {
			in.router.log.add(w.at, Changed, w.yaml, fmt.Sprintf(
				"%skeepalived fails over when %s loses its carrier; for that add the check {interface: {name: %s}}", in.label(), w.tracks, quote(w.tracks)))
		}
	}
}

// number gives a rule without a priority the one that keepalived gives it: down from 16384 in the order of the file, for each family.
func (r *router) number(l statement, e *entry) {
	if slices.ContainsFunc(l.words, func(w string) bool { return slices.Contains([]string{"priority", "preference", "pref", "order"}, w) }) {
		return
	}
	six := slices.ContainsFunc(l.words, func(w string) bool { return w == "inet6" || strings.Contains(w, ":") })
	e.add("priority: %d", firstRule-r.rules[six])
	r.rules[six]++
}

// firstRule is keepalived's RULE_START_PRIORITY.
const firstRule = 16384

// waysYAML lists the instance's routes, or rules.
func (in *instance) waysYAML(rule bool) []string {
	var out []string
	for _, w := range in.ways {
		if w.rule == rule {
			out = append(out, w.yaml)
		}
	}
	return out
}

// entry collects the keys of a mapping.
type entry []string

func (e *entry) add(format string, args ...any) { *e = append(*e, fmt.Sprintf(format, args...)) }

// value is what stands at a key, or "".
func (e entry) value(key string) string {
	for _, pair := range e {
		if v, is := strings.CutPrefix(pair, key+": "); is {
			return v
		}
	}
	return ""
}

// twice is a key that is there more than once, or "".
func (e entry) twice() string {
	seen := map[string]bool{}
	for _, pair := range e {
		key, _, _ := strings.Cut(pair, ":")
		if seen[key] {
			return key
		}
		seen[key] = true
	}
	return ""
}

func (e entry) yaml() string { return "{" + strings.Join(e, ", ") + "}" }

// network is a destination as solevip writes it: with its length, and without bits of a host.
func network(s string, six bool) (netip.Prefix, bool) {
	if s == "default" || s == "any" || s == "all" {
		if six {
			return netip.PrefixFrom(netip.IPv6Unspecified(), 0), true
		}
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0), true
	}
	p, err := netip.ParsePrefix(s)
	if a, err1 := netip.ParseAddr(s); err1 == nil && a.Zone() == "" {
		p, err = netip.PrefixFrom(a, a.BitLen()), nil
	}
	return p.Masked(), err == nil && !p.Addr().Is4In6()
}

func numberWithin(s string, low, top int) (int, bool) {
	n, err := strconv.ParseInt(s, 0, 64)
	return int(n), err == nil && n >= int64(low) && n <= int64(top)
}

// tableNumber is that of a routing table, of which iproute2 has names.
func tableNumber(s string) (int, bool) {
	if s == "main" {
		return mainTable, true
	}
	return numberWithin(s, 1, mostNumber)
}

func text(p netip.Prefix) string { return addressText(p.String()) }

func addressText(s string) string {
	if strings.Contains(s, ":") {
		return fmt.Sprintf("%q", s)
	}
	return s
}

// routeOf reads a route: [TYPE] DESTINATION and options, as ip route has them.
func routeOf(words []string) (e entry, ignored []string, why string) {
	kind, untracked := "unicast", slices.Contains(words, "no_track")
	if len(words) > 0 && slices.Contains([]string{"unicast", "blackhole", "unreachable", "prohibit"}, words[0]) {
		kind, words = words[0], words[1:]
	}
	if len(words) > 0 && words[0] == "src" && len(words) > 2 { // the old form: src ADDRESS DESTINATION ...
		words = append(slices.Clone(words[2:]), words[0], words[1])
	}
	if len(words) > 0 && words[0] == "to" {
		words = words[1:]
	}
	if len(words) == 0 {
		return nil, nil, "the route has no destination"
	}
	six := slices.ContainsFunc(words[1:], func(w string) bool { a, err := netip.ParseAddr(w); return err == nil && a.Is6() })
	to, ok := network(words[0], six)
	if !ok {
		return nil, nil, fmt.Sprintf("%q is not a destination that solevip knows", words[0])
	}
	e.add("to: %s", text(to))
	words, hops, why := hopsOf(words, to.Addr().Is6())
	if why != "" {
		return nil, nil, why
	}
	leads := hops != ""
	if leads {
		e.add("next_hops: %s", hops)
	}
	for i := 1; i < len(words); i++ {
		w, value := words[i], ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		bad := fmt.Sprintf("%s %q is not supported in routes", w, value)
		switch w {
		case "via", "gw":
			if value == "inet" || value == "inet6" {
				return nil, nil, "a next hop of another family"
			}
			a, err := netip.ParseAddr(value)
			if err != nil || !plainAddress(a) || a.Is6() != to.Addr().Is6() {
				return nil, nil, bad
			}
			e.add("via: %s", addressText(a.String()))
			leads = true
		case "src", "from":
			a, err := netip.ParseAddr(value)
			if err != nil || !plainAddress(a) || a.Is6() != to.Addr().Is6() || w == "from" {
				return nil, nil, bad
			}
			e.add("source: %s", addressText(a.String()))
		case "dev", "oif":
			if interfaceName(value) == "" {
				return nil, nil, bad
			}
			e.add("interface: %s", quote(value))
			leads = true
		case "table":
			n, ok := tableNumber(value)
			if !ok {
				return nil, nil, bad
			}
			if n != mainTable {
				e.add("table: %d", n)
			}
		case "metric", "priority", "preference":
			n, ok := numberWithin(value, 0, mostNumber)
			if !ok {
				return nil, nil, bad
			}
			if n != 0 {
				e.add("metric: %d", n)
			}
		case "scope", "proto", "protocol", "mtu", "advmss", "pref", "window", "initcwnd", "initrwnd", "hoplimit", "rtt", "rttvar", "tos", "dsfield", "realms":
			ignored = append(ignored, w)
		case "onlink":
			ignored = append(ignored, w)
			continue
		case "inet", "inet6", "no_track":
			continue
		default:
			return nil, nil, fmt.Sprintf("%q is not supported in routes", w)
		}
		i++
	}
	if hops != "" && e.value("via")+e.value("interface") != "" {
		return nil, nil, "the route has several next hops, and a via or dev beside them"
	}
	if kind != "unicast" {
		if leads || e.value("source") != "" {
			return nil, nil, "a route of the type " + kind + " with a next hop, a source or an interface"
		}
		e.add("type: %s", kind)
	}
	// keepalived becomes master without a route that it doesn't track, and it tracks none without a dev.
	if untracked || leads && e.value("interface") == "" {
		e.add("optional: true")
	}
	return e, ignored, ""
}

// hopsOf takes several next hops off a route: nexthop via ADDRESS ... once for each, at its end, or the old form via ADDRESS or ADDRESS.
func hopsOf(words []string, six bool) (rest []string, hops, why string) {
	var all []string
	if i := slices.Index(words, "or"); i > 1 && i+1 < len(words) && (words[i-2] == "via" || words[i-2] == "gw") {
		all = []string{"nexthop", "via", words[i-1], "nexthop", "via", words[i+1]}
		words = slices.Concat(words[:i-2], words[i+2:])
	} else if i := slices.Index(words, "nexthop"); i >= 0 {
		words, all = words[:i], words[i:]
	}
	if len(all) == 0 {
		return words, "", ""
	}
	var out []string
	for len(all) > 0 {
		end := slices.Index(all[1:], "nexthop") + 1
		if end == 0 {
			end = len(all)
		}
		hop, why := hopOf(all[1:end], six)
		if why != "" {
			return nil, "", why
		}
		out, all = append(out, hop), all[end:]
	}
	if len(out) < 2 {
		return nil, "", "one nexthop alone: write via"
	}
	return words, "[" + strings.Join(out, ", ") + "]", ""
}

func hopOf(words []string, six bool) (yaml, why string) {
	var e entry
	for i := 0; i < len(words); i += 2 {
		value := ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		a, err := netip.ParseAddr(value)
		weight, fits := numberWithin(value, 1, 256)
		switch w := words[i]; {
		case w == "onlink":
			i--
		case w == "via" && err == nil && a.Is6() == six && plainAddress(a):
			e.add("via: %s", addressText(a.String()))
		case w == "dev" && interfaceName(value) != "":
			e.add("interface: %s", quote(value))
		case w == "weight" && fits:
			e.add("weight: %d", weight)
		default:
			return "", fmt.Sprintf("%s %q is not supported in next hops", w, value)
		}
	}
	if e.value("via") == "" || e.twice() != "" {
		return "", "a next hop needs one address"
	}
	return e.yaml(), ""
}

// ruleOf reads a rule, as ip rule has it.
func ruleOf(words []string) (e entry, ignored []string, why string) {
	has := map[string]bool{}
	for i := 0; i < len(words); i++ {
		w, value := words[i], ""
		if i+1 < len(words) {
			value = words[i+1]
		}
		bad := fmt.Sprintf("%s %q is not supported in rules", w, value)
		switch w {
		case "from", "to":
			p, ok := network(value, false)
			if !ok {
				return nil, nil, bad
			}
			if p.Bits() > 0 {
				e.add("%s: %s", w, text(p))
				has["match"] = true
			}
		case "fwmark":
			n, ok := numberWithin(value, 1, mostNumber)
			if !ok {
				return nil, nil, bad
			}
			e.add("mark: %d", n)
			has["match"] = true
		case "iif", "dev", "oif":
			if interfaceName(value) == "" {
				return nil, nil, bad
			}
			e.add("%s: %s", map[string]string{"iif": "in", "dev": "in", "oif": "out"}[w], quote(value))
			has["match"] = true
		case "table", "lookup":
			n, ok := tableNumber(value)
			if !ok {
				return nil, nil, bad
			}
			e.add("table: %d", n)
			has["table"] = true
		case "priority", "preference", "pref", "order":
			n, ok := numberWithin(value, lowestRule, highestRule)
			if !ok {
				return nil, nil, bad
			}
			e.add("priority: %d", n)
		case "no_track":
			ignored = append(ignored, w)
			continue
		case "inet", "inet6":
			continue
		default:
			return nil, nil, fmt.Sprintf("%q is not supported in rules", w)
		}
		i++
	}
	switch {
	case e.value("from") != "" && e.value("to") != "" && strings.Contains(e.value("from"), ":") != strings.Contains(e.value("to"), ":"):
		return nil, nil, "the rule mixes IPv4 and IPv6"
	case !has["match"]:
		return nil, nil, "the rule matches every packet"
	case !has["table"]:
		return nil, nil, "the rule has no table"
	}
	return e, ignored, ""
}

// withoutDoubles takes out routes and rules that another instance has, too: each moves with one group.
func (c *cluster) withoutDoubles() {
	owner := map[string]string{}
	for _, g := range c.groups {
		for _, v := range g.virtual {
			in := v.first()
			in.ways = slices.DeleteFunc(in.ways, func(w way) bool {
				key := fmt.Sprint(w.rule, w.of)
				first, taken := owner[key]
				if taken {
					c.log.add(w.at, Dropped, w.yaml, fmt.Sprintf("%s%s already has the same route or rule, which is kept", in.label(), first))
				}
				owner[key] = cmp.Or(first, in.name)
				return taken
			})
		}
	}
}
