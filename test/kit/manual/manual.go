// Package manual finds the commands in a document, so that a test can type what a user would.
package manual

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Text reads a document, by its path in the repository, for a test in a package just below test.
func Text(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Blocks are the code blocks of a language between a heading and the next, without the indentation
// of a list. Their number is checked, so that a new step in a document can't go untried.
func Blocks(t *testing.T, name, heading, language string, want int) []string {
	t.Helper()
	_, section, isChapter := strings.Cut(Text(t, name), "\n## "+heading+"\n")
	if !isChapter {
		_, section, _ = strings.Cut(Text(t, name), "\n### "+heading+"\n")
	}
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
