package rules

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var quoted = regexp.MustCompile("`([a-z][a-z0-9_./-]*)`")

// mapSections returns the names in backquotes, for each section of docs/architecture.md.
func mapSections(t *testing.T) (sections [][]string) {
	text, err := os.ReadFile("../../docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for section := range strings.SplitSeq(string(text), "\n## ") {
		var names []string
		for _, m := range quoted.FindAllStringSubmatch(section, -1) {
			names = append(names, m[1])
		}
		sections = append(sections, names)
	}
	return sections
}

// A package is on the map by its path, or by its name in a section that names its parent.
func TestTheMapHasEveryPackage(t *testing.T) {
	named := map[string]bool{}
	for _, names := range mapSections(t) {
		for _, parent := range names {
			named[parent] = true
			for _, name := range names {
				named[parent+"/"+name] = true
			}
		}
	}
	for dir := range layout {
		if forTests := strings.HasPrefix(dir, "test/") || strings.HasSuffix(dir, "test"); !forTests && !named[dir] {
			t.Errorf("docs/architecture.md doesn't name package %s", dir)
		}
	}
}

func TestThePathsOnTheMapExist(t *testing.T) {
	for _, names := range mapSections(t) {
		for _, name := range names {
			if _, err := os.Stat("../../" + name); err != nil && strings.Contains(name, "/") {
				t.Errorf("docs/architecture.md names %s, which doesn't exist", name)
			}
		}
	}
}
