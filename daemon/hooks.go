package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/hook"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/proc"
)

// hookFor is the hook of an action, its stage, and what it is told. A demote hook has time left in a
// planned move only: then the addresses are still up, and the node goes on renewing. With protection
// lease its time-out was held to the lease when the file was read, in case that fails.
func (g *group) hookFor(now time.Duration, a claim.Action, o *Options) (hook.Hook, string, hook.Facts) {
	v := g.machine.View()
	facts := func(epoch uint64, left time.Duration) hook.Facts {
		return hook.Facts{
			Group: g.o.Name, Node: o.Node, Epoch: epoch, Previous: v.Group.Previous, Evidence: string(v.Group.Evidence),
			Addresses: g.o.Addresses, DeadlineMS: max(left, 0).Milliseconds(),
		}
	}
	switch a := a.(type) {
	case claim.Promote:
		return g.o.Promote, "promote", facts(a.Permit.Epoch(), a.Permit.Until()-now)
	case claim.Announce:
		return g.o.Post, "post", facts(a.Permit.Epoch(), a.Permit.Until()-now)
	case claim.Demote:
		if a.Planned {
			return g.o.Demote, "demote", facts(a.Epoch, v.Deadline-o.Margin-now)
		}
		return g.o.Demote, "demote", facts(a.Epoch, 0)
	}
	panic("daemon: no hook is for " + describe(now, a))
}

// runHook runs a hook, if there is one, and logs how long it took.
func (o *Options) runHook(ctx context.Context, h hook.Hook, stage string, f hook.Facts, log *slog.Logger) error {
	if h.Path == "" {
		return nil
	}
	began := time.Now()
	err := o.Hook(ctx, h, stage, f)
	took := time.Since(began)
	o.Observer.Hook(f.Group, stage, outcomeOfHook(err), took)
	log = log.With("group", f.Group, "epoch", f.Epoch, "stage", stage, "took", took.Round(time.Millisecond))
	if err != nil {
		log.Error("hook failed", "error", err)
		return err
	}
	log.Info("hook done")
	return nil
}

// runHook runs the hook of an action beside the loop. A promote hook never outlives the permit: the
// machine cancels it. For a post hook nothing waits but the end of the daemon.
func (d *Daemon) runHook(now time.Duration, g *group, a claim.Action) {
	h, stage, facts := g.hookFor(now, a, &d.o)
	ctx, stop := context.WithCancelCause(d.life)
	if _, promotes := a.(claim.Promote); promotes {
		g.stopHook = stop
	}
	moves := g.machine.View().Group.Next != "" && !d.stopping && g.unfit == ""
	keeper := d.keeperToMove(now, g)
	d.task(func(context.Context) {
		defer stop(nil)
		ctx := ctx
		if stage != "post" {
			ctx = proc.For(ctx, g.o.Name)
		}
		kept, err := g.moveData(ctx, keeper, a, moves)
		inDatabase := err != nil
		if err == nil || stage == "demote" && !kept {
			err = errors.Join(err, d.o.runHook(ctx, h, stage, facts, d.log))
		}
		var stuck *proc.Hanging
		if err != nil && !kept && stage != "post" {
			stuck = d.o.Stuck(g.o.Name)
		}
		d.post(func(now time.Duration) {
			if stuck != nil {
				d.awaitStuck(now, g, stuck)
				defer d.assess(now, g) // once the machine knows that the hook has failed
			}
			switch a.(type) {
			case claim.Promote:
				d.step(now, g, claim.Promoted{Err: err, Database: inDatabase})
			case claim.Demote:
				d.step(now, g, claim.Demoted{Err: err, Kept: kept, Database: inDatabase})
			case claim.Announce:
				g.posts--
				if err != nil {
					d.log.Warn("post hook failed", "group", g.o.Name, "error", err)
				}
			}
		})
	})
}

// inheritHooks has a group wait for killed hooks of an earlier daemon. Without a ledger nothing else
// says that a hook was cut off, so the service is demoted even if its processes are gone by now.
func (d *Daemon) inheritHooks(now time.Duration, g *group) {
	if !g.o.Member {
		return
	}
	if stuck := d.o.Stuck(g.o.Name); stuck != nil {
		d.awaitStuck(now, g, stuck)
	} else if !g.protected() && proc.Interrupted(g.o.Name) {
		d.step(now, g, claim.Stuck{})
	}
}

// awaitStuck keeps a group unclean until the killed processes of its hook are gone. The next
// assessment finds this node unfit for it.
func (d *Daemon) awaitStuck(now time.Duration, g *group, stuck *proc.Hanging) {
	g.stuck = stuck.Processes
	d.log.Error("a killed hook hangs in the kernel", "group", g.o.Name, "process", g.stuck, "next", g.afterStuck(d.o.Node))
	d.step(now, g, claim.Stuck{Process: g.stuck})
	d.task(func(ctx context.Context) {
		select {
		case <-stuck.Ended:
		case <-ctx.Done():
			return
		}
		d.post(func(now time.Duration) {
			defer d.assess(now, g)
			if another := d.o.Stuck(g.o.Name); another != nil {
				d.awaitStuck(now, g, another)
				return
			}
			d.log.Info("the killed hook has ended", "group", g.o.Name, "process", g.stuck)
			g.stuck = ""
			d.step(now, g, claim.Stuck{})
		})
	})
}

// afterStuck says what follows while a killed hook exists, and what an operator can do.
func (g *group) afterStuck(self string) string {
	meanwhile := "another member may start the service before that, as protection " + string(g.o.Protection) + " has no fence"
	if g.o.Protection == arbiter.ProtectFence {
		meanwhile = "a member that takes the group before that fences " + self
	}
	return fmt.Sprintf("the service is demoted when it has ended; %s; repair the disk or mount that it waits for, or reboot %s", meanwhile, self)
}

// stuckHooks warns of killed hooks that still exist.
func (v *view) stuckHooks() (out []api.Problem) {
	for _, g := range v.groups {
		if g.stuck != "" {
			out = append(out, api.Problem{
				Code: problem.HookStuck, Group: g.o.Name, Node: v.o.Node,
				What: fmt.Sprintf("group %s: killed %s of a hook hangs in the kernel of %s", g.o.Name, g.stuck, v.o.Node), Remedy: g.afterStuck(v.o.Node),
			})
		}
	}
	return out
}
