package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"

	"github.com/solevip/solevip/vip/saved"
)

const runNFTUsage = `run-nft runs the commands with which nftables.service loads the machine's firewall.

"nft list ruleset" also saves solevip's own tables, and nft would refuse that file while the daemon
runs. So run-nft gives nft the rules without those tables. It changes no file, and runs the command
as it is if the rules have no such table.

  solevip run-nft /usr/sbin/nft -f /etc/nftables.conf`

func newRunNFT() *cobra.Command {
	c := &cobra.Command{
		Use: "run-nft NFT [ARGUMENT...]", Short: "load a saved firewall without solevip's tables", Long: runNFTUsage,
		Args: cobra.MinimumNArgs(1), Hidden: true,
	}
	c.Flags().SetInterspersed(false)
	c.RunE = func(c *cobra.Command, args []string) error {
		nft := exec.Command(args[0], args[1:]...)
		if options, rules, changed := removeSavedGuard(args[1:]); changed {
			nft = exec.Command(args[0], append(options, "-f", "-")...)
			nft.Stdin = strings.NewReader(rules)
		}
		nft.Stdout, nft.Stderr = cli.Verbatim(c.OutOrStdout()), cli.Verbatim(c.ErrOrStderr())
		err := nft.Run()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok && failed.Exited() {
			return exit(failed.ExitCode())
		}
		return err
	}
	return c
}

// removeSavedGuard splits nft's arguments into its options and its rules, without the guard's
// tables. The rules are in the file after -f, or else in the last argument.
func removeSavedGuard(args []string) (options []string, rules string, changed bool) {
	if len(args) == 0 {
		return nil, "", false
	}
	options, text := slices.Clone(args[:len(args)-1]), args[len(args)-1]
	if i := slices.IndexFunc(options, func(arg string) bool { return arg == "-f" || arg == "--file" }); i >= 0 {
		file := args[i+1]
		content, _ := os.ReadFile(file) // nft reports a file that can't be read
		// From version 1.1 on, nft also looks for included files beside that file.
		options, text = slices.Concat(args[:i], args[i+2:], []string{"-I", filepath.Dir(file)}), string(content)
	}
	ruleset := saved.Ruleset{Root: os.DirFS("/")}
	for i := 1; i < len(options); i++ {
		if options[i-1] == "-I" || options[i-1] == "--includepath" {
			ruleset.IncludePath = append(ruleset.IncludePath, options[i])
		}
	}
	ruleset.IncludePath = append(ruleset.IncludePath, "/etc")
	rules = ruleset.RemoveGuard(text)
	return options, rules + "\n", rules != text
}
