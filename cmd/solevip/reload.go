package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api/outage"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
)

const reloadUsage = `reload makes the daemon read its configuration again, and switch to an upgraded binary. The VIPs
stay up. If the configuration has mistakes, reload prints them, changes nothing, and exits with 1.

  solevip reload

It waits for running hooks and fences. If this node may no longer hold a group, it hands it over first.
If no other node could take that group, reload asks. In a script it warns, and continues.`

func newReload() *cobra.Command {
	c := &cobra.Command{Use: "reload", Short: "apply a changed configuration or an upgrade, with the VIPs up", Long: reloadUsage, Args: cli.Exactly()}
	yes := addYesFlag(c)
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := f.shareWithArbiter(c.Context()); err != nil {
			return err
		}
		if err := f.confirmOutage(c, f.goingDownByReload(c.Context()), *yes); err != nil {
			return err
		}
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
			fmt.Fprintf(c.ErrOrStderr(), "solevip: error: %s was not applied; the daemon keeps its previous configuration\n", now.File)
		}
		if len(now.Refused) > 0 {
			err = errors.Join(err, exit(exitFailed))
		}
		return err
	}
	return c
}

// goingDownByReload are the groups that the daemon's file, as it is now, would leave without a holder.
// A file that can't be read leaves none: the daemon refuses it, and says why.
func (f *client) goingDownByReload(ctx context.Context) []outage.Move {
	s, err := f.api().Status(ctx)
	if err != nil {
		return nil
	}
	if info, err := os.Stat(s.Configuration.File); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	conf, err := config.Load(s.Configuration.File, config.Options{})
	if err != nil {
		return nil
	}
	return f.goingDown(ctx, outage.Change{Node: s.Node, File: reload.Membership(conf)})
}
