package rules

import (
	"go/ast"
	"go/token"
	"path"
	"slices"
	"strings"
)

// These are the functions of strings and the methods of regexp that look into a text, and the
// names under which our sentences travel.
var (
	searches = []string{
		"Contains", "Cut", "CutPrefix", "CutSuffix", "HasPrefix", "HasSuffix", "Index", "LastIndex", "Split", "SplitN", "SplitSeq",
		"TrimPrefix", "Replace", "ReplaceAll",
	}
	matches   = []string{"MatchString", "FindString", "FindStringSubmatch", "FindStringIndex", "FindAllString", "FindAllStringSubmatch", "ReplaceAllString"}
	sentences = []string{
		"Error", "Reason", "reason", "Why", "why", "Warning", "warning", "Warnings", "What", "Remedy", "Hint", "Advice", "Blocked",
		"Detail", "Note", "Problem", "Trouble", "trouble",
	}
)

// sentenceReads finds where product code or the simulation searches a sentence, cuts it, or compares
// it with a text. It goes by names alone, so it misses a sentence that was put in another variable.
func sentenceReads(f source) (out []string) {
	simulation := strings.HasPrefix(f.dir+"/", "test/sim/")
	if !f.product() && !simulation || readsSentences[path.Join(f.dir, f.name)] != "" {
		return nil
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if readsSentence(n) || simulation && readsMessage(n) {
			out = append(out, f.says(n.Pos(), "a sentence is read: give it a code or a field, or list the file in readsSentences"))
		}
		return true
	})
	return out
}

func readsSentence(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && isSentence(n.X) && textOf(n.Y) != ""
	case *ast.CallExpr:
		fun, _ := n.Fun.(*ast.SelectorExpr)
		switch {
		case fun == nil || len(n.Args) == 0:
		case slices.Contains(matches, fun.Sel.Name):
			return isSentence(n.Args[0])
		case nameOf(fun.X) == "strings" && slices.Contains(searches, fun.Sel.Name):
			sought := textOf(n.Args[1])
			return sought == "; " || sought != "\n" && isSentence(n.Args[0])
		}
	}
	return false
}

// readsMessage reports whether the message of a log record is compared or searched.
func readsMessage(n ast.Node) bool {
	isMessage := func(e ast.Expr) bool { return nameOf(e) == "Message" }
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) && (isMessage(n.X) || isMessage(n.Y))
	case *ast.SwitchStmt:
		return n.Tag != nil && isMessage(n.Tag)
	case *ast.CallExpr:
		checks := slices.Contains(slices.Concat(searches, matches), nameOf(n.Fun))
		return checks && slices.ContainsFunc(n.Args, isMessage)
	}
	return false
}

// isSentence reports whether an expression is named like a sentence, or is a call with one.
func isSentence(e ast.Expr) bool {
	call, _ := e.(*ast.CallExpr)
	return slices.Contains(sentences, nameOf(e)) || call != nil && slices.ContainsFunc(call.Args, isSentence)
}
