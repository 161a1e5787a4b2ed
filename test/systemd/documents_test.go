//go:build linux

package systemd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/nspawn"
)

const pairSection = "From two servers to a protected pair"

func document(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// blocks are the code blocks of a language between a heading and the next, without the indentation
// of a list. Their number is checked, so that a new step in a document can't go untried.
func blocks(t *testing.T, name, heading, language string, want int) []string {
	t.Helper()
	_, section, _ := strings.Cut(document(t, name), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	var found []string
	for _, m := range regexp.MustCompile("(?ms)^( *)```"+language+"(\n.*?)\n *```").FindAllStringSubmatch(section, -1) {
		found = append(found, strings.ReplaceAll(m[2], "\n"+m[1], "\n")[1:])
	}
	if len(found) != want {
		t.Fatalf("%s, %q: %d blocks of %s, want %d", name, heading, len(found), language, want)
	}
	return found
}

// databaseLine is the line that the first step adds to the group.
func databaseLine(t *testing.T, kind nspawn.Database) string {
	t.Helper()
	shown := blocks(t, "docs/databases.md", pairSection, "yaml", 1)[0]
	line := regexp.MustCompile(`(?m)^ +database: mariadb.*$`).FindString(shown)
	if line == "" || !strings.Contains(shown, "\n  orders:\n") {
		t.Fatalf("the first step gives the group orders no database:\n%s", shown)
	}
	return strings.Replace(line, "mariadb", string(kind), 1)
}
