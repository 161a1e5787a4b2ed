package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"

	"github.com/solevip/solevip/test/kit/tier"
)

// testID names a test or a subtest. With an empty name it stands for the package.
type testID struct {
	dir  string // from the top of the tree
	name string
}

func (id testID) String() string { return strings.TrimSpace(id.dir + " " + id.name) }

// test is a top-level test, a fuzz target or an example with output, as the source declares it.
type test struct {
	testID
	level tier.Level
}

var (
	testName = regexp.MustCompile(`^(Test|Fuzz)(\P{Ll}|$)`)
	marks    = map[string]tier.Level{"tier.Lab": tier.LevelLab, "tier.Long": tier.LevelAll}
)

// scan lists the tests that are built on this system. A test that no tier would run is an error.
func scan(tree fs.FS) ([]test, error) {
	var tests []test
	var problems []error
	err := fs.WalkDir(tree, ".", func(p string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && p != "." && (p == "bin" || d.Name() == "testdata" || strings.ContainsAny(d.Name()[:1], "._")):
			return fs.SkipDir
		case strings.HasSuffix(p, "_test.go"):
			found, err := scanFile(tree, p)
			tests, problems = append(tests, found...), append(problems, err)
		}
		return nil
	})
	return tests, errors.Join(append(problems, err)...)
}

func scanFile(tree fs.FS, file string) ([]test, error) {
	text, err := fs.ReadFile(tree, file)
	if err != nil {
		return nil, err
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, decl := range parsed.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Body == nil {
			continue
		}
		body := f.Body.List
		if f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			level, marked := leadingMark(body)
			if marked {
				body = body[1:]
			}
			tests = append(tests, test{testID{path.Dir(file), f.Name.Name}, level})
		}
		// The quick tier would skip there, and the lab would not select the test.
		if calls(body, "tier.Lab") {
			return nil, fmt.Errorf("%s: %s belongs to no tier: tier.Lab must be the first statement of a test", file, f.Name)
		}
	}
	for _, example := range doc.Examples(parsed) {
		if example.Output != "" || example.EmptyOutput { // the others are only compiled
			tests = append(tests, test{testID{path.Dir(file), "Example" + example.Name}, tier.LevelQuick})
		}
	}
	if len(tests) > 0 && !builtOn(tree, file, "linux") {
		return nil, fmt.Errorf("%s: %s belongs to no tier: its build constraint excludes it on Linux", file, tests[0].name)
	}
	if !builtOn(tree, file, build.Default.GOOS) {
		return nil, nil
	}
	return tests, nil
}

func leadingMark(body []ast.Stmt) (level tier.Level, marked bool) {
	if len(body) > 0 {
		if first, ok := body[0].(*ast.ExprStmt); ok {
			level, marked = marks[callee(first.X)]
		}
	}
	return level, marked
}

func calls(body []ast.Stmt, function string) bool {
	for node := range ast.Preorder(&ast.BlockStmt{List: body}) {
		if callee(node) == function {
			return true
		}
	}
	return false
}

func callee(node ast.Node) string {
	if call, ok := node.(*ast.CallExpr); ok {
		return types.ExprString(call.Fun)
	}
	return ""
}

func builtOn(tree fs.FS, file, system string) bool {
	c := build.Default
	c.GOOS, c.JoinPath = system, path.Join
	c.OpenFile = func(name string) (io.ReadCloser, error) { return tree.Open(name) }
	match, err := c.MatchFile(path.Split(file))
	return match && err == nil
}
