package daemon

import (
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/drainproof"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/vrrp"
)

// drainProof is what the loop remembers of the proof that a drain asks of this node.
type drainProof struct {
	prover drainproof.Prover
	report drainproof.Report // the beats carry it
	since  time.Duration     // when this node first saw the request
	// devicesCheckedFor is the last request after which the fence devices were checked.
	devicesCheckedFor drainproof.Request
}

// update renews this node's answer to the drain that is under way, if there is one.
func (p *drainProof) update(cl *snapshot.Cluster, s *stepper) {
	req := drainproof.RequestFor(cl.Record, cl.Self)
	if req == p.report.Request && req.Node == "" {
		return
	}
	if req != p.report.Request {
		p.since = cl.Now
	}
	var facts drainproof.Facts
	if req.Node == cl.Self {
		facts.Unchecked = p.checkOwnParts(req, cl, s)
	}
	for _, g := range s.groups.all {
		if _, isShared := g.o.Priority[req.Node]; g.o.Member && isShared {
			facts.Groups = append(facts.Groups, collectProofFacts(cl, g))
		}
	}
	if report := p.prover.Step(cl.Now, cl.Self, req, facts); report != p.report {
		p.report, s.groups.changed = report, true
	}
}

// checkOwnParts names a part of this node that has had no check since its update, or is "". The
// fence devices are not due for up to a minute, so it requests their check.
func (p *drainProof) checkOwnParts(req drainproof.Request, cl *snapshot.Cluster, s *stepper) string {
	if req != p.report.Request && !s.o.Arbiter {
		s.fencer.RequestChecks(func() { p.devicesCheckedFor = req })
	}
	switch isConfirmed := s.groups.confirmOwnDevices(cl); { // the update may have broken them
	case !isConfirmed, !s.o.Arbiter && p.devicesCheckedFor != req:
		return "the fence devices"
	case s.o.RecheckedAfter != nil && !s.o.RecheckedAfter(p.since):
		return "the configuration and its programs"
	}
	return ""
}

func collectProofFacts(cl *snapshot.Cluster, g *group) drainproof.Group {
	view, items := g.machine.View(), &g.services.state
	isActive := func(r *router) bool { return r.fsm.State() == vrrp.Active }
	f := drainproof.Group{
		Name: g.o.Name, Serves: g.serves(cl.Now),
		Holds: view.Up || view.Role == claim.Claiming || slices.ContainsFunc(g.routers, isActive),
		Services: drainproof.Services{
			Items: items.Items, Ineligible: items.Ineligible, InspectedAfter: items.InspectedAfter,
		},
	}
	for _, c := range g.o.Checks {
		_, holderOnly := c.(holderCheck)
		check := drainproof.Check{Options: c.Options(), HolderOnly: holderOnly, Runs: c.Runs()}
		for _, failed := range g.fit.failed {
			if failed.Name == arbiter.Brief(check.Name) && !failed.FindsOtherRole() {
				check.Problem = failed.Why
			}
		}
		f.Checks = append(f.Checks, check)
	}
	if data := cl.Record.Groups[g.nameIn(cl.Record)].Data; g.keeper != nil && !data.IsDetached() {
		r := g.keeper.Report()
		f.Server = &drainproof.Server{
			Up: r.Up, Writable: r.Writable, Started: r.Started, Async: cl.Passive(g.snapshot(cl), cl.Self),
			CheckBegan: r.CheckBegan, RehearsalBegan: r.RehearsalBegan, Heartbeat: r.Heartbeat,
		}
	}
	return f
}
