package rules

import (
	"go/ast"
	"regexp"
	"strings"
)

// retiredWords lists the words that no identifier may have, and the manual's words for them.
var retiredWords = []struct {
	avoid   *regexp.Regexp
	instead string
	// common words have an ordinary sense too, which tests may use.
	common bool
}{
	{word(`partners?|partnership`), "standby", false},
	{word(`heirs?`), "successor", false},
	{word(`mend(?:s|ed|ing|able)?`), "fix", false},
	{word(`beat(?:s|en|ing)?`), "renewal, or heartbeat for a database", false},
	{word(`pursuits?|pursue[sd]?`), "fence attempt", false},
	{word(`tenures?`), "lease", false},
	{word(`entrust(?:s|ed)?`), "accept loss", false},
	{word(`strangers?`), "address conflict, or foreign replica", false},
	{word(`unfit`), "ineligible", false},
	{word(`unpair(?:s|ed|able)?`), "disable sync", false},
	{word(`revive[sd]?`), "power on", false},
	{word(`writers?`), "primary", true},
	{word(`look(?:s|ed)?`), "check, or inspect", true},
	{word(`life|lives`), "run ID, or lifetime", true},
	{word(`standing`), "state", true},
	{word(`(?:node|is) on standby`), "out of service", true},
}

// ordinaryPhrases have such a word in its ordinary sense.
var ordinaryPhrases = regexp.MustCompile(`look (up|ahead|back)|looks dead|(log|port|rule|watched) writer`)

// ordinaryWords lists the folders in which one word always has its ordinary sense: there, a writer
// writes bytes, and life is a machine's sign of life.
var ordinaryWords = map[string][]string{
	"writer": {"api/page", "cmd/solevip/internal/journal", "daemon/internal/rundir", "raftnode"},
	"life":   {"fence", "daemon/internal/fencer"},
}

var wordStart = regexp.MustCompile(`([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])`)

// checkIdentifiers finds the names in a file that don't use the manual's words. It reports each
// name once, and leaves out those after a dot, which are declared elsewhere.
func checkIdentifiers(f source) (out []string) {
	seen, selected := map[string]bool{}, map[*ast.Ident]bool{}
	for n := range ast.Preorder(f.ast) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			selected[n.Sel] = true
		case *ast.Ident:
			if selected[n] || seen[n.Name] {
				continue
			}
			seen[n.Name] = true
			if old, instead := findRetiredWord(f, n.Name); old != "" {
				out = append(out, f.says(n.Pos(), "the name %s has the word %q; write: %s", n.Name, old, instead))
			}
		}
	}
	return out
}

func findRetiredWord(f source, name string) (old, instead string) {
	words := strings.ToLower(wordStart.ReplaceAllString(name, "$1$3 $2$4"))
	words = ordinaryPhrases.ReplaceAllString(words, "")
	for _, row := range retiredWords {
		if row.common && !f.product() {
			continue
		}
		if found := row.avoid.FindStringSubmatch(words); found != nil && !isWithin(f.dir, ordinaryWords[found[1]]...) {
			return found[1], row.instead
		}
	}
	return "", ""
}
