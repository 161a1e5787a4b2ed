package main

import (
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
)

func TestDBStatusSaysWhatBlocksTheGroup(t *testing.T) {
	const why = "if no other copy of db1 runs: solevip fence confirm db1"
	var out strings.Builder
	printDatabase(&out, "arb", api.Group{Name: "orders", Blocked: why, Database: &api.Database{Writer: "db1"}})
	if !strings.Contains(out.String(), why) {
		t.Errorf("the command is missing:\n%s", &out)
	}
}
