package systemd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/nspawn"
)

const pairSection = "From two servers to a protected pair"

// databaseLine is the line that the first step adds to the group.
func databaseLine(t *testing.T, kind nspawn.Database) string {
	t.Helper()
	shown := manual.Blocks(t, "docs/databases.md", pairSection, "yaml", 1)[0]
	line := regexp.MustCompile(`(?m)^ +database: mariadb.*$`).FindString(shown)
	if line == "" || !strings.Contains(shown, "\n  orders:\n") {
		t.Fatalf("the first step gives the group orders no database:\n%s", shown)
	}
	return strings.Replace(line, "mariadb", string(kind), 1)
}
