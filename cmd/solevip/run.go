package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/server"
)

const runUsage = `run is the daemon of a node. It needs root (CAP_NET_ADMIN and CAP_NET_RAW) on a member.

  solevip run -c /etc/solevip/solevip.yaml
  solevip run -c /etc/solevip/solevip.yaml --node db1

The node's name is --node, else $SOLEVIP_NODE, else the host name, with or without its domain.
SIGTERM hands all groups over, then stops the daemon. SIGHUP does the same as solevip reload.

A crashed daemon keeps its VIPs if it restarts before its lease ends. If the configuration was
broken in the meantime, it uses the previous one.`

func addRunFlags(c *cobra.Command, f *app.Paths) {
	c.Flags().StringVarP(&f.Config, "config", "c", app.DefaultConfig, "configuration file")
	c.Flags().StringVar(&f.Node, "node", "", "this node's name in the configuration")
	c.Flags().StringVar(&f.StateDir, "state-dir", app.DefaultStateDir, "directory for state that must survive a reboot, such as the ledger")
	c.Flags().StringVar(&f.RunDir, "run-dir", app.DefaultRunDir, "directory for the control socket and the groups' epoch files")
}

func newRun() *cobra.Command {
	c := &cobra.Command{Use: "run", Short: "run the daemon of this node", Long: runUsage, Args: cli.Exactly()}
	var f app.Paths
	addRunFlags(c, &f)
	onlyArbiter := c.Flags().Bool("only-arbiter", false, "exit with 3 unless this node is an arbiter; for solevip-arbiter.service")
	c.RunE = func(c *cobra.Command, _ []string) error {
		log := server.LogTo(cli.Verbatim(c.ErrOrStderr()))
		err := server.Run(c.Context(), server.Options{Paths: f, OnlyArbiter: *onlyArbiter}, log)
		if errors.Is(err, server.ErrMember) {
			return cli.UsageError(err)
		}
		return err
	}
	return c
}
