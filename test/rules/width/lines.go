package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	limit      = 120
	tabColumns = 4
)

// longLine is a line that is wider than the limit, and not exempt.
type longLine struct {
	file    string
	number  int
	columns int
	hash    string
}

func columns(text string) int {
	return utf8.RuneCountInString(text) + (tabColumns-1)*strings.Count(text, "\t")
}

func tooLong(text string) bool { return columns(text) > limit }

// longLines reads the Go files of all systems. It leaves out what the go tool ignores, and the
// folders of built files.
func longLines(tree fs.FS) ([]longLine, error) {
	var all []longLine
	err := fs.WalkDir(tree, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		ignored := path == "bin" || path == "dist" || d.Name() == "testdata" || strings.ContainsAny(d.Name()[:1], "._")
		if ignored && d.IsDir() {
			return fs.SkipDir
		}
		if ignored || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		source, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		found, err := longLinesOf(path, strings.ReplaceAll(string(source), "\r\n", "\n"))
		all = append(all, found...)
		return err
	})
	return all, err
}

func longLinesOf(path, source string) ([]longLine, error) {
	lines := strings.Split(source, "\n")
	if !slices.ContainsFunc(lines, tooLong) {
		return nil, nil
	}
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, path, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	exempt := unbreakable(set, file, lines)
	var found []longLine
	for i, line := range lines {
		if tooLong(line) && !exempt[i+1] && !onlyURL.MatchString(line) {
			found = append(found, longLine{path, i + 1, columns(line), hash(line)})
		}
	}
	return found, nil
}

var onlyURL = regexp.MustCompile(`^\s*//\s*https?://\S+$`)

// unbreakable returns the numbers of the lines that a struct tag or a raw string makes too long.
func unbreakable(set *token.FileSet, file *ast.File, lines []string) map[int]bool {
	lineOf := func(n ast.Node) int { return set.PositionFor(n.Pos(), false).Line }
	exempt := map[int]bool{}
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.Field:
			if n.Tag == nil {
				continue
			}
			if field, last := strings.CutSuffix(lines[lineOf(n.Tag)-1], n.Tag.Value); last && !tooLong(field) {
				exempt[lineOf(n.Tag)] = true
			}
		case *ast.BasicLit:
			// Only a raw string has several lines.
			for i, part := range strings.Split(n.Value, "\n") {
				if i > 0 && tooLong(part) {
					exempt[lineOf(n)+i] = true
				}
			}
		}
	}
	return exempt
}
