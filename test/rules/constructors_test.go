package rules

import (
	"go/ast"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// sentenceWords is the length from which two equal texts are a copy, and no coincidence.
const sentenceWords = 7

var (
	formatVerb   = regexp.MustCompile(`%[\[\]\d.]*[a-z]`)
	problemParts = []string{"What", "Text", "Remedy"}
)

// wordsProblem reports whether a node gives a problem its words. It has a problem's code or
// fields, or assigns to one of problemParts.
func wordsProblem(n ast.Node) bool {
	isPart := func(e ast.Expr) bool { return slices.Contains(problemParts, nameOf(e)) }
	isCode := func(e ast.Expr) bool {
		code, is := e.(*ast.SelectorExpr)
		return is && nameOf(code.X) == "problem"
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(n.Lhs, isPart)
	case *ast.CallExpr:
		return slices.ContainsFunc(n.Args, isCode)
	case *ast.CompositeLit:
		return slices.ContainsFunc(n.Elts, func(e ast.Expr) bool {
			field, keyed := e.(*ast.KeyValueExpr)
			return isCode(e) || keyed && slices.Contains([]string{"Code", "What", "Remedy"}, nameOf(field.Key))
		})
	}
	return false
}

// copiedSentences finds the texts of problems that are in several packages, with their places.
func copiedSentences(files []source) map[string][]string {
	places := map[string]map[string]string{} // by sentence and package
	for _, f := range files {
		if !f.product() {
			continue
		}
		ast.PreorderStack(f.ast, nil, func(n ast.Node, around []ast.Node) bool {
			literal, is := n.(*ast.BasicLit)
			if !is || !slices.ContainsFunc(around, wordsProblem) {
				return true
			}
			words := strings.Fields(formatVerb.ReplaceAllString(textOf(literal), ""))
			if sentence := strings.Join(words, " "); len(words) >= sentenceWords {
				if places[sentence] == nil {
					places[sentence] = map[string]string{}
				}
				places[sentence][f.dir] = f.at(n.Pos())
			}
			return true
		})
	}
	copied := map[string][]string{}
	for sentence, byPackage := range places {
		if len(byPackage) > 1 {
			copied[sentence] = slices.Sorted(maps.Values(byPackage))
		}
	}
	return copied
}

func TestAProblemIsWordedInOnePackage(t *testing.T) {
	files, err := parse(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	for sentence, places := range copiedSentences(files) {
		t.Errorf("%q is in %v: give the problem one constructor, in internal/problem", sentence, places)
	}
}

func TestACopiedSentenceIsFound(t *testing.T) {
	files, err := parse(fstest.MapFS{
		"a/a.go": {Data: []byte(`package a; var p = Problem{What: node + " is on fire, and so can't vote"}`)},
		"b/b.go": {Data: []byte(`package b; var p = becausef(problem.Fire, "%s is on fire, and so can't vote", node)`)},
	})
	if found := copiedSentences(files); err != nil || len(found) != 1 {
		t.Errorf("found %v, %v", found, err)
	}
}
