package main

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/cli"
	"github.com/solevip/solevip/cmd/solevip/internal/dbinit"
	"github.com/solevip/solevip/cmd/solevip/internal/dbloss"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/databases"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/problem"
)

const dbRebuildUsage = `rebuild replaces this node's data with a base backup of the primary, which keeps serving. With a
rebuild_command configured, the data comes from your backup instead. rebuild refuses to run on the
primary. Unless the server was empty, its old data is kept beside the data directory, as
DATA-extra-TIME, until you delete it. The disk needs room for both.

rebuild prints the data that it replaces, the errant transactions that it discards, and the effect
on failover. Then it acts WITHOUT asking, so use --dry-run first. Progress goes to standard error.

  solevip db rebuild orders --dry-run
  solevip db rebuild orders`

const fromPrimaryUsage = "copy from the primary, even if a rebuild_command is configured"

func newDBRebuild() *cobra.Command {
	c := &cobra.Command{Use: "rebuild GROUP", Short: "replace this node's data with a base backup of the primary", Long: dbRebuildUsage, Args: cli.Exactly("GROUP")}
	fromPrimary := c.Flags().Bool("from-writer", false, fromPrimaryUsage)
	f := addLossFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		r := api.RebuildRequest{Group: args[0], FromPrimary: *fromPrimary}
		plan, err := f.planRebuild(c.Context(), r)
		if err != nil {
			return err
		}
		a, report := api.RebuildAnswer{From: plan.Primary, Backup: plan.Command != ""}, f.announce(c, plan)
		if !f.dry {
			if a, err = dbinit.Rebuild(c.Context(), f.api(), r, c.ErrOrStderr()); err != nil {
				return err
			}
			source := "a base backup of " + a.From
			if a.Backup {
				source = "your backup"
			}
			report.result = fmt.Sprintf("%s: %s was rebuilt from %s", r.Group, plan.Node, source)
			if _, d, err := f.databaseHere(c, r.Group); err == nil { // otherwise db status names the old data
				report.result = joined("\n", report.result, errantOf(d.Server)["kept"])
			}
			report.Next = []string{fmt.Sprintf("check that %s catches up with %s: %s", plan.Node, a.From, problem.Solevip("db", "status", r.Group))}
		}
		return f.conclude(c, report, struct {
			api.RebuildAnswer
			lossReport
		}{a, report})
	}
	return c
}

// inspectTime bounds the queries for a rebuild's plan, because the server may hang.
const inspectTime = 5 * time.Second

func (f *lossCommand) planRebuild(ctx context.Context, r api.RebuildRequest) (dbloss.Rebuild, error) {
	check, err := f.api().CheckRebuild(ctx, r)
	status, cluster, err := f.cluster(ctx, r.Group, err)
	if err != nil {
		return dbloss.Rebuild{}, err
	}
	if status.Quorum {
		cluster.Record, _ = f.record(ctx) // a rebuild works without the ledger
	}
	s := dbloss.Servers{RebuildCheck: check}
	if err := f.inspectServers(ctx, status.Configuration.File, cluster, &s); err != nil {
		return dbloss.Rebuild{}, err
	}
	if free, _, err := local.Free(s.DataDirectory); err == nil {
		s.Bytes, s.FreeBytes = new(local.Size(s.DataDirectory)), &free
	}
	return dbloss.PlanRebuild(cluster, s)
}

// inspectServers adds the facts that need the configuration file. If that can't be used they stay
// unknown, because the daemon can rebuild without it.
func (f *lossCommand) inspectServers(ctx context.Context, file string, c dbloss.Cluster, s *dbloss.Servers) error {
	conf, err := config.Load(file, config.Options{Node: c.Self, Files: config.NeedFiles})
	g, _ := conf.Group(c.Group)
	if err != nil || g.Database == nil || !g.MayHold(c.Self) {
		return nil
	}
	server, err := databases.LocalDriver(g, f.runDir, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil
	}
	defer server.Stop()
	s.NeverAlone = g.Database.Never
	ctx, cancel := context.WithTimeout(ctx, inspectTime)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		found, err := databases.ContentsOf(ctx, conf, c.Self, c.Database.Primary, c.Group)
		if s.PrimaryErr = err; err == nil {
			s.PrimaryDatabases = append([]database.Content{}, found...)
		}
	})
	if found, err := server.Contents(ctx); err == nil {
		s.Databases = append([]database.Content{}, found...)
	}
	if s.Command != "" || c.Database.Primary == c.Self {
		return nil
	}
	return databases.CheckVersions(ctx, conf, c.Self, c.Database.Primary, g, server)
}
