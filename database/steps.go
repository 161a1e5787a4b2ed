package database

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/internal/control"
	"github.com/solevip/solevip/database/internal/gauge"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/internal/host/proc"
)

// runStep performs a step in the role lane, and reports its end to the machine.
func (k *Keeper) runStep(ctx context.Context, a control.RunStep) {
	ctx, stop := gauge.Limit(ctx, a.Step.Limit())
	defer stop()
	log := k.o.Log.With("reason", a.Why)
	goal, err := k.perform(ctx, a.Step, log)
	err = k.keepQuote(err)
	if k.send(control.StepEnded{Step: a.Step, Outcome: outcome(err), Stopped: k.stopped().Ordered}) != (control.LogFailure{}) {
		return
	}
	if errantIn(err) != nil {
		log = log.With("next", "on this node, list the transactions that the primary doesn't have: solevip db extra "+k.o.Group)
	}
	log.Warn("could not "+goal, "step", string(a.Step), "error", err)
}

// perform also returns the step's goal, for the log. The reason for the step may have passed, so every
// command to the ledger quotes the epoch.
func (k *Keeper) perform(ctx context.Context, step control.Step, log *slog.Logger) (goal string, err error) {
	m := k.view()
	g := m.GroupState()
	switch step {
	case control.Start:
		log.Info("starting the database server")
		if g.Data.Primary == g.Self { // crash recovery may take long, and a failover cancels it
			var end context.CancelFunc
			ctx, end = gauge.Patient(ctx)
			defer end()
		}
		return "start the database server", k.withPrograms(ctx, k.start)
	case control.MakeReadOnly:
		log.Warn("demoting the database server")
		return "demote the database server", k.forceReadOnly(ctx)
	case control.PromoteAgain:
		log.Info("promoting the database server again")
		return "promote the database server again", k.makeWritable(ctx, g.Epoch)
	case control.DropStandby, control.ReplaceStandby:
		switch goal = "switch to asynchronous commits"; {
		case step == control.ReplaceStandby:
			goal = "replace the synchronous standby"
			log.Info("replacing the synchronous standby",
				"step", string(step), "from", g.Data.Standby, "to", m.Nominee())
		case m.WaitsForStandby(k.o.Clock()) > 0:
			log.Info("commits keep waiting for the next synchronous standby")
		case m.StandbyLeaves():
			log.Info("commits become asynchronous until a standby is ready again")
		default:
			log.Warn("the standby can no longer be relied on to have every commit; commits become asynchronous, and automatic failover is off until the cause is gone")
		}
		if m.DropNeedsDiskTest() {
			err = k.testDisks(ctx)
		}
		if err == nil {
			err = k.dropStandby(ctx, g, false)
		}
		return goal, err
	case control.AddStandby:
		standby, _ := m.Candidate()
		log.Info("enabling synchronous replication", "partner", standby.Node)
		return "enable synchronous replication", k.addStandby(ctx, m, standby, m.ProofLimit(k.o.Clock()))
	case control.EnableSync:
		log.Warn("re-enabling synchronous replication")
		if err = k.verifyPrimaryData(ctx); err == nil {
			err = k.o.Server.Promote(ctx, true)
		}
		return "enable synchronous replication", err
	case control.DisableSync:
		log.Info("disabling synchronous replication")
		return "switch to asynchronous commits", k.o.Server.DisableSync(ctx)
	case control.Distrust:
		log.Warn("replication may have skipped writes; the affected replicas need a rebuild")
		if g.Data.Primary == g.Self {
			return "update the cluster state", k.dropStandby(ctx, g, true)
		}
		return "update the cluster state", k.o.Agree(ctx, m.DistrustCommand())
	case control.RegisterCopy:
		return "update the cluster state", k.registerCopy(ctx)
	case control.Follow:
		log.Info("starting or resuming replication from the primary", "writer", m.Primary().Node)
		return "start replication from the primary", k.withPrograms(ctx, func(ctx context.Context) error { return k.follow(ctx, m) })
	case control.Unblock:
		log.Warn("resuming replay, so that this standby can take over")
		if _, err = k.o.Server.CatchUp(ctx); ctx.Err() != nil { // replay goes on without this step
			err = nil
		}
		return "resume replay", err
	case control.Rebuild:
		log.Warn("rebuilding this replica from the primary", "writer", g.Data.Primary)
		return "rebuild this replica", k.rebuildAutomatically(ctx, m)
	case control.Restart:
		log.Warn("restarting the database server")
		ctx, end := gauge.Patient(ctx) // a large server takes long to stop, and to start
		defer end()
		return "restart the database server", k.restart(ctx)
	case control.RestartForSlots:
		log.Info("restarting this replica once")
		ctx, end := gauge.Patient(ctx)
		defer end()
		return "restart the database server", k.restartForSlots(ctx)
	case control.Fix:
		return "fix a problem on the database server", k.fix(ctx, m.State(), log)
	}
	panic("unknown step " + step)
}

