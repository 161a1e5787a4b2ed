// Package recipes_test follows docs/recipes.md with the real programs in network namespaces. The
// configuration and the commands come from the document, and solevip keeps its default timing.
//
// The tests need root and what test/setup-recipes.sh installs; they skip without.
package recipes_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// solevip is the binary under test.
var solevip string

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if tier.QuickOnly() || lab.Available(lab.Custom) != nil {
		return m.Run() // each test skips with the reason
	}
	dir, err := os.MkdirTemp("", "solevip-recipes-")
	if err == nil {
		defer os.RemoveAll(dir)
		solevip, _, err = lab.Programs(dir)
	}
	if err != nil {
		fmt.Println(err)
		return 1
	}
	defer postgres.Remove()
	return m.Run()
}
