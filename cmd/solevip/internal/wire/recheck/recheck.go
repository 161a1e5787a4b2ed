// Package recheck keeps the problems of the configuration and of the machine current while the
// daemon runs. It also rehearses what the start of a group needs of the machine. It runs no program,
// and changes no address. The database, the ledger, the services and the fence devices have checks
// of their own.
package recheck

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// A check's cost grows with the configuration, and so does the pause between two checks.
const pause, pausePerItem = 10 * time.Second, 200 * time.Millisecond

// Checker checks one node.
type Checker struct {
	env      *startup.Env
	options  config.Options
	problems atomic.Pointer[[]api.Problem]
	began    atomic.Int64  // of the check that found them, by [daemon.Clock]
	hurry    chan struct{} // ends the pause
}

// New returns a checker that has the problems of the start. o are the options of that start.
func New(env *startup.Env, o config.Options) *Checker {
	c := &Checker{env: env, options: config.Options{Node: o.Node, Files: config.NeedFiles, CheckStart: o.CheckStart, Machine: o.Machine}}
	c.hurry = make(chan struct{}, 1)
	c.options.Machine.Interface, c.options.Machine.Certificate = nil, nil // the daemon watches both
	if len(env.Excluded()) > 0 {
		c.options.CheckProbe = o.CheckProbe
	}
	c.problems.Store(new(c.fileProblems(env.Conf.Warnings, false)))
	return c
}

// Problems returns the result of the last check. It never blocks.
func (c *Checker) Problems() []api.Problem { return *c.problems.Load() }

// CheckedAfter reports whether that check began after a time of [daemon.Clock]. If not, the next one
// begins at once. It never blocks.
func (c *Checker) CheckedAfter(since time.Duration) bool {
	if time.Duration(c.began.Load()) > since {
		return true
	}
	select {
	case c.hurry <- struct{}{}:
	default:
	}
	return false
}

// awaitTurn reports false when ctx has ended.
func (c *Checker) awaitTurn(ctx context.Context, pause time.Duration) bool {
	select {
	case <-time.After(pause):
	case <-c.hurry:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// Run checks until ctx ends. If the daemon has started without a group, Run calls reload once, when
// every cause is gone.
func (c *Checker) Run(ctx context.Context, reload func(context.Context)) {
	starts := startsOf(c.env)
	every := pause + pausePerItem*time.Duration(len(c.env.Conf.Groups)+len(c.env.Conf.VirtualServers)+len(starts.addresses))
	c.problems.Store(new(slices.Concat(c.Problems(), starts.rehearse())))
	for reloaded := false; c.awaitTurn(ctx, c.pause(every)); {
		began := daemon.Clock()
		found, edited := c.env.Source().Recheck(c.options)
		is := slices.Concat(c.fileProblems(found, edited), starts.rehearse())
		was := *c.problems.Swap(&is)
		c.began.Store(int64(began))
		for _, p := range is {
			if !slices.Contains(was, p) && !p.BarsTakeoverBy(c.env.Node) { // the daemon logs those
				c.env.Log.Warn(p.String())
			}
		}
		if !reloaded && c.env.Excluded().Repaired(found) && c.env.Source().IsUnchanged() {
			c.env.Log.Info("the problems that kept this node from a group are gone; reloading")
			reload(ctx)
			reloaded = true
		}
	}
}

// pause is at most a minute while a problem bars a takeover, however large the configuration is.
func (c *Checker) pause(usual time.Duration) time.Duration {
	if slices.ContainsFunc(c.Problems(), func(p api.Problem) bool { return p.BarsTakeoverBy(c.env.Node) }) {
		return min(usual, time.Minute)
	}
	return usual
}

// fileProblems joins the fresh problems of the machine with those that last until a reload.
func (c *Checker) fileProblems(found []config.Problem, edited bool) (all []api.Problem) {
	for _, w := range c.env.Conf.Warnings {
		if p := w.Problem(); !ofMachine(w) {
			if edited && p.Command == "" {
				p.Remedy, p.Command = p.Remedy+"; if you have done that", problem.Solevip("reload")
			}
			all = append(all, p)
		}
	}
	for _, w := range found {
		sameKey := func(p config.Problem) bool { return p.Key == w.Key }
		switch p := w.Problem(); {
		case !ofMachine(w), slices.ContainsFunc(c.env.Excluded()[w.Group], sameKey): // the node is unfit for that
		case failsStart(c.env.Conf, w):
			all = append(all, wouldFail(c.env.Node, w.Group, p))
		default:
			all = append(all, p)
		}
	}
	return all
}

// ofMachine reports whether a problem can begin and end without a reload. Programs are started anew
// each time, so that holds for every problem of a program.
func ofMachine(p config.Problem) bool {
	switch p.Code {
	case problem.PathUnusable, problem.PathExposed, problem.ProgramCannotRun, problem.UserMissing:
		return true
	}
	return p.Code == problem.FileDoubtful && (strings.HasSuffix(p.Key, ".path") || strings.HasSuffix(p.Key, ".control"))
}
