package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const (
	ownRules   = "table inet solevip_ports {\n\tchain input {\n\t\ttcp dport 7420 accept\n\t}\n}\n"
	savedRules = "table inet solevip_orders { # progname solevip\n\tflags owner\n\n\tset guarded4 {\n\t\ttype ipv4_addr\n\t}\n\n" +
		"\tchain input {\n\t\tip daddr @guarded4 drop\n\t}\n}\n" +
		"table arp solevip_orders {\n\tchain output {\n\t\tarp saddr ip @guarded4 drop\n\t}\n}\n"
)

func TestSavedFirewall(t *testing.T) {
	for _, tt := range []struct {
		name    string
		files   map[string]string
		found   string // the file
		command bool
	}{
		{"no file", nil, "", false},
		{"own rules with a name like ours", map[string]string{"etc/nftables.conf": ownRules}, "", false},
		{"a file that nothing loads", map[string]string{"etc/nftables.conf": `# include "/etc/old.nft"`, "etc/old.nft": savedRules}, "", false},
		{"as nft listed it", map[string]string{"etc/nftables.conf": ownRules + savedRules + ownRules}, "/etc/nftables.conf", true},
		{"on Red Hat", map[string]string{"etc/sysconfig/nftables.conf": `include "/etc/nftables/*.nft"`, "etc/nftables/all.nft": savedRules}, "/etc/nftables/all.nft", true},
		{"includes in a circle", map[string]string{"etc/nftables.conf": `include "a.nft"`, "etc/a.nft": "include \"nftables.conf\"\n" + savedRules}, "/etc/a.nft", true},
		{"indented by hand", map[string]string{"etc/nftables.conf": strings.ReplaceAll(savedRules, "\n}", "\n\t}") + ownRules}, "/etc/nftables.conf", false},
		{"with CRLF", map[string]string{"etc/nftables.conf": strings.ReplaceAll(savedRules, "\n", "\r\n")}, "/etc/nftables.conf", false},
		{"a name that needs quotes", map[string]string{"etc/nftables.conf": `include "/etc/my rules"`, "etc/my rules": savedRules}, "/etc/my rules", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			found := machine(tt.files).SavedFirewall(member())
			if tt.found == "" {
				says(t, found)
				return
			}
			says(t, found, "warning saved firewall: "+tt.found+" contains a copy of solevip's own tables...")
			if len(found) == 1 && (found[0].Command != "") != tt.command {
				t.Errorf("command %q; want one: %v", found[0].Command, tt.command)
			}
		})
	}
}

func TestTheCommandRemovesOnlyTheGuard(t *testing.T) {
	text, file := ownRules+savedRules+ownRules, filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("sh", "-c", savedGuard(file, text, "solevip_orders").Command).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if left, _ := os.ReadFile(file); string(left) != ownRules+ownRules {
		t.Errorf("the file has:\n%s", left)
	}
}
