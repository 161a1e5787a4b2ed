package recipes_test

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/manual"
)

// inLab puts the lab's names, addresses and paths in place of the document's. The first match wins.
var inLab = strings.NewReplacer(
	"10.0.0.100", lab.VIP.String(), "192.0.2.100", lab.VIP.String(),
	"10.0.0.5", address("db1"), "10.0.0.6", address("db2"), "10.0.0.7", address("arb"),
	"10.0.9.1", address("arb"), "10.0.9.2", address("arb2"), "10.0.9.3", address("arb3"), "arb1", "arb",
	"10.0.0.1", router.Addr.String(),
	"/etc/solevip", configDir, "/usr/share/doc/solevip/examples", "../../packaging/examples",
)

func address(node string) string {
	n, _ := lab.NodeNamed(node)
	return n.Addr.String()
}

// shown returns the code blocks of a recipe, for the lab.
func shown(t *testing.T, heading, language string, want int) []string {
	t.Helper()
	return shownIn(t, "docs/recipes.md", heading, language, want)
}

// shownIn is like shown, for any page of the manual.
func shownIn(t *testing.T, page, heading, language string, want int) []string {
	t.Helper()
	blocks := manual.Blocks(t, page, heading, language, want)
	for i, b := range blocks {
		blocks[i] = inLab.Replace(b) + "\n"
	}
	return blocks
}

// initCommands returns the commands for a pair with an arbiter of its own, and for one with shared arbiters.
func initCommands(t *testing.T) (own, shared string) {
	t.Helper()
	blocks := shownIn(t, "docs/ledger.md", "Only two servers", "sh", 2)
	return blocks[0], blocks[1]
}
