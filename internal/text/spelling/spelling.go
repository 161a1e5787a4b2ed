// Package spelling finds the word that somebody meant to type. It knows no words itself.
package spelling

import "strings"

// Nearest returns the word that a misspelt word probably means, if one is close enough.
func Nearest(word string, words []string) (string, bool) {
	best, at := "", len(word)/3+1
	for _, w := range words {
		if n := distance(strings.ToLower(word), strings.ToLower(w)); n < at || n == at && best == "" && n <= 2 {
			best, at = w, n
		}
	}
	return best, best != ""
}

// distance counts the letters to insert, delete or replace between two words (Levenshtein).
func distance(a, b string) int {
	if len(a) > 64 || len(b) > 64 {
		return len(a) + len(b)
	}
	var d [65][65]int
	for i := range len(a) + 1 {
		for j := range len(b) + 1 {
			switch {
			case i == 0 || j == 0:
				d[i][j] = i + j
			case a[i-1] == b[j-1]:
				d[i][j] = d[i-1][j-1]
			default:
				d[i][j] = 1 + min(d[i-1][j], d[i][j-1], d[i-1][j-1])
			}
		}
	}
	return d[len(a)][len(b)]
}
