package unfiltered

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/vip"
)

// CutsOff reports whether the host's firewall may refuse a client at the node port that it admits
// at an unfiltered one. If the rules can't be read, it may.
func CutsOff(ctx context.Context, p Port) bool {
	for _, legacy := range []string{"/proc/net/ip_tables_names", "/proc/net/ip6_tables_names"} {
		if names, _ := os.ReadFile(legacy); strings.Contains(string(names), "filter") {
			return true
		}
	}
	if !vip.HasFirewall() {
		return false
	}
	ruleset, err := exec.CommandContext(ctx, "nft", "--terse", "--stateless", "list", "ruleset").Output()
	return err != nil || rulesCutOff(string(ruleset), p)
}

// syn is a client's first packet, as a firewall sees it at one point.
type syn struct {
	hooks      *regexp.Regexp // matches the base chains that it passes
	port       uint16
	translated bool
	loopback   bool
}

var (
	incoming = regexp.MustCompile(`^type filter hook (input|prerouting priority (filter|security|\d))`)
	outgoing = regexp.MustCompile(`^type filter hook output`)
)

// rulesCutOff is CutsOff for a listing by nft. What a rule asks beyond the fields of syn, such as a
// source address, is a question that a client may answer either way. All such answers are tried.
func rulesCutOff(ruleset string, p Port) bool {
	before := syn{hooks: incoming, port: p.Server, translated: true}
	after := syn{hooks: incoming, port: p.Number}
	copied := syn{hooks: outgoing, port: p.Server, translated: true, loopback: true}
	return slices.ContainsFunc([]string{"ip", "ip6"}, func(family string) bool {
		old := parse(ruleset, family, before)
		return findClient(old, parse(ruleset, family, after)) || findClient(old, parse(ruleset, family, copied))
	})
}

// findClient reports whether the first firewall may admit a client that the second refuses.
func findClient(first, second firewall) bool {
	tries := 20_000 // a ruleset that needs more counts as different
	answers := map[string]bool{}
	var search func() bool
	search = func() bool {
		admitted, question := first.admits(answers)
		if question == "" && !admitted {
			return false
		}
		if question == "" {
			admitted, question = second.admits(answers)
		}
		if tries--; question == "" || tries < 0 {
			return !admitted || tries < 0
		}
		defer delete(answers, question)
		return slices.ContainsFunc([]bool{true, false}, func(a bool) bool { answers[question] = a; return search() })
	}
	return search()
}

// firewall has the rules that may match one syn.
type firewall struct {
	base   []rule // for each base chain: its policy as the verdict, and its name as the target
	chains map[string][]rule
}

// rule applies if the answer to its question is yes, or if it has none.
type rule struct{ question, verdict, target string }

// admits returns the verdict, or the first question that has no answer yet.
func (f firewall) admits(answers map[string]bool) (admitted bool, question string) {
	for _, c := range f.base {
		verdict, question := f.run(c.target, answers)
		if verdict == "" {
			verdict = c.verdict
		}
		if question != "" || verdict != "accept" {
			return false, question
		}
	}
	return true, ""
}

func (f firewall) run(chain string, answers map[string]bool) (verdict, question string) {
	for _, r := range f.chains[chain] {
		yes, answered := answers[r.question]
		switch {
		case r.question != "" && !answered:
			return "", r.question
		case r.question != "" && !yes:
		case r.verdict == "return":
			return "", ""
		case r.verdict == "jump" || r.verdict == "goto":
			if verdict, question = f.run(r.target, answers); verdict+question != "" || r.verdict == "goto" {
				return verdict, question
			}
		default:
			return r.verdict, ""
		}
	}
	return "", ""
}

