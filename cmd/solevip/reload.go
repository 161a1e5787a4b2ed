package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

const reloadUsage = `reload makes the daemon read its configuration again, and switch to an upgraded binary. The addresses
stay up. If the file has mistakes, reload prints them, changes nothing, and exits with 1.

  solevip reload

It waits for running hooks and fences. If this node may no longer hold a group, it hands it over first.`

func newReload() *cobra.Command {
	c := &cobra.Command{Use: "reload", Short: "apply a changed configuration or an upgrade, with the addresses up", Long: reloadUsage, Args: cli.Exactly()}
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		began := time.Now()
		now, err := f.api().Reload(c.Context())
		switch {
		case err != nil:
			return err
		case f.json():
			err = cli.PrintJSON(c.OutOrStdout(), now)
		case len(now.Refused) == 0:
			for _, line := range now.Warnings {
				fmt.Fprintln(c.ErrOrStderr(), "warning: "+line)
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s is in force, after %d ms\n", now.File, time.Since(began).Milliseconds())
		default:
			for _, line := range now.Refused {
				fmt.Fprintln(c.ErrOrStderr(), line)
			}
			fmt.Fprintf(c.ErrOrStderr(), "solevip: error: %s was not put into force; the daemon goes on as before\n", now.File)
		}
		if len(now.Refused) > 0 {
			err = errors.Join(err, exit(exitFailed))
		}
		return err
	}
	return c
}
