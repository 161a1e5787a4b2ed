package manual

import (
	"regexp"
	"testing"
)

// DumpCommands returns a tool's commands from "Loading a dump": the source's, and then the primary's.
func DumpCommands(t *testing.T, tool string) []string {
	t.Helper()
	row := regexp.MustCompile("(?m)^\\| " + tool + "[ 0-9.]* \\| `(.+)` \\| `(.+)` \\|$")
	found := row.FindStringSubmatch(Text(t, "docs/backups.md"))
	if found == nil {
		t.Fatalf("docs/backups.md has no commands for %s", tool)
	}
	return found[1:]
}
