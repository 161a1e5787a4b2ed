package rules

import (
	"slices"
	"strconv"
	"strings"
)

// module is the path that our own imports begin with.
const module = "github.com/solevip/solevip"

// floors lists the top-level folders, from the highest floor down. A folder imports only folders of
// lower floors, so never its neighbours. Test files may import anything.
var floors = [][]string{
	{"cmd"},
	{"config", "test"},
	{"daemon"},
	{"database", "raftnode", "vip"},
	{"api", "arbiter", "fence", "vrrp"},
	{"internal"},
}

// labPrograms may import test support. No other program does.
var labPrograms = []string{"cmd/solevip-lab", "cmd/solevip/internal/solevip-simnet"}

// checkFloors finds the folders that have no floor, and the imports that don't lead downwards.
func checkFloors(f source) (out []string) {
	from := topFolder(f.dir)
	if floorOf(from) < 0 {
		return []string{f.says(f.ast.Package, "%s is no top-level folder of docs/architecture.md", from)}
	}
	for _, i := range f.ast.Imports {
		path, _ := strconv.Unquote(i.Path.Value)
		own, isOwn := strings.CutPrefix(path, module+"/")
		switch to := topFolder(own); {
		case !isOwn || f.test || to == from:
		case floorOf(to) <= floorOf(from):
			out = append(out, f.says(i.Pos(), "%s may not import %s: %s is not on a lower floor", f.dir, own, to))
		case to == "test" && !isWithin(f.dir, labPrograms...):
			out = append(out, f.says(i.Pos(), "%s may not import %s: the product has no test support", f.dir, own))
		}
	}
	return out
}

func topFolder(dir string) string {
	top, _, _ := strings.Cut(dir, "/")
	return top
}

// floorOf counts from 0 for the highest floor. It returns -1 for an unknown folder.
func floorOf(folder string) int {
	return slices.IndexFunc(floors, func(floor []string) bool { return slices.Contains(floor, folder) })
}

// isWithin reports whether a path is one of some folders, or below one.
func isWithin(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(path+"/", folder+"/") })
}