// start starts the server in the role that the ledger gives it.
func (k *Keeper) start(ctx context.Context) error {
	if stop := k.stopped(); stop.Ordered {
		return errors.New(stop.String())
	}
	g := k.view().GroupState()
	defer k.enter(control.Startup)()
	if g.Data.Primary == g.Self {
		return k.o.Server.Start(ctx, Primary)
	}
	if fork := g.Data.Fork(g.Self); fork != "" {
		if err := k.o.Server.Trim(ctx, fork); err != nil {
			return err
		}
	}
	failpoint.Reach("keeper.start.log-trimmed")
	return k.o.Server.Start(ctx, Replica)
}

// dropStandby changes the ledger first: from then on no other node may take the group, and before
// that no commit may end without the standby. With gap, no other copy stays trusted.
func (k *Keeper) dropStandby(ctx context.Context, g dbstate.GroupState, gap bool) error {
	if err := k.verifyPrimaryData(ctx); err != nil {
		return err
	}
	drop := arbiter.DropStandby{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Gap: gap, Seen: g.Data.Serial}
	if err := k.o.Agree(ctx, drop); err != nil {
		return err
	}
	failpoint.Reach("keeper.drop-standby.recorded")
	if now := k.o.Clock(); k.o.Never || k.view().WaitsForStandby(now) > 0 {
		return nil
	}
	return k.o.Server.DisableSync(ctx)
}

// verifyPrimaryData fails if somebody has started the server writable with older data.
func (k *Keeper) verifyPrimaryData(ctx context.Context) error {
	if !k.view().DropNeedsVerifiedData() {
		return nil
	}
	k.verifyRow(ctx)
	if why := k.view().Rejection(); why != "" {
		return errors.New(why)
	}
	return nil
}

// addStandby changes the server first. Once the ledger names the standby, that may take the group. So
// by then it must have every commit, and each later one must wait for it.
func (k *Keeper) addStandby(ctx context.Context, m *control.Machine, standby dbstate.Member, within time.Duration) error {
	g, proved := m.GroupState(), control.StandbyProved{Proof: m.BeginProof(k.o.Clock())}
	awaited := m.Nominee() != "" || m.WaitsForStandby(k.o.Clock()) > 0 && !m.In(control.Swap)
	limit, cancel := k.limitProof(ctx, within, awaited)
	defer cancel()
	err := k.o.Server.EnableSync(limit, standby.Peer)
	if err == nil {
		failpoint.Reach("keeper.add-standby.proved")
		k.send(proved)
		err = k.o.Agree(ctx, arbiter.AddStandby{Group: k.o.Group, Boot: k.o.Boot, Epoch: g.Epoch, Standby: standby.Node, RunID: standby.RunID, Seen: g.Data.Serial})
	}
	if err == nil || !m.DropsAfterFailedAdd(outcome(err).Cause) {
		return err
	}
	return errors.Join(err, k.dropStandby(ctx, g, false)) // whatever the ledger says by now
}

// limitProof lets the proof of an awaited standby outlast its limit for as long as commits don't suffer.
func (k *Keeper) limitProof(ctx context.Context, within time.Duration, awaited bool) (context.Context, func()) {
	if !awaited {
		return context.WithTimeout(ctx, within)
	}
	began := k.o.Clock()
	return cancelWhen(ctx, control.CheckEvery/20, func() error {
		if now := k.o.Clock(); now-began >= control.LongestProof || now-began >= within && !k.view().CommitsEnd(now) {
			return context.DeadlineExceeded
		}
		return nil
	})
}

// follow also finds out whether a rebuild without an operator may remove errant transactions.
func (k *Keeper) follow(ctx context.Context, m *control.Machine) error {
	ctx, stop := cancelOn(ctx, k.recorded, control.CheckEvery/10, func() error {
		// A former primary may never respond. A rewind that has begun is left to finish.
		if is := k.view(); is.Primary() != m.Primary() && (k.copies.running.Read().Phase == "" || is.RewindLostItsSource()) {
			return context.Canceled
		}
		return nil
	})
	defer stop()
	err := k.o.Server.Follow(runner.AfterRewind(ctx, k.copyKeys), m.Primary(), m.Volunteers())
	if errant := errantIn(err); errant != nil && k.o.Copy != nil {
		errant.Unacknowledged = k.forkBefore(errant, m) != ""
	}
	return err
}

func (k *Keeper) fix(ctx context.Context, s dbstate.State, log *slog.Logger) error {
	if slices.ContainsFunc(s.Problems, func(p dbstate.Problem) bool { return p.Fixable && (p.Breaks || p.Warns || p.Remedy != "") }) {
		log.Warn("fixing a problem on the database server")
	} else { // routine, as after a switchover
		log.Info("solevip is handling a temporary condition on the database server; no action is needed")
	}
	return k.o.Server.Fix(ctx)
}

// withPrograms does a step whose programs start the server or write to its data, unless a killed
// program of such a step still exists. Its late write would spoil what this step makes.
func (k *Keeper) withPrograms(ctx context.Context, do func(context.Context) error) error {
	subject := "database of " + k.o.Group
	if stuck := proc.Stuck(subject); stuck != nil {
		return fmt.Errorf("killed %s of an earlier step hangs in the kernel; repair the disk or mount that it waits for, or reboot %s", stuck.Processes, k.o.Boot.Node)
	}
	defer k.copies.running.Clear()
	return do(proc.For(gauge.With(ctx, &k.copies.running), subject))
}
