package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

// CompleteFlag has the shell complete a flag with words.
func CompleteFlag(c *cobra.Command, flag string, words func(*cobra.Command) []string) {
	err := c.RegisterFlagCompletionFunc(flag, func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return words(c), cobra.ShellCompDirectiveNoFileComp
	})
	if err != nil {
		panic(err) // there is no such flag
	}
}

// Usage is a mistake in the command line.
type Usage struct{ error }

func (u Usage) Unwrap() error { return u.error }

// Optional allows one argument, or none.
func Optional(name string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		return Exactly(name)(c, args)
	}
}

// Exactly is cobra.ExactArgs with the usage's exit code and names for what is missing.
func Exactly(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return UsageError(hint.With(fmt.Errorf("%s needs %s", c.CommandPath(), names[len(args)]), "see "+c.CommandPath()+" --help"))
		case len(args) > len(names):
			return UsageError(hint.With(fmt.Errorf("%s does not take %q", c.CommandPath(), args[len(names)]), "see "+c.CommandPath()+" --help"))
		}
		return nil
	}
}

// UsageError marks an error as a mistake in the command line.
func UsageError(err error) error { return Usage{err} }

// AddOutputFlag adds the flag -o, and rejects unknown formats.
func AddOutputFlag(c *cobra.Command, to *string) {
	c.Flags().StringVarP(to, "output", "o", "text", "output format: text or json")
	CompleteFlag(c, "output", func(*cobra.Command) []string { return []string{"text", "json"} })
	check := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if *to != "text" && *to != "json" {
			return UsageError(hint.With(fmt.Errorf("unknown output format %q", *to), "write -o text or -o json"))
		}
		if check != nil {
			return check(c, args)
		}
		return nil
	}
}
