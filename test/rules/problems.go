package rules

import (
	"go/ast"
	"go/token"
	"strconv"
	"strings"
)

// everyPart is the package in which all parts say what is wrong.
const everyPart = "internal/problem"

// product reports whether a file is part of what users run.
func (f source) product() bool {
	return !f.test && !strings.HasPrefix(f.dir, "test/") && !strings.HasPrefix(f.dir, "cmd/solevip-lab")
}

// isProblem reports whether a type is problem.Problem, or its alias in api.
func (f source) isProblem(t ast.Expr) bool {
	switch t := t.(type) {
	case *ast.Ident:
		return t.Name == "Problem" && (f.dir == everyPart || f.dir == "api")
	case *ast.SelectorExpr:
		in, _ := t.X.(*ast.Ident)
		return in != nil && t.Sel.Name == "Problem" && (in.Name == "problem" || in.Name == "api")
	}
	return false
}

// problemLiterals finds problems without a code, and commands that no function has quoted.
func problemLiterals(f source) (out []string) {
	if !f.product() {
		return nil
	}
	wordsOnly := map[ast.Expr]bool{} // only their sentence is taken
	check := func(lit *ast.CompositeLit) {
		fields := map[string]ast.Expr{}
		for _, e := range lit.Elts {
			if kv, keyed := e.(*ast.KeyValueExpr); keyed {
				fields[nameOf(kv.Key)] = kv.Value
			}
		}
		if len(lit.Elts) > 0 && fields["Code"] == nil && !wordsOnly[lit] {
			out = append(out, f.says(lit.Pos(), "a problem has no Code"))
		}
		if _, joined := fields["Command"].(*ast.BinaryExpr); joined || textOf(fields["Command"]) != "" || nameOf(fields["Command"]) == "Sprintf" {
			out = append(out, f.says(lit.Pos(), "a problem's Command is not made by problem.Solevip or problem.Command"))
		}
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			wordsOnly[n.X] = n.Sel.Name == "String" || n.Sel.Name == "Advice"
		case *ast.CompositeLit:
			if f.isProblem(n.Type) {
				check(n)
			} else if f.isProblem(elementOf(n.Type)) {
				for _, lit := range untyped(n.Elts) {
					check(lit)
				}
			}
		}
		return true
	})
	return out
}

// elementOf is the type of a list's or a map's values; nil for any other type.
func elementOf(t ast.Expr) ast.Expr {
	switch t := t.(type) {
	case *ast.ArrayType:
		return t.Elt
	case *ast.MapType:
		return t.Value
	}
	return nil
}

// untyped are the literals among some elements that leave their type out.
func untyped(elements []ast.Expr) (out []*ast.CompositeLit) {
	for _, e := range elements {
		if kv, keyed := e.(*ast.KeyValueExpr); keyed {
			e = kv.Value
		}
		if lit, is := e.(*ast.CompositeLit); is && lit.Type == nil {
			out = append(out, lit)
		}
	}
	return out
}

// unusedCodes finds the codes that no product code names.
func unusedCodes(files []source) (out []string) {
	used := map[string]bool{}
	declared := map[string]string{}
	for _, f := range files {
		if !f.product() {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ValueSpec:
				if f.dir == everyPart && nameOf(n.Type) == "Code" {
					declared[n.Names[0].Name] = f.says(n.Pos(), "nothing uses the code %s", n.Names[0].Name)
					return false
				}
			case *ast.SelectorExpr:
				used[n.Sel.Name] = used[n.Sel.Name] || nameOf(n.X) == "problem"
			case *ast.Ident:
				used[n.Name] = used[n.Name] || f.dir == everyPart
			}
			return true
		})
	}
	for name, complaint := range declared {
		if !used[name] {
			out = append(out, complaint)
		}
	}
	return out
}

// nameOf is the last name in an expression: c of a.b.c, c() and c[i].
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return nameOf(e.Fun)
	case *ast.IndexExpr:
		return nameOf(e.X)
	}
	return ""
}

// textOf is a string literal's value; "" for anything else.
func textOf(e ast.Expr) string {
	if lit, is := e.(*ast.BasicLit); is && lit.Kind == token.STRING {
		text, _ := strconv.Unquote(lit.Value)
		return text
	}
	return ""
}
