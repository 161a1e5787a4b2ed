package rules

import (
	"go/doc"
	"os"
	"strings"
	"testing"
)

// withExamples are the packages whose Example functions show how to use them from another module.
var withExamples = []string{
	"api", "config", "fence", "fence/agent", "fence/ipmi", "fence/redfish", "fence/script", "fence/webhook",
	"vrrp", "vrrp/conn",
}

func TestExamplesCanBeCopied(t *testing.T) {
	for _, dir := range withExamples {
		files, err := parse(os.DirFS("../../" + dir))
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for _, f := range files {
			if f.dir == "." && f.test && len(doc.Examples(f.ast)) > 0 {
				checkCopyable(t, dir, f)
				found = true
			}
		}
		if !found {
			t.Errorf("%s has no Example function", dir)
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
