package problem

import "strings"

// Command joins words to a line for a POSIX shell. Each stays one word, whatever is in it.
func Command(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = word
		if word == "" || strings.ContainsFunc(word, special) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// Solevip is a [Command] of this program.
func Solevip(words ...string) string { return "solevip " + Command(words...) }

// special reports whether a shell may do something else with a character than pass it on.
func special(r rune) bool {
	plain := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9'
	return !plain && !strings.ContainsRune("_-+=.,:/@%", r)
}
