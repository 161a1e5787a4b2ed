package flaghelp

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestBoolFlagsShowNoValue(t *testing.T) {
	for _, args := range [][]string{{"move", "--help"}, {"help", "move"}} {
		root := &cobra.Command{Use: "root"}
		root.PersistentFlags().Bool("quiet", false, "say less")
		move := &cobra.Command{Use: "move", Run: func(*cobra.Command, []string) {}}
		move.Flags().Bool("force", false, "don't ask")
		root.AddCommand(move)
		ShortenBools(root)

		var help strings.Builder
		root.SetOut(&help)
		root.SetArgs(args)
		if err := root.Execute(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"--force   don't ask\n", "--quiet   say less\n", "--help    help for move\n"} {
			if !strings.Contains(help.String(), want) {
				t.Errorf("%v: no %q in:\n%s", args, want, &help)
			}
		}
	}
}
