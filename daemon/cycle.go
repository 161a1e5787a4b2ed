package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// cycleTime is how much longer a stop may take to switch on a machine that this daemon has cut.
const cycleTime = 30 * time.Second

func newCycler(o Options) *claim.Cycler {
	c := &claim.Cycler{Self: o.Boot, TTL: o.TTL, Margin: o.Margin}
	for _, n := range o.Nodes {
		plan := o.Fencing[n.Name]
		if plan == nil || n.Name == o.Node || o.Arbiter {
			continue
		}
		c.Reads = append(c.Reads, n.Name)
		if plan.CanRevive() == nil {
			c.Cuts = append(c.Cuts, n.Name)
		}
	}
	return c
}

// situation is what the cycler decides by.
func (d *Daemon) situation(now time.Duration) claim.Situation {
	s := claim.Situation{Now: now, Record: d.record, Pulses: d.pulses, Outage: d.shared.Outage, Ending: d.stopping || d.leaving != nil || len(d.orders) > 0}
	s.Voters = d.health.Voters
	for _, g := range d.groups { // the ledger doesn't show who holds these
		if !g.protected() && g.machine.View().Role != claim.Holder {
			if r := g.activeRouter(d.o.Nodes); r != nil {
				s.Spare = append(s.Spare, r.active)
			}
		}
	}
	return s
}

// tendCycles does what the cycler decides, beside the loop.
func (d *Daemon) tendCycles(now time.Duration) {
	if d.session == nil || !d.session.Registered() {
		return
	}
	done := func(now time.Duration, e claim.Event) {
		if d.cycler.Done(now, e) {
			d.tendCycles(now)
		}
	}
	run := func(target arbiter.Boot, do func(context.Context, *fence.Plan, fence.Shot) claim.Event) {
		shot := d.o.compared(fence.Shot{Target: target.Node, Boot: target.String(), Node: d.o.Node}, d.record)
		d.mailbox.Go(func(ctx context.Context) {
			e := do(ctx, d.o.Fencing[target.Node], shot)
			d.mailbox.Post(func(now time.Duration) { done(now, e) })
		})
	}
	log := d.o.Log.With("component", "fence")
	switch a := d.cycler.Next(d.situation(now)).(type) {
	case claim.Propose:
		d.propose(a.Command, func(now time.Duration, p claim.Proposed) {
			if p.Err == nil {
				d.log.Info("agreed", "command", p.Command.String())
			} else {
				d.log.Debug("not agreed", "command", p.Command.String(), "error", p.Err)
			}
			done(now, p)
		})
	case claim.ReadPower:
		run(a.Target, func(ctx context.Context, plan *fence.Plan, shot fence.Shot) claim.Event {
			return outcomeOfFence(a.Target, fence.ReadOff(ctx, plan, shot))
		})
	case claim.CutPower:
		d.log.Warn("power-cycling the last writer of a database once, to prove that its former boot is over", "target", a.Cycle.Target.Node)
		run(a.Cycle.Target, func(ctx context.Context, plan *fence.Plan, shot fence.Shot) claim.Event {
			began := time.Now()
			r := fence.Cut(ctx, plan, shot, func() error { return d.mayCut(ctx, a.Cycle) }, log)
			d.fenced(shot.Target, r, time.Since(began))
			return outcomeOfFence(a.Cycle.Target, r)
		})
	case claim.RestorePower:
		run(a.Target, func(ctx context.Context, plan *fence.Plan, shot fence.Shot) claim.Event {
			r := fence.SwitchOn(ctx, plan, shot, func() error { return d.mayRestore(ctx, shot.Target) }, log)
			return claim.Revived{Suspect: a.Target, On: r.On, Commanded: r.Commanded, Method: r.Method, Detail: r.Detail}
		})
	}
}

// leftOff names the silent nodes that a power cycle should have switched on again by now.
func (v *view) leftOff() (out []api.Problem) {
	for _, n := range v.o.Nodes {
		_, open := v.record.OpenFence(n.Name)
		if cycle := v.record.Nodes[n.Name].Cycle; cycle.Owed && !open && v.now >= v.silentAt(n.Name)+cycleTime {
			out = append(out, api.Problem{
				Code: problem.NodeLeftOff, Node: n.Name,
				What: fmt.Sprintf("%s was to be switched off and on again by %s, and is not back", n.Name, cycle.By), Remedy: "if it is off, switch it on",
			})
		}
	}
	return out
}

func outcomeOfFence(target arbiter.Boot, r fence.Result) claim.Fenced {
	return claim.Fenced{Suspect: target, Off: r.Outcome == fence.Off, Commanded: r.Commanded, Outcome: r.Outcome.String(), Method: r.Method, Detail: r.Detail, Causes: r.Causes}
}

// mayCut reads the ledger afresh, and then asks the loop, right before a command to cut the power.
func (d *Daemon) mayCut(ctx context.Context, cycle arbiter.Cycle) error {
	r, err := d.client.readNow(ctx)
	if err != nil {
		return err
	}
	if !cycle.Stands(r) {
		return fmt.Errorf("the power cycle of %s is not needed or not allowed any more", cycle.Target.Node)
	}
	may, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) bool { return d.cycler.MayCut(d.situation(now)) })
	if err == nil && !may {
		err = errors.New("the beats of this node are not agreed")
	}
	return err
}

// mayRestore asks the loop right before a command to switch on. The machine may be needed for a
// quorum, so the ledger is not read.
func (d *Daemon) mayRestore(ctx context.Context, node string) error {
	may, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) bool { return d.cycler.MayRestore(d.situation(now), node) })
	if err == nil && !may {
		err = fmt.Errorf("%s is being fenced, or was switched on by another node", node)
	}
	return err
}
