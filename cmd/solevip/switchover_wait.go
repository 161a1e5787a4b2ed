package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbverify"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/text/printable"
)

// showComparisonWait shows on standard error that a move waits for a comparison, until finish is
// called. concerns selects the moves of this command.
func (f *client) showComparisonWait(
	c *cobra.Command, before api.Status, concerns func(g api.Group, to string) bool,
) (finish func()) {
	if !slices.ContainsFunc(before.Groups, func(g api.Group) bool { return g.Database != nil }) {
		return func() {}
	}
	ctx, stop := context.WithCancel(c.Context())
	meter := dbverify.Meter{To: c.ErrOrStderr(), Width: cli.TerminalWidth(c.ErrOrStderr())}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for daemon := f.api(); sleep.For(ctx, time.Second); {
			s, _ := daemon.Status(ctx) // the request reports a daemon that does not answer
			if why := findComparisonWait(s, concerns); why != "" {
				meter.ShowLine("waiting: " + printable.Line(why))
			} else {
				meter.Clear()
			}
		}
	})
	return func() {
		stop()
		watcher.Wait()
		meter.Clear()
	}
}

// findComparisonWait says for which comparison a move waits, or returns "".
func findComparisonWait(s api.Status, concerns func(g api.Group, to string) bool) string {
	for _, g := range s.Groups {
		for _, to := range g.Candidates {
			if to.HandoverObstacle.Code == problem.BeingVerified && concerns(g, to.Node) {
				return to.HandoverObstacle.What
			}
		}
	}
	return ""
}
