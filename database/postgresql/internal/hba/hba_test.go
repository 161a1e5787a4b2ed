package hba

import (
	"net/netip"
	"strings"
	"testing"
)

func TestLinesRepeatWhatTheOperatorDemandsOfTLS(t *testing.T) {
	rule := func(kind, user, method string, options ...string) Rule {
		return Rule{Line: 7, Type: kind, Databases: []string{"all"}, Users: []string{user}, Address: "fd00::", Netmask: "ffff::", Method: method, Options: options}
	}
	elsewhere := rule("hostnossl", "all", "reject")
	elsewhere.Address = "fd01::"
	for _, row := range []struct {
		name       string
		tls        bool
		rules      []Rule
		kind, auth string
		asks       int
	}{
		{"a catch-all changes nothing", false, []Rule{rule("host", "all", "reject"), rule("host", "all", "trust")}, "host", "scram-sha-256", 0},
		{"plain connections are rejected", false, []Rule{rule("host", "all", "trust"), rule("hostnossl", "all", "reject")}, "hostssl", "scram-sha-256", 0},
		{"only those of others are", false, []Rule{rule("hostnossl", "app", "reject"), elsewhere}, "host", "scram-sha-256", 0},
		{"a certificate and a password", true, []Rule{rule("hostssl", "all", "md5", "clientcert=verify-ca")}, "hostssl", `scram-sha-256 clientcert="verify-ca"`, 7},
		{"a certificate with a map", true, []Rule{rule("hostssl", "all", "cert", "map=nodes", "clientcert=verify-full")}, "hostssl", `cert map="nodes"`, 7},
		{"an earlier line asks for none", true, []Rule{rule("host", "all", "md5"), rule("hostssl", "all", "cert")}, "hostssl", "scram-sha-256", 0},
	} {
		text, asks := Lines([]netip.Addr{netip.MustParseAddr("fd00::5")}, row.tls, row.rules)
		want := begin + row.kind + " replication,postgres solevip_replica fd00::5/128 " + row.auth + "\nhost replication,all solevip_replica all reject\n" + end
		if text != want || asks != row.asks {
			t.Errorf("%s: line %d asks for a certificate, with\n%s", row.name, asks, text)
		}
	}
}

func TestLinesPrecedeWhatMattersToTheAccount(t *testing.T) {
	const (
		first    = "# mine\nlocal all all peer\r\nhostnossl all all 0.0.0.0/0 reject\n"
		catchAll = "host all all all trust\n"
		named    = "host replication solevip_replica 192.0.2.9/32 scram-sha-256\n"
		former   = begin + "host former\n" + end
		lines    = begin + "host present\n" + end
	)
	for name, row := range map[string][2]string{
		"after the operator's refusals":   {first + catchAll, first + lines + catchAll},
		"an earlier release's lines go":   {strings.ReplaceAll(Open, "\n", "\r\n") + first + catchAll, first + lines + catchAll},
		"a catch-all was put above them":  {catchAll + former, lines + catchAll},
		"an exception was put above them": {named + former + catchAll, named + lines + catchAll},
		"the last line has no end":        {"local all all peer", lines + "local all all peer"},
	} {
		if got := With(row[0], lines); got != row[1] || With(got, lines) != got {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
