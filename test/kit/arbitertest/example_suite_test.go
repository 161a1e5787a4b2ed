package arbitertest_test

import "testing"

// This test is not in example_test.go, because godoc shows a whole file only if it has no test.
func TestTheExampleBackendPasses(t *testing.T) { testMemoryLedger(t) }
