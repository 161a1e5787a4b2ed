package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbverify"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

const verifyUsage = `verify compares every replica with the primary, and names the objects and the ranges of keys that
differ. It covers rows, columns, views, routines, triggers, events and accounts. It only reads, so
clients may keep writing. Run it as root on any member; Ctrl-C ends it on all nodes.

A replica that differs can't take over until it is rebuilt, or found equal. PostgreSQL's replicas are
physical copies, so there verify checks only what can still differ: the versions of collations and
extensions.

A PATTERN is SCHEMA.TABLE or SCHEMA, in which * stands for any text.

  solevip db verify orders
  solevip db verify orders --table shop.invoices --table 'shop.log_*'

Exit codes: 0 equal, 1 something differs, 2 something could not be compared, 3 wrong usage.`

func newDBVerify() *cobra.Command {
	c := &cobra.Command{
		Use: "verify GROUP", Short: "compare every replica's data with the primary's", Long: verifyUsage,
		Args: cli.Exactly("GROUP"),
	}
	tables := c.Flags().StringArray("table", nil, "compare only the tables that match a `PATTERN` (repeatable)")
	cli.CompleteFlag(c, "table", func(*cobra.Command) []string { return nil })
	f := addClientFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if slices.Contains(*tables, "") {
			return cli.UsageError(hint.With(errors.New("--table is empty"), "write --table SCHEMA.TABLE"))
		}
		result, err := f.verify(c, api.VerifyRequest{Group: args[0], Tables: *tables})
		if _, usage := errors.AsType[cli.Usage](err); usage {
			return err
		}
		if err != nil { // the usual code of a failure would mean a difference
			complain(c.ErrOrStderr(), err)
		}
		return code(dbverify.ExitCode(result))
	}
	return c
}

// verify runs a comparison, and prints its progress and its result.
func (f *client) verify(c *cobra.Command, r api.VerifyRequest) (api.VerifyResult, error) {
	s, err := f.api().Status(c.Context())
	if err != nil {
		return api.VerifyIncomplete, err
	}
	if _, err := only(s, r.Group); err != nil {
		return api.VerifyIncomplete, cli.UsageError(err)
	}
	meter := dbverify.Meter{To: c.ErrOrStderr(), Width: cli.TerminalWidth(c.ErrOrStderr())}
	a, err := f.api().Verify(c.Context(), r, meter.Show)
	switch meter.Clear(); {
	case err != nil && c.Context().Err() != nil:
		return api.VerifyIncomplete, errors.New("interrupted; the comparison was stopped on all nodes")
	case err != nil:
		return api.VerifyIncomplete, err
	case f.json():
		return a.Result, cli.PrintJSON(c.OutOrStdout(), a)
	}
	_, err = fmt.Fprint(c.OutOrStdout(), dbverify.Report(a))
	return a.Result, err
}
