package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
)

// The roles before the crash.
const primary, standby = "db1", "db2"

// Database crashes a MariaDB primary while a client writes to it, and fails if an acknowledged row
// is lost. It needs a /run of its own, as package sandbox provides.
func Database(ctx context.Context, o Options) error {
	if err := os.Mkdir(serverDir, 0o755); err != nil {
		return err
	}
	o.Lab.OwnDirs = []string{serverDir}
	o.Lab.Group = []string{fmt.Sprintf("database: {kind: mariadb, socket: %[1]s/socket, data: %[1]s/data, control: %[1]s/control}", serverDir)}
	o.introduce()
	return o.run(ctx, func(ctx context.Context, c *cluster) error {
		for _, step := range []func(context.Context) error{c.startServers, c.initPair, c.failOverDatabase} {
			ctx, cancel := stepTimeout(ctx)
			err := step(ctx)
			cancel()
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *cluster) startServers(ctx context.Context) error {
	c.out.step(1, "Two MariaDB servers start")
	if err := errors.Join(c.installServer(primary, 1), c.installServer(standby, 2)); err != nil {
		return err
	}
	if err := c.Up(); err != nil {
		return err
	}
	if err := c.awaitDaemons(ctx); err != nil {
		return err
	}
	c.out.detail("%s has the table shop.orders; %s is empty.", primary, standby)
	return errors.Join(c.startServer(ctx, standby), c.startServer(ctx, primary,
		"CREATE DATABASE shop", "CREATE TABLE shop.orders (id INT PRIMARY KEY)",
		"CREATE USER app", "GRANT INSERT ON shop.orders TO app", "SET GLOBAL read_only = OFF"))
}

// initPair runs the README's commands, each when the cluster is ready for it.
func (c *cluster) initPair(ctx context.Context) error {
	c.out.step(2, "Replication is set up")
	s, err := c.AwaitStatus(ctx, primary, func(s api.Status) bool {
		return s.Quorum && len(s.Nodes) == len(lab.Nodes) && !slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Boot == "" })
	})
	if err != nil {
		return err
	}
	for _, step := range []struct {
		node, result string
		done         func(api.Status) bool
	}{
		{primary, "made it the primary, which holds the VIP", func(s api.Status) bool { return lab.GroupOf(s).Held }},
		{standby, "copied the data, and made it the synchronous standby", standbyMayTakeOver},
	} {
		if err := c.RunInside(ctx, step.node, c.Binary, "db", "init", lab.GroupOf(s).Name, "--yes", "--run-dir", c.RunDir(step.node)); err != nil {
			return err
		}
		if _, err := c.AwaitStatus(ctx, step.node, step.done); err != nil {
			return err
		}
		c.out.detail("`solevip db init` on %s %s.", step.node, step.result)
	}
	return nil
}

func standbyMayTakeOver(s api.Status) bool {
	db := lab.GroupOf(s).Database
	return db != nil && slices.ContainsFunc(db.Nodes, func(n api.DatabaseNode) bool { return n.Node == standby && n.MayTakeOver })
}

func (c *cluster) failOverDatabase(ctx context.Context) error {
	throughVIP, newPrimary := c.application(), c.admin(standby)
	defer throughVIP.Close()
	defer newPrimary.Close()
	var app client
	var writing sync.WaitGroup
	writeCtx, stop := context.WithCancel(ctx)
	writing.Go(func() { app.write(writeCtx, throughVIP) })
	err := c.crashPrimary(ctx, &app)
	stop()
	writing.Wait()
	if err != nil {
		return errors.Join(err, app.lastError)
	}
	stored, err := readRows(ctx, newPrimary)
	if err != nil {
		return fmt.Errorf("rows of %s: %w", standby, err)
	}
	return app.verify(c.out, stored)
}

func (c *cluster) crashPrimary(ctx context.Context, app *client) error {
	awaitRows := func(more int64) error {
		want := app.count.Load() + more
		return c.observer.Await(ctx, func([]string) bool { return app.count.Load() >= want })
	}
	c.out.step(3, "A client inserts numbered rows through the VIP")
	if err := awaitRows(1000); err != nil {
		return fmt.Errorf("writes before the crash: %w", err)
	}
	if _, err := c.AwaitStatus(ctx, standby, standbyMayTakeOver); err != nil {
		return err
	}
	c.out.detail("%d rows are acknowledged so far. The client keeps writing.", app.count.Load())
	c.out.step(4, "The primary crashes")
	c.out.detail("MariaDB and solevip on %s are killed with SIGKILL. The machine keeps running.", primary)
	r, err := c.Play(ctx, c.observer, lab.Killed, 0)
	if err != nil {
		return err
	}
	if err := c.report(ctx, r); err != nil {
		return err
	}
	if err := awaitRows(500); err != nil {
		return fmt.Errorf("writes after the crash: %w", err)
	}
	c.out.detail("%s is the new primary. The client has reconnected to the VIP, and writes again.", r.Successor)
	return nil
}
