package rules

import (
	"go/ast"
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/dbkind"
)

var driverParts = []string{"probe", "process", "role", "replication", "seeder", "installer"}

// Every driver has the same parts, in files of their names. Server only embeds them, and the
// probe can reach no part that changes the server.
func TestADriverConsistsOfTheSameParts(t *testing.T) {
	for _, kind := range dbkind.Names() {
		files, err := parse(os.DirFS("../../database/" + kind))
		if err != nil {
			t.Fatal(err)
		}
		declaredIn, holds := map[string]string{}, map[string][]string{}
		for _, f := range slices.DeleteFunc(files, func(f source) bool { return f.test || f.dir != "." }) {
			for n := range ast.Preorder(f.ast) {
				switch n := n.(type) {
				case *ast.FuncDecl:
					if receiverType(n) == "Server" && (f.name != "server.go" || !n.Name.IsExported()) {
						t.Errorf("%s: Server.%s belongs to a part", kind, n.Name)
					}
				case *ast.TypeSpec:
					declaredIn[n.Name.Name], holds[n.Name.Name] = f.name, fieldTypes(n)
				}
			}
		}
		for _, part := range driverParts {
			reached := reachable(holds, part)
			switch {
			case declaredIn[part] != part+".go":
				t.Errorf("%s: %s.go must declare the part %[2]s", kind, part)
			case reached["Server"] || reached[part]:
				t.Errorf("%s: %s points back to Server, or to itself", kind, part)
			case reachable(holds, "probe")[part]:
				t.Errorf("%s: the probe can reach %s", kind, part)
			}
		}
	}
}

func fieldTypes(spec *ast.TypeSpec) (names []string) {
	if s, isStruct := spec.Type.(*ast.StructType); isStruct {
		for _, field := range s.Fields.List {
			names = append(names, strings.TrimPrefix(types.ExprString(field.Type), "*"))
		}
	}
	return names
}

func reachable(holds map[string][]string, from string) map[string]bool {
	reached := map[string]bool{}
	for next := slices.Clone(holds[from]); len(next) > 0; next = next[1:] {
		if !reached[next[0]] {
			reached[next[0]] = true
			next = append(next, holds[next[0]]...)
		}
	}
	return reached
}
