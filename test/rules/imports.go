package rules

import (
	"slices"
	"strconv"
	"strings"
)

// module is the path that our own imports begin with.
const module = "github.com/solevip/solevip"

// imports checks a file's imports against the tables: our own packages, and other people's.
func imports(f source) []string {
	var out []string
	row, known := layout[f.dir]
	if !known && !f.test {
		out = append(out, f.says(f.ast.Package, "package %s is not in test/rules/layout_*.go: say there whom it may know, and why", f.dir))
	}
	for _, i := range f.ast.Imports {
		p, _ := strconv.Unquote(i.Path.Value)
		own, isOwn := strings.CutPrefix(p, module+"/")
		switch {
		case isOwn && known && !f.test && !row.knows(own) && !checksPrerequisites(f.dir, own) &&
			!marksPoints(f.dir, own) && !confinesFiles(f.dir, own):
			out = append(out, f.says(i.Pos(), "%s may not import %s: %s", f.dir, own, row.why))
		case (p == "text/template" || p == "html/template") && !f.test && !strings.HasPrefix(f.dir, "test/"):
			out = append(out, f.says(i.Pos(), "%s may not import %s: the linker would keep every unused method, which takes megabytes", f.dir, p))
		case !isOwn && thirdParty(p):
			if why := stranger(f, p); why != "" {
				out = append(out, f.says(i.Pos(), "%s may not import %s: %s", f.dir, p, why))
			}
		}
	}
	return out
}

// everyPart may import this package: all say what is wrong in the same way.
const everyPart = "internal/problem"

// checksPrerequisites allows any package below test to check what its tests need.
func checksPrerequisites(dir, own string) bool {
	return strings.HasPrefix(dir, "test/") &&
		(own == "test/kit/need" || own == "test/kit/rights" || own == "test/kit/tier")
}

// failpoints may be imported wherever a database procedure has effects.
const failpoints = "database/failpoint"

func marksPoints(dir, own string) bool {
	return own == failpoints && !slices.Contains(pure, dir) &&
		(strings.HasPrefix(dir+"/", "database/") || strings.HasPrefix(dir, "cmd/solevip"))
}

// confinement may be imported wherever the files of a database are used.
const confinement = "database/internal/confine"

func confinesFiles(dir, own string) bool {
	return own == confinement && !slices.Contains(pure, dir) && usesServerFiles(dir)
}

func usesServerFiles(dir string) bool {
	return strings.HasPrefix(dir, "database/") || dir == "database/locate" || dir == "database/logincheck" ||
		strings.HasPrefix(dir, "cmd/solevip/internal/db")
}

func (r row) knows(own string) bool {
	if own == everyPart {
		return true
	}
	for _, may := range r.may {
		if may == own || strings.HasSuffix(may, "/...") && strings.HasPrefix(own+"/", strings.TrimSuffix(may, "...")) {
			return true
		}
	}
	return false
}

// thirdParty reports whether an import is neither ours nor the standard library's: its first
// element has a dot.
func thirdParty(p string) bool {
	first, _, _ := strings.Cut(p, "/")
	return strings.Contains(first, ".") && p != module
}

// stranger says why a package may not see a third-party module, or "".
func stranger(f source, p string) string {
	why := "it is not in the module table of test/rules: say there which adapter needs it, and why"
	for _, m := range modules {
		if p != m.path && !strings.HasPrefix(p, m.path+"/") {
			continue
		}
		for _, may := range m.in {
			if f.dir == may || may == "tests" && f.test || strings.HasPrefix(f.dir, "test/") && may == "test" {
				return ""
			}
		}
		why = m.why
	}
	return why
}
