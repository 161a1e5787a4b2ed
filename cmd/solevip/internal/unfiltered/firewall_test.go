package unfiltered

import (
	"os"
	"strings"
	"testing"
)

// listing returns a table with one base chain, as nft prints it. Semicolons separate the rules.
func listing(family, hook, policy, rules string) string {
	return "table " + family + " fw {\n\tchain c {\n\t\ttype filter hook " + hook + " priority filter; policy " +
		policy + ";\n\t\t" + strings.ReplaceAll(rules, "; ", "\n\t\t") + "\n\t}\n}\n"
}

func TestRulesCutOff(t *testing.T) {
	closed := func(rules string) string {
		const usual = `ct state vmap { invalid : drop, established : accept }; iif "lo" accept; udp dport 53 accept; `
		return listing("inet", "input", "drop", usual+rules)
	}
	const a, b = "ip saddr 10.0.3.0/24 ", "ip saddr 10.0.4.0/24 "
	for _, c := range []struct {
		name, ruleset string
		want          bool
	}{
		{"no rules", listing("inet", "input", "accept", ""), false},
		{"a rule for another port", listing("ip", "input", "accept", "tcp dport 8080 drop"), false},
		{"neither port open", closed("tcp dport 22 accept"), false},
		{"both in a set", closed("tcp dport { 22, 5000, 5432 } accept"), false},
		{"both in a range", closed(`tcp dport 5000-5500 counter accept comment "no drop"`), false},
		{"both for one source", closed(a + "tcp dport 5432 accept; " + a + "tcp dport 5000 accept"), false},
		{"a trusted source", closed(a + "accept"), false},
		{"a filter for routed packets", listing("ip", "forward", "drop", "tcp dport 5432 accept"), false},
		{"only the server's port", closed("tcp dport 5432 accept"), true},
		{"the rule of the old manual", closed("ct status dnat tcp dport 5432 accept"), true},
		{"another source at the node port", closed(a + "tcp dport 5432 accept; " + b + "tcp dport 5000 accept"), true},
		{"all but the server's port", listing("ip6", "input", "accept", "tcp dport != 5432 reject"), true},
		{"a rule for the private address", closed("ip daddr 247.86.0.0/16 accept"), true},
		{"a named set of ports", closed("tcp dport @open accept"), true},
		{"a map of ports", closed("tcp dport vmap { 5432 : accept }"), true},
		{"a match that nft can't print", closed(`xt match "multiport" accept`), true},
		{"IPv4 closed and IPv6 half open", listing("ip", "input", "drop", "") +
			listing("ip6", "input", "drop", "tcp dport 5432 accept"), true},
		{"output without lo", listing("inet", "output", "drop", "ct state established accept"), true},
		{"output with lo", listing("inet", "output", "drop", `oifname "lo" accept`), false},
	} {
		if got := rulesCutOff(c.ruleset, orders); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// The files are listings of Debian 12. Each "open" one has opened both ports to everybody.
func TestRulesOfFirewalldAndUFWCutOff(t *testing.T) {
	files := map[string]bool{"firewalld": true, "firewalld-open": false, "ufw": true, "ufw-open": false}
	for name, want := range files {
		text, err := os.ReadFile("testdata/" + name + ".nft")
		if got := rulesCutOff(string(text), orders); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
}
