// Package demo plays faults in a lab and describes the results for a new user. [VIP] compares
// solevip with keepalived, and [Database] counts a client's rows after a failover. The caller
// provides the rights that the lab needs.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
)

// Options are common to both demos.
type Options struct {
	Lab   lab.Options
	Out   io.Writer
	Trace bool // print every event
}

// cluster is a lab that is being observed.
type cluster struct {
	*lab.Lab
	observer *lab.Observer
	out      printer
	tracing  bool
}

// run creates a cluster whose machines are off, calls play, and removes the cluster.
func (o Options) run(ctx context.Context, play func(context.Context, *cluster) error) (err error) {
	o.Lab.StatusInterval = 200 * time.Millisecond
	l, err := lab.Create(ctx, o.Lab)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil && ctx.Err() == nil {
			printLogs(l)
		}
		err = errors.Join(err, l.Destroy())
	}()
	observer, err := l.Observe(ctx, 0)
	if err != nil {
		return err
	}
	err = play(ctx, &cluster{Lab: l, observer: observer, out: printer{o.Out}, tracing: o.Trace})
	return errors.Join(err, observer.Stop())
}

// stepTimeout guards one step against a hang.
func stepTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	const limit = 2 * time.Minute
	return context.WithTimeoutCause(ctx, limit, fmt.Errorf("no result after %v", limit))
}

// start powers the machines on, and waits until the VIP is up and could fail over.
func (c *cluster) start(ctx context.Context) (holder string, err error) {
	ctx, cancel := stepTimeout(ctx)
	defer cancel()
	if err := c.Up(); err != nil {
		return "", err
	}
	if c.Program == lab.Keepalived {
		return c.observer.AwaitHolder(ctx, lab.Nodes[0].Name) // the higher priority preempts
	}
	if err := c.awaitDaemons(ctx); err != nil {
		return "", err
	}
	if err := c.AwaitWhole(ctx); err != nil {
		return "", err
	}
	return c.observer.AwaitHolder(ctx, "")
}

// awaitDaemons waits until each daemon answers. It fails at once if one has refused to start.
func (c *cluster) awaitDaemons(ctx context.Context) error {
	for _, n := range c.Machines() {
		for {
			if _, err := c.Status(ctx, n.Name); err == nil {
				break
			}
			if !c.Runs(n.Name) {
				return fmt.Errorf("the daemon on %s did not start", n.Name)
			}
			if err := c.observer.Watch(ctx, c.StatusInterval); err != nil {
				return err
			}
		}
	}
	return nil
}

// printLogs shows the end of each daemon's log, before the files are removed.
func printLogs(l *lab.Lab) {
	for _, n := range l.Machines() {
		text, err := os.ReadFile(l.Log(n.Name))
		if err != nil {
			continue
		}
		lines := strings.Split(strings.TrimSpace(string(text)), "\n")
		lines = lines[max(0, len(lines)-20):]
		fmt.Fprintf(os.Stderr, "the end of %s's log:\n%s\n", n.Name, strings.Join(lines, "\n"))
	}
}
