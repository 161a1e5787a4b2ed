package rules

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// vocabulary lists the words that no message may use, and what operators say instead.
var vocabulary = []struct {
	avoid   *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`^(it|its|they|their)\b`), "the name of the subject"},
	{word(`writers?`), "primary"},
	{word(`partners?`), "synchronous standby"},
	{word(`on standby`), "out of service"},
	{word(`(?:its|node's) file`), "the configuration"},
	{word(`beat(?:s|en|ing)?`), "lease renewal"},
	{word(`former`), "previous"},
	{word(`silent`), "not responding"},
	{word(`mend(?:s|ed)?`), "fix"},
	{word(`shot`), "powered off"},
	{word(`heirs?`), "successor"},
	{word(`strays?`), "running on a node that doesn't hold the group"},
	{word(`strangers?`), "another host"},
	{word(`reseed(?:s|ed)?`), "rebuild"},
	{word(`told`), "reported"},
	{word(`nobody`), "no node"},
	{word(`anew`), "again"},
}

// word matches a whole word that is not part of a flag, key or code.
func word(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)(?:^|[^-_."\w])(` + pattern + `)(?:$|[^-_\w])`)
}

// frozenTexts keep their old words, because programs read them. So does all of legacy.go.
var frozenTexts = []string{
	"nobody writes",                       // scripts look for it in the first line of db status
	"power cycle, to end its former boot", // stored in the ledger
	"only its former boot: ",              // stored in the ledger
	"not compared with the writer yet",    // stored in postgresql.auto.conf
	" AS partner",                         // SQL
}

// oldWords finds the messages that don't use the vocabulary. A text without a space is no message.
func oldWords(f source) (out []string) {
	if !f.product() || strings.HasSuffix(f.dir, "test") || f.dir == "internal/problem" && f.name == "legacy.go" {
		return nil
	}
	for n := range ast.Preorder(f.ast) {
		literal, is := n.(*ast.BasicLit)
		if !is {
			continue
		}
		text := textOf(literal)
		if !strings.Contains(text, " ") || slices.ContainsFunc(frozenTexts, func(frozen string) bool { return strings.Contains(text, frozen) }) {
			continue
		}
		for _, row := range vocabulary {
			if found := row.avoid.FindStringSubmatch(text); found != nil {
				out = append(out, f.says(n.Pos(), "a message says %q; write: %s", found[1], row.instead))
			}
		}
	}
	return out
}
