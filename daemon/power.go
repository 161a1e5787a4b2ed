package daemon

import (
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/fencer"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// powerControl does the work on power that no group's machine does: it switches machines on again,
// runs power cycles, and closes fences that were left open.
type powerControl struct {
	log      *slog.Logger
	nodes    []snapshot.Node
	fencer   *fencer.Fencer
	session  *claim.Session // nil without a ledger
	cycler   *claim.Cycler
	groups   *groupTable
	proposer *proposer
	stepper  *stepper
	reload   *reload
}

// step performs the actions of the machine that decides on power.
func (pc *powerControl) step(now time.Duration) {
	if pc.session == nil {
		return
	}
	s := pc.situation(now)
	for pc.session.Registered() && pc.perform(pc.cycler.Next(s)) {
	}
	pc.fencer.Tests().Answer(func(node string) (claim.PowerOnResult, bool) { return pc.cycler.Restored(s, node) })
}

// perform starts an action, and reports whether there was one.
func (pc *powerControl) perform(action claim.Action) bool {
	done := func(now time.Duration, e claim.Event) {
		if pc.cycler.Done(now, e) {
			pc.step(now)
		}
	}
	switch a := action.(type) {
	case claim.Propose:
		pc.proposer.propose(a.Command, func(now time.Duration, p claim.Proposed) {
			if p.Err == nil {
				pc.log.Info(describeRecorded(p.Command))
				pc.log.Debug("cluster state updated", "command", p.Command.String())
			} else {
				pc.log.Debug("could not update the cluster state", "command", p.Command.String(), "error", p.Err)
			}
			done(now, p)
		})
	case claim.ReadPower:
		pc.fencer.ReadPower(a, done)
	case claim.CutPower:
		pc.fencer.CutPower(a, func(now time.Duration) bool { return pc.cycler.MayCut(pc.situation(now)) }, done)
	case claim.RestorePower:
		permitted := func(now time.Duration) bool { return pc.cycler.MayRestore(pc.situation(now), a.Target.Node) }
		pc.fencer.RestorePower(a, permitted, done)
	}
	return action != nil
}

// situation gathers the cycler's input.
func (pc *powerControl) situation(now time.Duration) claim.Situation {
	cl := pc.stepper.cluster(now)
	s := claim.Situation{
		Now: now, Record: cl.Record, Pulses: cl.Pulses, Outage: cl.Outage, Voters: cl.Health.Voters,
		Ending: pc.reload.ending() || len(pc.fencer.Orders()) > 0, Ordered: pc.fencer.Ordered(),
		Seats: pc.proposer.ledger.Shared().Seats,
	}
	for _, f := range cl.Record.Fences {
		switch g := pc.groups.byName[f.Group]; {
		case g == nil || f.State != arbiter.FenceOpen || f.By != cl.Boot:
		case g.machine.HasProof(f.Target):
			s.Verified = append(s.Verified, f.Target)
		case g.machine.View().Fencing:
			s.Fencing = append(s.Fencing, f.Target.Node)
		}
	}
	for _, g := range pc.groups.all { // the ledger doesn't show who holds these
		if !g.protected() && g.machine.View().Role != claim.Holder {
			if peer := g.activePeer(pc.nodes); peer.Name != "" {
				s.Spare = append(s.Spare, peer.Name)
			}
		}
	}
	return s
}

// closeForgotten closes this boot's open fences that no order, power cycle or group is working on.
func (pc *powerControl) closeForgotten(now time.Duration) {
	if pc.session == nil {
		return
	}
	isFencing := func(open arbiter.Fence) bool {
		if open.Group == "" {
			return slices.Contains(pc.fencer.Orders(), open.Target) || pc.cycler.IsFencing(open)
		}
		g := pc.groups.byName[open.Group]
		return g != nil && g.machine.IsFencing(open)
	}
	for _, report := range pc.session.Forgotten(now, isFencing) {
		pc.proposer.propose(report, func(time.Duration, claim.Proposed) {})
	}
}

// describeRecorded is the log message for a command of the cycler that the ledger has accepted.
func describeRecorded(command arbiter.Command) string {
	switch c := command.(type) {
	case arbiter.Witness:
		return "recorded in the cluster state that " + c.Target.Node + " is confirmed powered off"
	case arbiter.Cycle:
		return "recorded in the cluster state that " + c.Target.Node + " will be powered off and on again"
	case arbiter.Cycled:
		return "recorded in the cluster state what became of the power of " + c.Target + ": " + string(c.End)
	}
	return "cluster state updated"
}
