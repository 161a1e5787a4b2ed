package rules

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var quoted = regexp.MustCompile("`([a-z][a-z0-9_./-]*)`")

// mapSections returns the names in backquotes, for each section of a document.
func mapSections(t *testing.T, document string) (sections [][]string) {
	text, err := os.ReadFile("../../" + document)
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
	for _, document := range []string{"docs/architecture.md", "database/README.md"} {
		for _, name := range slices.Concat(mapSections(t, document)...) {
			if _, err := os.Stat("../../" + name); err != nil && strings.Contains(name, "/") {
				t.Errorf("%s names %s, which doesn't exist", document, name)
			}
		}
	}
}

// The map names every top-level folder, and the folder's own comment says what belongs there.
func TestEveryTopFolderIsExplained(t *testing.T) {
	names := slices.Concat(mapSections(t, "docs/architecture.md")...)
	files, err := parse(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	for _, folder := range slices.Concat(floors...) {
		if !slices.Contains(names, folder) {
			t.Errorf("docs/architecture.md doesn't name %s", folder)
		}
		if !slices.ContainsFunc(files, func(f source) bool {
			return f.dir == folder && strings.Contains(f.ast.Doc.Text(), "This folder answers one question")
		}) {
			t.Errorf("the package comment of %s doesn't say what belongs in that folder", folder)
		}
	}
}
