package tier

import (
	"strings"
	"testing"
)

// Cause is why a test was skipped. It is the key of an attribute in the output of "go test -json",
// and the reason is its value.
type Cause string

const (
	// Elsewhere means that another tier or part runs the test.
	Elsewhere Cause = "skip-elsewhere"
	// Inapplicable means that the tested behavior does not exist with this kernel, server or profile.
	Inapplicable Cause = "skip-inapplicable"
	// Missing means that this machine lacks a right or a program. Package need reports it.
	Missing Cause = "skip-missing"
)

// Skip ends a test, and records the cause for the runner's summary. No test skips in another way.
func Skip(t testing.TB, cause Cause, reason string) {
	t.Helper()
	if cause == Missing && Strict() {
		t.Fatal("missing prerequisite: " + reason)
	}
	t.Attr(string(cause), strings.Join(strings.Fields(reason), " ")) // a value must be one line
	t.Skip(reason)
}
