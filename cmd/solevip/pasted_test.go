package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// commandMakers are the functions that make a command of this program, with the words that they put
// before their arguments.
var commandMakers = map[string][]string{"Solevip": {}, "claim.confirm": {"fence", "confirm"}}

// anyName stands for an argument that is not a literal. It is valid as a name and as a number.
const anyName = "123"

// commandsInSource returns the commands that product code offers for pasting, by where they are made.
func commandsInSource(t *testing.T) map[string][]string {
	found, set := map[string][]string{}, token.NewFileSet()
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (d.Name() == "testdata" || d.Name() == ".git" || d.Name() == "bin"):
			return fs.SkipDir
		case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(set, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if words := commandAt(file.Name.Name, n); words != nil {
				found[set.Position(n.Pos()).String()] = words
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// commandAt is the command that a node of the syntax makes, or nil. A database's problem has only
// the Verb of solevip db, so that counts where it is set.
func commandAt(pkg string, n ast.Node) []string {
	switch n := n.(type) {
	case *ast.KeyValueExpr:
		return dbCommand(n.Key, n.Value)
	case *ast.AssignStmt:
		return dbCommand(n.Lhs[0], n.Rhs[0])
	case *ast.CallExpr:
		words, makes := commandMakers[lastName(n.Fun)]
		if _, local := n.Fun.(*ast.Ident); local && !makes {
			words, makes = commandMakers[pkg+"."+lastName(n.Fun)]
		}
		if !makes || slices.ContainsFunc(n.Args, func(e ast.Expr) bool { return lastName(e) == "Verb" }) {
			return nil
		}
		words = slices.Clone(words)
		for _, arg := range n.Args {
			words = append(words, wordOf(arg))
		}
		return words
	}
	return nil
}

func dbCommand(field, value ast.Expr) []string {
	if verb := wordOf(value); lastName(field) == "Verb" && verb != anyName && verb != "" {
		return []string{"db", verb, anyName}
	}
	return nil
}

func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func wordOf(e ast.Expr) string {
	if lit, is := e.(*ast.BasicLit); is {
		word, _ := strconv.Unquote(lit.Value)
		return word
	}
	return anyName
}

// parses checks a command's verb, flags and number of arguments, and runs nothing.
func parses(words []string) error {
	c, rest, err := newRoot().Find(words)
	if err != nil {
		return err
	}
	if c.HasSubCommands() {
		return errors.New("there is no such command")
	}
	if err := c.ParseFlags(rest); err != nil {
		return err
	}
	return errors.Join(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags())
}

func TestEveryCommandOfAProblemParses(t *testing.T) {
	found := commandsInSource(t)
	if len(found) < 30 {
		t.Fatalf("only %d commands were found in the source", len(found))
	}
	for at, words := range found {
		if err := parses(words); err != nil {
			t.Errorf("%s: solevip %s: %v", at, strings.Join(words, " "), err)
		}
	}
	for _, wrong := range []string{"fence", "fence undo db1", "fence test db1 --now", "node online", "reload db1", anyName} {
		if parses(strings.Fields(wrong)) == nil {
			t.Errorf("solevip %s is taken for a command", wrong)
		}
	}
}
