package main

import (
	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/journal"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
)

func newDBLimits() *cobra.Command {
	c := &cobra.Command{
		Use: "limits GROUP", Short: "let PostgreSQL start although a limit was lowered", Args: cli.Exactly("GROUP"), Hidden: true,
		Long: "limits is run by the server's unit, which init writes. Before a start it overrides the settings that are\n" +
			"too low for a standby. After the start, with --started, it removes the overrides. It needs no daemon.",
	}
	started := c.Flags().Bool("started", false, "the server has started")
	file := c.Flags().String("config", "", "the configuration file")
	node := c.Flags().String("node", "", "this node's name")
	c.RunE = func(c *cobra.Command, args []string) error {
		g, err := databaseOf(*file, *node, args[0])
		if err != nil {
			return err
		}
		own, err := databases.LocalDriver(g, "", journal.CommandLog(c.ErrOrStderr()))
		if err != nil {
			return err
		}
		defer own.Stop()
		if *started {
			return own.RestoreLimits(c.Context())
		}
		return own.OverrideLimits(c.Context())
	}
	return c
}
