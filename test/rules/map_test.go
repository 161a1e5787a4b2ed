package rules

import (
	"os"
	"regexp"
	"slices"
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

func TestThePathsOnTheMapExist(t *testing.T) {
	for _, names := range mapSections(t) {
		for _, name := range names {
			if _, err := os.Stat("../../" + name); err != nil && strings.Contains(name, "/") {
				t.Errorf("docs/architecture.md names %s, which doesn't exist", name)
			}
		}
	}
}

// The map names every folder at the top of the tree and of internal. Package comments do the rest.
func TestTheMapHasEveryTopFolder(t *testing.T) {
	names := slices.Concat(mapSections(t)...)
	top := regexp.MustCompile(`^(internal/)?[^/]+`)
	for dir := range layout {
		if folder := top.FindString(dir); !slices.ContainsFunc(names, func(name string) bool { return top.FindString(name) == folder }) {
			t.Errorf("docs/architecture.md doesn't name %s", folder)
		}
	}
}
