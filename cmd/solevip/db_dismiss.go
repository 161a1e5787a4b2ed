package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
)

const dismissUsage = `dismiss ends the alert that no client has come back after a database's move. Use it if the
clients were stopped on purpose. Drains and failback then go on. You can run it on any node.

  solevip db dismiss orders`

func newDBDismiss() *cobra.Command {
	c := &cobra.Command{
		Use: "dismiss GROUP", Short: "stop waiting for the clients after a move", Long: dismissUsage,
		Args: cli.Exactly("GROUP"),
	}
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		a, err := f.api().Dismiss(c.Context(), api.DismissRequest{Group: args[0], Operator: operatorName()})
		switch {
		case err != nil:
			return err
		case f.json():
			return cli.PrintJSON(c.OutOrStdout(), a)
		case a.Dismissed:
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s no longer waits for its clients\n", a.Group)
		default:
			_, err = fmt.Fprintf(c.OutOrStdout(), "%s is not waiting for its clients; nothing was changed\n", a.Group)
		}
		return err
	}
	return c
}
