// Package flaghelp formats the flags in the help of both commands.
package flaghelp

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// plain hides a value's IsBoolFlag method. Parsing doesn't need it once the flag is defined.
type plain struct{ pflag.Value }

// ShortenBools makes the help of root and its subcommands show "--force", not "--force[=true|false]".
func ShortenBools(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(c *cobra.Command) error {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() == "bool" {
				f.Value = plain{f.Value}
			}
		})
		return usage(c)
	})
}
