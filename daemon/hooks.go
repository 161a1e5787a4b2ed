package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/health"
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
	ctx, stop := context.WithCancelCause(d.mailbox.Context())
	if _, promotes := a.(claim.Promote); promotes {
		g.stopHook = stop
	}
	why := d.departure(now, g)
	keeper := d.keeperToMove(now, g)
	d.mailbox.Go(func(context.Context) {
		defer stop(nil)
		ctx := ctx
		if stage != "post" {
			ctx = proc.For(ctx, g.o.Name)
		}
		kept, err := g.moveData(ctx, keeper, a, why)
		inDatabase := err != nil
		if err == nil || stage == "demote" && !kept {
			err = errors.Join(err, d.o.runHook(ctx, h, stage, facts, d.log))
		}
		if demote, is := a.(claim.Demote); is && demote.Planned && !inDatabase {
			g.refuseClients(d.log)
		}
		var stuck *proc.Hanging
		if err != nil && !kept && stage != "post" {
			stuck = d.o.Stuck(g.o.Name)
		}
		d.mailbox.Post(func(now time.Duration) {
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

// departure is why a node gives a database up.
type departure int

const (
	failing   departure = iota // it must not have the group: nothing is waited for
	switching                  // to the node that was asked for; that may be refused
	resting                    // it is on standby; it serves on until its partner is ready
	ending                     // planned, and it can't be refused
)

// departure is why this node would give a group up now. A fault comes first.
func (d *Daemon) departure(now time.Duration, g *group) departure {
	in := g.machine.View().Group
	standby := g.unfitCode == problem.NodeOnStandby && cmp.Or(health.Sum(g.checks).Fault, g.dataFault(), g.linkFault(now)) == ""
	g.rests = standby && (g.rests || in.Data.Partner != "")
	switch {
	case g.keeper == nil || g.unfit != "" && !standby:
		return failing
	case d.stopping || standby && !g.rests:
		return ending
	case standby:
		return resting
	case in.Next != "":
		return switching
	}
	return failing
}

// moveData opens the database before a promote hook runs, and closes it before a demote hook does.
// A planned move may end with everything as it was, and kept.
func (g *group) moveData(ctx context.Context, keeper *database.Keeper, a claim.Action, why departure) (kept bool, err error) {
	if keeper == nil {
		return false, nil
	}
	switch a := a.(type) {
	case claim.Promote:
		err = keeper.Promote(ctx, a.Permit.Epoch())
	case claim.Demote:
		switch limit := g.o.Database.CloseWithin; {
		case a.Planned && why == ending:
			return false, keeper.Leave(ctx, limit)
		case a.Planned && why == resting:
			err = keeper.Rest(ctx, limit)
		default:
			err = keeper.Demote(ctx, limit, a.Planned && why != failing)
		}
	}
	if kept = errors.Is(err, database.ErrKept); kept && why == resting { // the next attempt follows at once
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	}
	return kept, err
}

// refuseClients only shortens the outage, so the move goes on when it fails.
func (g *group) refuseClients(log *slog.Logger) {
	if db := g.o.Database; db != nil && db.Refuse != nil {
		if err := db.Refuse(); err != nil {
			log.Warn("clients' connections were not reset, and may wait for a time-out", "group", g.o.Name, "error", err)
		}
	}
}

// handOverTime is how long a planned move may take on the node that gives the group up.
func (g Group) handOverTime() time.Duration {
	switch {
	case g.Database != nil:
		return g.demoteTime() + database.LookAheadTime(g.Database.CloseWithin)
	case g.NamesDatabase:
		return g.demoteTime() + database.LookAheadTime(g.CloseWithin) + g.CloseWithin + killing
	}
	return g.demoteTime()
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
	d.mailbox.Go(func(ctx context.Context) {
		select {
		case <-stuck.Ended:
		case <-ctx.Done():
			return
		}
		d.mailbox.Post(func(now time.Duration) {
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
