package doctor

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestAFirewallMustOpenTheNodePort(t *testing.T) {
	for rule, blocks := range map[string]bool{"tcp dport 5000": false, "tcp dport 5432": true, "ct status dnat": true} {
		ruleset := "table ip fw {\nchain in {\ntype filter hook input priority 0; policy drop;\n" + rule + " accept\n}\n}\n"
		found := Machine{Files: fstest.MapFS{}}.Firewall(ruleset, Node{NodePorts: []NodePort{{5000, 5432}}})
		if len(found) != 1 || strings.Contains(found[0].Remedy, "port 5000") != blocks {
			t.Errorf("%s: %v", rule, found)
		}
	}
}
