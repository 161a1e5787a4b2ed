package doctor

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestAFirewallMustOpenTheDatabasesPort(t *testing.T) {
	for rules, blocks := range map[string]bool{
		"policy drop;\ntcp dport 7420-7421 accept":                                        true,
		"policy drop;\ntcp dport { 22, 3306 } accept":                                     false,
		"policy drop;\nip saddr 10.0.0.0/24 accept":                                       false,
		"policy accept;\ntcp dport 3306 drop":                                             true,
		"policy accept;\niifname eth1 tcp dport 3306 drop":                                false,
		"policy accept;\nip saddr 10.0.0.0/24 tcp dport 3306 accept\ntcp dport 3306 drop": false,
	} {
		ruleset := "table ip fw {\nchain in {\ntype filter hook input priority 0; " + rules + "\n}\n}\n"
		found := Machine{Files: fstest.MapFS{}}.Firewall(ruleset, Node{Databases: []uint16{3306}})
		if len(found) != 1 || strings.Contains(found[0].What, "port 3306") != blocks {
			t.Errorf("%s: %v", rules, found)
		}
	}
}
