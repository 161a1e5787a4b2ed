package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/listening"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/locate"
)

const dbFilterUsage = `filter is run by the server's unit, which init writes, before and after each start. It closes the
server's port at the addresses that the cluster doesn't need. It needs no daemon.

The package runs it with --release before its removal, for a server that was never detached.`

func newDBFilter() *cobra.Command {
	c := &cobra.Command{
		Use: "filter GROUP", Short: "limit the addresses of a database server", Long: dbFilterUsage,
		Args: cli.Exactly("GROUP"), Hidden: true,
	}
	file := c.Flags().String("config", "", "the configuration file")
	node := c.Flags().String("node", "", "this node's name")
	release := c.Flags().Bool("release", false, "write the addresses into the server's own setting")
	c.RunE = func(c *cobra.Command, args []string) error {
		g, err := databaseOf(*file, *node, args[0])
		if *release {
			if err != nil {
				return err
			}
			return releaseFilter(c.Context(), *file, *node, g)
		}
		var at locate.Found // the stored policy also applies while the configuration has a mistake
		if err == nil {
			at, _ = databases.Locate(g, locate.Query{})
		}
		return listening.Enforce(*node, args[0], cmp.Or(at.BackendPort, at.Configured.Port))
	}
	return c
}

func releaseFilter(ctx context.Context, file, node string, g config.Group) error {
	ctx, cancel := context.WithTimeout(ctx, detachStepTime)
	defer cancel()
	server, err := databases.LocalDriver(g, "", slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer server.Stop()
	steps, warning, err := planFilterRelease(ctx, file, node, g, server)
	if warning != "" {
		return errors.New(warning)
	}
	for _, s := range steps {
		if err := s.Do(ctx); err != nil {
			return err
		}
	}
	return err
}

// planFilterRelease is [listening.Server.PlanDetach] for the server of a group.
func planFilterRelease(ctx context.Context, file, node string, g config.Group,
	server database.Installer) (steps []database.Step, warning string, err error) {
	conf, err1 := config.Load(file, config.Options{Node: node, Files: config.NeedFiles})
	at, err2 := databases.Locate(g, locate.Query{})
	if err := cmp.Or(err1, err2); err != nil {
		return nil, "", err
	}
	return listening.New(conf, file, node, g, at, server).PlanDetach(ctx)
}
