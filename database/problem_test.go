package database

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Most problems show only on a real server that is broken in one way, so this reads the source.
func TestEveryProblemOfAServerHasACode(t *testing.T) {
	var files []string
	for _, pattern := range []string{"*/*.go", "internal/*/*.go", "drift/*.go"} {
		found, _ := filepath.Glob(pattern)
		files = append(files, slices.DeleteFunc(found, func(name string) bool { return strings.HasSuffix(name, "_test.go") })...)
	}
	set, count := token.NewFileSet(), 0
	for _, name := range files {
		file, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			for _, literal := range problemLiterals(node) {
				if count++; !hasKey(literal, "Code") {
					t.Errorf("%v: a problem without a code", set.Position(literal.Pos()))
				}
			}
		}
	}
	if count == 0 {
		t.Error("no problem was found in the source")
	}
}

// problemLiterals are the problems that a node of the source spells out.
func problemLiterals(node ast.Node) (out []*ast.CompositeLit) {
	literal, is := node.(*ast.CompositeLit)
	if !is || literal.Type == nil {
		return nil
	}
	switch types.ExprString(literal.Type) {
	case "dbstate.Problem":
		out = append(out, literal)
	case "[]dbstate.Problem":
		for _, e := range literal.Elts {
			if inner, is := e.(*ast.CompositeLit); is {
				out = append(out, inner)
			}
		}
	}
	return slices.DeleteFunc(out, func(l *ast.CompositeLit) bool { return len(l.Elts) == 0 })
}

func hasKey(literal *ast.CompositeLit, key string) bool {
	return slices.ContainsFunc(literal.Elts, func(e ast.Expr) bool {
		pair, is := e.(*ast.KeyValueExpr)
		if !is {
			return false
		}
		name, is := pair.Key.(*ast.Ident)
		return is && name.Name == key
	})
}
