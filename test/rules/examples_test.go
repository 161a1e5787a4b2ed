package rules

import (
	"go/ast"
	"go/doc"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// onlyCompiled lists the packages whose examples can't run in the quick tier, and why.
var onlyCompiled = map[string]string{"vrrp/conn": "a raw socket needs CAP_NET_RAW"}

// offeredPackages reads the table of packages for other programs in docs/architecture.md.
func offeredPackages(t *testing.T) (dirs []string) {
	text, err := os.ReadFile("../../docs/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "| Package | Use |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	for row := range strings.Lines(table) {
		names, _, _ := strings.Cut(row[1:], "|")
		for _, name := range quoted.FindAllStringSubmatch(names, -1) {
			dirs = append(dirs, name[1])
		}
	}
	if !slices.Contains(dirs, "fence") {
		t.Fatalf("docs/architecture.md has no table of packages for other programs with fence in it: found %q", dirs)
	}
	for dir := range layout { // the table says "and its devices"
		if path.Dir(dir) == "fence" && dir != "fence/internal" {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func TestPackagesForOtherProgramsHaveExamples(t *testing.T) {
	for _, dir := range offeredPackages(t) {
		files, err := parse(os.DirFS("../../" + dir))
		if err != nil {
			t.Fatal(err)
		}
		var withExamples []*ast.File
		for _, f := range files {
			if f.dir == "." && f.test && len(doc.Examples(f.ast)) > 0 {
				checkCopyable(t, dir, f)
				withExamples = append(withExamples, f.ast)
			}
		}
		examples := doc.Examples(withExamples...)
		runs := slices.ContainsFunc(examples, func(e *doc.Example) bool { return e.Output != "" })
		switch {
		case len(examples) == 0:
			t.Errorf("%s is meant for other programs, and has no Example function", dir)
		case !runs && onlyCompiled[dir] == "":
			t.Errorf("%s has no Example function with an Output comment, so none is run", dir)
		}
	}
}

// checkCopyable checks that a file of examples uses only what another module can use.
func checkCopyable(t *testing.T, dir string, f source) {
	if !strings.HasSuffix(f.ast.Name.Name, "_test") {
		t.Errorf("%s/%s: examples belong in the package %s_test", dir, f.name, f.ast.Name.Name)
	}
	for imported := range f.imported() {
		if strings.Contains(imported+"/", "/internal/") || strings.HasPrefix(imported, module+"/test/") {
			t.Errorf("%s/%s: an example may not import %s, which is no public API", dir, f.name, imported)
		}
	}
}
