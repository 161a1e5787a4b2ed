package arbiter

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestReasonsInTheLedgerAreShort(t *testing.T) {
	for name, row := range map[string]struct{ why, want string }{
		"as it is":              {"the check is bad", "the check is bad"},
		"several lines":         {"exit status 1:\r\n\tno such\x1b[31m file\n", "exit status 1: no such [31m file"},
		"not UTF-8":             {"caf\xe9", "caf\uFFFD"},
		"the last line is kept": {"hook: " + strings.Repeat("x", 1000) + ": no such file", "hook: " + strings.Repeat("x", 94) + " ... " + strings.Repeat("x", 136) + ": no such file"},
	} {
		if got := Brief(row.why); got != row.want {
			t.Errorf("%s: %q, want %q", name, got, row.want)
		}
	}
	if got := Brief(strings.Repeat("é", 500)); !utf8.ValidString(got) || len(got) > maxWhy {
		t.Errorf("%d bytes: %q", len(got), got)
	}
}

func TestANodeSaysWhatItCanNotTake(t *testing.T) {
	n := Node{Ineligible: Ineligible(map[string]string{"db": "the check\nis bad", "web": "no permission"})}
	for group, want := range map[string]string{"db": "the check is bad", "web": "no permission", "d": "", "mail": ""} {
		if got := n.WhyIneligible(group); got != want {
			t.Errorf("%s: %q, want %q", group, got, want)
		}
	}
	many := map[string]string{}
	for i := range 250 {
		many[fmt.Sprintf("group-%03d", i)] = strings.Repeat("why ", 70)
	}
	n = Node{Ineligible: Ineligible(many)}
	if got := n.WhyIneligible("group-249"); got == "" || len(n.Ineligible) > maxIneligible+250*40 {
		t.Errorf("group-249: %q, %d bytes in all", got, len(n.Ineligible))
	}
}

func TestAReplicaStaysIneligible(t *testing.T) {
	n := Node{Ineligible: Ineligible(map[string]string{"shop": "no primary", "web": "GET /replica\tfailed"}) + Replica("shop", "Patroni")}
	if n.WhyIneligible("shop") != "no primary" || len(n.AllIneligible()) != 2 {
		t.Errorf("the reasons are %q", n.AllIneligible())
	}
	if got := n.Managers(); len(got) != 1 || got["shop"] != "Patroni" {
		t.Errorf("the managers are %q", got)
	}
}
