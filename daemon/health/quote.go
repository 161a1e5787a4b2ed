package health

import (
	"fmt"
	"slices"
	"strings"
)

// A check's error goes to the status, the ledger and the log. So it quotes neither what an
// operator's query returned, nor a server's message that could repeat a value.

// flags are the answers that say yes or no, and nothing else.
var flags = []string{"", "0", "1", "t", "f", "true", "false", "on", "off", "yes", "no"}

// unexpected is the error for a query that returned the wrong value.
func unexpected(got, want string) error {
	if slices.Contains(flags, strings.ToLower(got)) {
		return fmt.Errorf("the query returned %q, not %q", got, want)
	}
	return fmt.Errorf("the query returned another value than %q; run it by hand to see which", want)
}

// refusedQuery is the error for a query that the server refused with a code.
func refusedQuery(code string) error {
	return fmt.Errorf("query: %s; run it by hand to see the server's message", code)
}
