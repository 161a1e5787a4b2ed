package schema

import "github.com/solevip/solevip/internal/text/spelling"

// Nearest returns the word that a misspelt word probably means, if one is close enough.
func Nearest(word string, words []string) (string, bool) { return spelling.Nearest(word, words) }
