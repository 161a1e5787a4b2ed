package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/golden"
)

// TestModule holds the rules against this module.
func TestModule(t *testing.T) {
	wrong, err := Check("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range wrong {
		t.Error(line)
	}
}

// TestPlanted holds the rules against a module in which every one of them is broken, and against
// what is just allowed.
func TestPlanted(t *testing.T) {
	wrong, err := Check("testdata/planted")
	if err != nil {
		t.Fatal(err)
	}
	golden.Compare(t, "testdata/planted.txt", strings.Join(wrong, "\n")+"\n")
}

// TestTables wants the tables to speak of modules that are in go.mod, so that a row does not
// outlive its dependency.
func TestTables(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	for library := range libraries {
		if !inMod(string(mod), library) {
			t.Errorf("the table speaks of %s, which go.mod does not have", library)
		}
	}
	named := slices.Concat(slices.Concat(floors...), pure, valuePackages, compactFolders, looseFolders)
	for _, folders := range libraries {
		named = append(named, strings.Fields(folders)...)
	}
	for _, dir := range named {
		if _, err := os.Stat("../../" + dir); err != nil {
			t.Errorf("a table names %s, which doesn't exist", dir)
		}
	}
}

// inMod reports whether a module, or one that a package path is in, is required.
func inMod(mod, path string) bool {
	for _, line := range strings.Split(mod, "\n") {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		have := words[0]
		if have == path || strings.HasPrefix(path, have+"/") || strings.HasPrefix(have, path+"/") {
			return true
		}
	}
	return false
}

// TestReadersOfSentences wants no file to stay excused after it has stopped reading sentences.
func TestReadersOfSentences(t *testing.T) {
	for name := range readsSentences {
		file, err := parser.ParseFile(token.NewFileSet(), "../../"+name, nil, parser.SkipObjectResolution)
		if err != nil || !slices.ContainsFunc(slices.Collect(ast.Preorder(file)), readsSentence) {
			t.Errorf("%s reads no sentence (%v): take it out of readsSentences", name, err)
		}
	}
}
