package main

import (
	"context"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/database"
)

func TestAPlanRunsOnlyAfterYes(t *testing.T) {
	for name, row := range map[string]struct {
		input       string
		yes         bool
		runs, fails bool
	}{
		"yes":                    {input: "y\n", runs: true},
		"yes in a Windows file":  {input: " YES\r\n", runs: true},
		"yes without a line end": {input: "y", runs: true},
		"no":                     {input: "n\n"},
		"only Enter":             {input: "\n"},
		"no input, as in cron":   {fails: true},
		"no input, with --yes":   {yes: true, runs: true},
	} {
		var out strings.Builder
		c := &cobra.Command{}
		c.SetContext(t.Context())
		c.SetIn(strings.NewReader(row.input))
		c.SetOut(&out)
		c.SetErr(&out)
		ran := false
		plan := detachPlan{node: "db1", steps: []database.Step{{Text: "a step", Do: func(context.Context) error { ran = true; return nil }}}}
		if err := plan.run(c, false, row.yes); ran != row.runs || (err != nil) != row.fails {
			t.Errorf("%s: ran %t, error %v\n%s", name, ran, err, &out)
		}
	}
}
