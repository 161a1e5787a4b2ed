// Package startup has what all parts of the wiring share: the node and its configuration, the
// cleanup, and the rule for parts that fail to build after a rollback. It builds no part itself.
package startup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/problem"
)

// Env is the node that parts are built for. A command that starts nothing uses [Offline].
type Env struct {
	Conf  config.Config
	Node  string
	Paths app.Paths
	Log   *slog.Logger

	Interface Interface // nil for the host's network

	source   *reload.Source // nil outside the daemon
	cleanup  *app.Cleanup   // nil outside the daemon
	detached *proc.Detached
	degraded []api.Problem
	stopped  bool
}

// Interface replaces the host's addresses and VRRP sockets. Only solevip-simnet has one.
type Interface interface {
	daemon.Kernel
	daemon.Link
}

// ForDaemon returns an environment in which parts may start. They register their stop with cleanup.
func ForDaemon(conf config.Config, node string, paths app.Paths, log *slog.Logger, source *reload.Source, cleanup *app.Cleanup) *Env {
	return &Env{Conf: conf, Node: node, Paths: paths, Log: log, source: source, cleanup: cleanup}
}

// Offline returns an environment that only translates the configuration. It logs nothing.
func Offline(conf config.Config, node string, paths app.Paths) *Env {
	return &Env{Conf: conf, Node: node, Paths: paths, Log: slog.New(slog.DiscardHandler)}
}

// Quiet returns an offline environment for the same node, which still knows of a rollback.
func (e *Env) Quiet() *Env {
	quiet := Offline(e.Conf, e.Node, e.Paths)
	quiet.source = e.source
	return quiet
}

// OnStop registers how to stop a part. Parts stop in reverse order.
func (e *Env) OnStop(name string, stop func() error) { e.cleanup.OnStop(name, stop) }

// Go runs a function in the background. The cleanup cancels its context and waits for it.
func (e *Env) Go(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { run(ctx) })
	e.OnStop(name, func() error {
		cancel()
		wg.Wait()
		return nil
	})
}

// MarkStopped records that the daemon has handed everything over, and that no process replaces it.
func (e *Env) MarkStopped() { e.stopped = true }

// Stopped reports whether the cleanup runs for such a stop, and not for a reload or a failed start.
func (e *Env) Stopped() bool { return e.stopped }

// HasPredecessor reports whether an earlier process may have left groups up for this one.
func (e *Env) HasPredecessor() bool { return e.source != nil && e.source.HasPredecessor() }

// Source returns the configuration text in force. It is nil outside the daemon.
func (e *Env) Source() *reload.Source { return e.source }

// Excluded lists the groups that this node can't hold.
func (e *Env) Excluded() reload.Excluded {
	if e.source == nil {
		return nil
	}
	return e.source.Excluded()
}

func (e *Env) rolledBack() bool { return e.source != nil && e.source.RolledBack() }

// RollbackTexts returns the saved contents of the configuration's files after a rollback, else nil.
func (e *Env) RollbackTexts() *config.Texts {
	if !e.rolledBack() {
		return nil
	}
	return e.source.PreviousTexts()
}

// Skip reports whether the daemon starts without a part that failed to build. It does so only after
// a rollback: addresses are up then, and a failed start would drop them.
func (e *Env) Skip(part string, err error) bool {
	if err == nil || !e.rolledBack() {
		return false
	}
	e.Degrade(problem.PartMissing, "the daemon is running without "+part, err)
	return true
}

// Degrade logs a failure that the daemon survives, and keeps it for the status.
func (e *Env) Degrade(code api.Code, effect string, err error) {
	p := api.Problem{
		Code: code, Node: e.Node, What: fmt.Sprintf("%s: %v", effect, err),
		Remedy: "fix the cause, then", Command: problem.Solevip("reload"), RunOn: e.Node,
	}
	e.Log.Error(p.String())
	e.degraded = append(e.degraded, p)
}

// Degraded lists the failures that [Env.Degrade] has kept.
func (e *Env) Degraded() []api.Problem { return e.degraded }

// AddProblems adds a source of problems to the daemon's status. A problem that names no node gets
// this node's name.
func AddProblems(o *daemon.Options, find func() []api.Problem) {
	node, others := o.Node, o.Inspect
	o.Inspect = func() (all []api.Problem) {
		for _, p := range find() {
			p.Node = cmp.Or(p.Node, node)
			all = append(all, p)
		}
		if others != nil {
			all = append(all, others()...)
		}
		return all
	}
}
