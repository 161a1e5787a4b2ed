package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbloss"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
)

const acceptLossUsage = `accept-loss makes a node the primary, even though it may be missing acknowledged writes.
Clients lose those writes. They stay on the previous primary, which then needs a rebuild. A primary
that is not responding is powered off first. The ledger records your name and reason.

accept-loss prints the new primary's position, the writes that are lost as far as they are known,
and the nodes that may need a rebuild. Then it acts WITHOUT asking, so use --dry-run first.

  solevip db accept-loss orders --to db2 --reason "db1 burnt down" --dry-run
  solevip db accept-loss orders --to db2 --reason "db1 burnt down"`

func newDBAcceptLoss() *cobra.Command {
	c := &cobra.Command{Use: "accept-loss GROUP", Short: "promote a node that may be missing writes", Long: acceptLossUsage, Args: cli.Exactly("GROUP")}
	to := c.Flags().String("to", "", "the node to make the primary (required)")
	reason := c.Flags().String("reason", "", "reason to record (required)")
	cli.CompleteFlag(c, "to", func(c *cobra.Command) []string { return names(c, "MEMBER") })
	f := addLossFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case *to == "":
			return cli.UsageError(hint.With(fmt.Errorf("accept-loss needs a node"), "name the new primary: --to db2; solevip db status shows each node's position"))
		case strings.TrimSpace(*reason) == "":
			return cli.UsageError(hint.With(fmt.Errorf("accept-loss needs a reason"), `say why: --reason "db1 burnt down"`))
		}
		r := api.AcceptLossRequest{Group: args[0], To: *to, Operator: operatorName(), Reason: *reason}
		plan, err := f.planPromotion(c.Context(), r)
		if err != nil {
			return err
		}
		report := f.announce(c, plan)
		if !f.dry {
			if err := f.api().AcceptLoss(c.Context(), r); err != nil {
				return err
			}
			report.result, report.Next = fmt.Sprintf("%s continues with the data of %s", r.Group, r.To), plan.Next()
		}
		return f.conclude(c, report, struct {
			api.AcceptLossRequest
			lossReport
		}{r, report})
	}
	return c
}

func (f *lossCommand) planPromotion(ctx context.Context, r api.AcceptLossRequest) (none dbloss.Promotion, _ error) {
	_, cluster, err := f.cluster(ctx, r.Group, f.api().CheckAcceptLoss(ctx, r))
	if err != nil {
		return none, err
	}
	if cluster.Record, err = f.record(ctx); err != nil {
		return none, err
	}
	return dbloss.PlanPromotion(cluster, r), nil
}

// lossCommand is the common part of the commands that give up data. They ask no question, which
// would hang scripts.
type lossCommand struct {
	*client
	dry bool
}

func addLossFlags(c *cobra.Command) *lossCommand {
	f := &lossCommand{client: addClientFlags(c)}
	c.Flags().BoolVar(&f.dry, "dry-run", false, "check and show the plan, but change nothing")
	c.Flags().BoolP("yes", "y", false, "has no effect: this command never asks")
	return f
}

// cluster reads a group's status, unless the daemon's check of the request has failed.
func (f *lossCommand) cluster(ctx context.Context, group string, check error) (s api.Status, c dbloss.Cluster, err error) {
	if check != nil {
		return s, c, check
	}
	if s, err = f.api().Status(ctx); err != nil {
		return s, c, err
	}
	if s, err = only(s, group); err != nil {
		return s, c, err
	}
	if s.Groups[0].Database != nil {
		c.Database = *s.Groups[0].Database
	}
	c.Self, c.Group = s.Node, group
	return s, c, nil
}

// record reads the ledger, which needs a quorum.
func (f *lossCommand) record(ctx context.Context) (r arbiter.Record, _ error) {
	backup, err := api.NewClient(f.runDir).LedgerExport(ctx, false)
	if err != nil { // the export's own hint doesn't apply
		return r, &api.Error{What: err.Error(), Hint: "nothing was changed; see solevip status"}
	}
	err = json.Unmarshal(backup.Record, &r)
	return r, err
}

// lossReport is the end of the output.
type lossReport struct {
	DryRun bool         `json:"dry_run"`
	Plan   fmt.Stringer `json:"plan"`
	Next   []string     `json:"next"`
	result string
}

// announce prints a plan, and returns the report of a command that stops there.
func (f *lossCommand) announce(c *cobra.Command, plan fmt.Stringer) lossReport {
	if !f.json() {
		fmt.Fprint(c.OutOrStdout(), plan)
	} else if !f.dry {
		fmt.Fprint(c.ErrOrStderr(), plan)
	}
	return lossReport{DryRun: f.dry, Plan: plan, result: "dry run: nothing was changed", Next: []string{"to go ahead, run the same command without --dry-run"}}
}

func (f *lossCommand) conclude(c *cobra.Command, r lossReport, asJSON any) error {
	if f.json() {
		return cli.PrintJSON(c.OutOrStdout(), asJSON)
	}
	_, err := fmt.Fprintf(c.OutOrStdout(), "%s\nnext: %s\n", r.result, strings.Join(r.Next, "\nthen: "))
	return err
}
