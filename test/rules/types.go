package rules

import (
	"fmt"
	"go/ast"
	"slices"
	"strings"
)

// compactFolders are the folders in which a type's methods must stay in maxFilesPerType files, apart
// from the packages below them in looseFolders.
var (
	compactFolders = []string{"cmd/solevip/internal/wire", "config", "daemon", "raftnode", "vip"}
	looseFolders   = []string{
		"config/keepalived", "config/internal/shell", "daemon/balance", "daemon/health", "daemon/metrics",
		"daemon/notify", "daemon/service", "vip/clientlist",
	}
)

const maxFilesPerType = 2

// scatteredTypes finds the types whose methods are spread over too many files.
func scatteredTypes(files []source) []string {
	where := map[string][]string{} // the files of each type
	for _, f := range files {
		if f.test || !isWithin(f.dir, compactFolders...) || isWithin(f.dir, looseFolders...) {
			continue
		}
		for _, d := range f.ast.Decls {
			name := receiverType(d)
			if key := f.dir + ": " + name; name != "" && !slices.Contains(where[key], f.name) {
				where[key] = append(where[key], f.name)
			}
		}
	}
	var out []string
	for key, in := range where {
		if len(in) > maxFilesPerType {
			out = append(out, fmt.Sprintf("%s has methods in %s: give the new concern a type of its own", key, strings.Join(in, ", ")))
		}
	}
	return out
}

// receiverType returns the name of a method's type, or "" for any other declaration.
func receiverType(d ast.Decl) string {
	if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil {
		for n := range ast.Preorder(f.Recv.List[0].Type) {
			if name, ok := n.(*ast.Ident); ok {
				return name.Name
			}
		}
	}
	return ""
}