var (
	noise   = regexp.MustCompile(`comment ".*"|\bcounter\b|\blog( prefix "[^"]*")?`)
	verdict = regexp.MustCompile(`\b(accept|drop|reject|return|jump|goto)\b ?(\S*)[^}]*$`)
	// opaque rules have a verdict that can't be read.
	opaque = regexp.MustCompile(`\b(vmap|queue|xt target|synproxy)\b|\{$`)
	// match is a comparison that a syn may settle.
	match = regexp.MustCompile(`\b((?:tcp|th) dport|ct state|ct status|meta l4proto|fib daddr type|[io]if(?:name)?) ` +
		`(!= )?(\{[^}]*\}|[\w,"-]+)(?: |$)`)
	otherProtocol = regexp.MustCompile(`\b(udp|icmp|icmpv6|igmp) (dport|sport|type)\b`)
	// The answer to a question about these may change with the translation.
	changing = regexp.MustCompile(`daddr|dport|\bct |\bxt |meta mark|socket|@th|@nh`)
)

// parse reads the tables of one family, except solevip's guards.
func parse(ruleset, family string, s syn) firewall {
	f := firewall{chains: map[string][]rule{}}
	view := " for " + strconv.Itoa(int(s.port)) + s.hooks.String()
	for _, table := range strings.Split("\n"+ruleset, "\ntable ")[1:] {
		name, _, _ := strings.Cut(table, " {")
		if is, _, _ := strings.Cut(name, " "); is != family && is != "inet" || strings.Contains(table, "@guarded4") {
			continue
		}
		for _, text := range strings.Split(table, "\n\tchain ")[1:] {
			lines := strings.Split(text, "\n")
			chain := name + " " + strings.TrimSuffix(lines[0], " {")
			for _, line := range lines[1:] {
				line = strings.Join(strings.Fields(noise.ReplaceAllString(line, "")), " ")
				rules := s.parseRule(line, view)
				for i := range rules {
					rules[i].target = name + " " + rules[i].target
				}
				if !strings.HasPrefix(line, "type ") {
					f.chains[chain] = append(f.chains[chain], rules...)
				} else if s.hooks.MatchString(line) {
					_, policy, _ := strings.Cut(line, "policy ")
					f.base = append(f.base, rule{verdict: strings.TrimSuffix(policy, ";"), target: chain})
				}
			}
		}
	}
	return f
}

// parseRule returns nothing for a line that can't decide about the packet.
func (s syn) parseRule(line, view string) []rule {
	possible := !otherProtocol.MatchString(line)
	rest := match.ReplaceAllStringFunc(line, func(text string) string {
		m := match.FindStringSubmatch(text)
		values := strings.FieldsFunc(m[3], func(r rune) bool { return strings.ContainsRune(`{}, "`, r) })
		has, known := s.has(m[1], values)
		if !known {
			return text
		}
		possible = possible && has == (m[2] == "")
		return ""
	})
	at := verdict.FindStringSubmatchIndex(rest)
	switch {
	case !possible, strings.HasPrefix(line, "ct state vmap {") && !strings.Contains(line, "new"):
		return nil
	case opaque.MatchString(rest):
		return []rule{{question: line + view, verdict: "accept"}, {question: line + view + "?", verdict: "drop"}}
	case at == nil:
		return nil
	}
	r := rule{strings.TrimSpace(rest[:at[0]]), rest[at[2]:at[3]], rest[at[4]:at[5]]}
	if changing.MatchString(r.question) {
		r.question += view
	}
	return []rule{r}
}

// has reports whether a field of the packet has one of some values, if that is known.
func (s syn) has(field string, values []string) (has, known bool) {
	in := func(value string) bool { return slices.Contains(values, value) }
	switch field {
	case "ct state":
		return in("new"), !in("vmap")
	case "ct status":
		return s.translated, len(values) == 1 && in("dnat")
	case "meta l4proto":
		return in("tcp") || in("6"), !in("vmap")
	case "fib daddr type":
		return in("local"), !in("vmap")
	case "iif", "iifname":
		return false, !s.loopback && len(values) == 1 && in("lo")
	case "oif", "oifname":
		return in("lo"), s.loopback && len(values) == 1 && in("lo")
	}
	for _, value := range values {
		first, last, isRange := strings.Cut(value, "-")
		if !isRange {
			last = first
		}
		from, err1 := strconv.Atoi(first)
		to, err2 := strconv.Atoi(last)
		if err1 != nil || err2 != nil {
			return false, false
		}
		has = has || from <= int(s.port) && int(s.port) <= to
	}
	return has, true
}
