package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/test/kit/fleet"
)

const aboutLoad = `Starts three arbiters on this machine's loopback interface, attaches clusters of two nodes in steps,
and prints a row for each step. "model" is the leader's processor time as the two steps before predict
it, if it grows linearly with the lease renewals. docs/ledger.md explains the rest.

  solevip-lab load --clusters 500,1000,2000,3000`

// loadPlan is what to measure.
type loadPlan struct {
	binary    string
	steps     []int
	shares    []int
	ttl, span time.Duration
}

func loadCommand() *cobra.Command {
	var p loadPlan
	c := &cobra.Command{
		Use: "load", Short: "measure how many clusters three arbiters carry", Long: aboutLoad, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return p.run(c.Context(), c.OutOrStdout(), c.ErrOrStderr()) },
	}
	c.Flags().StringVar(&p.binary, "bin", "bin/solevip", "the program that the arbiters run")
	c.Flags().IntSliceVar(&p.steps, "clusters", []int{500, 1000, 2000, 3000}, "how many clusters at each step")
	c.Flags().IntSliceVar(&p.shares, "starve", nil, "then let the arbiters run for only these percentages of the time")
	c.Flags().DurationVar(&p.ttl, "ttl", 3*time.Second, "the clusters' ledger.ttl")
	c.Flags().DurationVar(&p.span, "for", 15*time.Second, "how long each step is measured")
	return c
}

func (p loadPlan) run(ctx context.Context, out, talk io.Writer) error {
	if len(p.steps) == 0 || p.steps[0] < 1 || !slices.IsSorted(p.steps) || p.span <= 0 {
		return errors.New("--clusters wants positive numbers in rising order, and --for a positive duration")
	}
	if slices.ContainsFunc(p.shares, func(percent int) bool { return percent < 1 || percent > 100 }) {
		return errors.New("--starve wants percentages from 1 to 100")
	}
	dir, err := os.MkdirTemp("", "solevip-load-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	f, err := fleet.Start(p.binary, dir, p.ttl)
	if err != nil {
		return err
	}
	defer f.Close()
	fmt.Fprintln(out, "| clusters | renewals/s committed (wanted) | median, p99 in ms | leases lost | cores: leader (model), all three | leader's MB |\n|---|---|---|---|---|---|")
	var rows []fleet.Figures
	for _, clusters := range p.steps {
		refusal, err := f.Grow(ctx, clusters)
		if err != nil {
			return err
		}
		if refusal != "" {
			fmt.Fprintln(talk, "solevip-lab: refused:", refusal)
		}
		r := f.Measure(ctx, p.span)
		fmt.Fprintf(out, "| %d | %.0f (%.0f) | %d, %d | %d | %.2f (%s), %.2f | %d |\n",
			r.Clusters, r.Agreed, r.Wanted, r.Median.Milliseconds(), r.P99.Milliseconds(), r.Expired, r.Leader, predicted(rows, r.Agreed), r.All, r.Memory>>20)
		rows = append(rows, r)
	}
	if len(p.shares) > 0 {
		fmt.Fprintln(out, "\n| arbiters run | cores, all three | renewals/s committed | median, p99 in ms | leases lost | down at the end |\n|---|---|---|---|---|---|")
	}
	for _, percent := range p.shares {
		r := f.Starved(ctx, p.span, percent)
		fmt.Fprintf(out, "| %d %% | %.2f | %.0f | %d, %d | %d | %d |\n", percent, r.All, r.Agreed, r.Median.Milliseconds(), r.P99.Milliseconds(), r.Expired, r.Down)
	}
	return ctx.Err()
}

// predicted estimates the leader's cores at a rate of renewals, on the line through the last two
// rows.
func predicted(rows []fleet.Figures, rate float64) string {
	if len(rows) < 2 {
		return "-"
	}
	a, b := rows[len(rows)-2], rows[len(rows)-1]
	if b.Agreed < 1.1*a.Agreed {
		return "-"
	}
	return fmt.Sprintf("%.2f", b.Leader+(rate-b.Agreed)*(b.Leader-a.Leader)/(b.Agreed-a.Agreed))
}
