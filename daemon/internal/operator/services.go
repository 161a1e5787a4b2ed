package operator

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// refuseBlindStop is an [api.Error] if a node holds one of the groups, and can't probe its services.
// They may be well, but their stop would count as failed.
func refuseBlindStop(snap *snapshot.Snapshot, node string, groups ...*snapshot.Group) error {
	for _, g := range groups {
		why := status.StopUnprovable(snap, g)
		if why.IsZero() || why.Node != node {
			continue
		}
		cost := "no other member would start the services"
		if g.Config.Protection == arbiter.ProtectFence {
			cost = node + " would be fenced"
		}
		return &api.Error{
			What: fmt.Sprintf("%s can't move: %s, so a stop can't be confirmed, and %s", g.Name, why.What, cost),
			Hint: "nothing has changed; repair that first, or accept it with " + problem.Solevip("switchover", g.Name, "--force"),
		}
	}
	return nil
}

// refuseStopped is an [api.Error] if a maintenance keeps even the target of a switchover from
// starting a group.
func refuseStopped(r arbiter.Record, group string) error {
	if why := claim.WhyKeptStopped(r, group, true); !why.IsZero() {
		return &api.Error{What: fmt.Sprintf("%s can't move: %s", group, why.What), Hint: why.Advice()}
	}
	return nil
}

// extraTime is how much longer a move may take than the file says, by the members' reports.
func extraTime(r arbiter.Record, group string) time.Duration {
	var start, stop time.Duration
	for _, n := range r.Nodes {
		notes := n.ServiceNotes(group)
		start, stop = max(start, notes.ExtraStart), max(stop, notes.ExtraStop)
	}
	return start + stop
}

// checkServices refuses a planned move that would lose an item, or end in a failed stop.
func (q *Moves) checkServices(ctx context.Context, req api.SwitchoverRequest, p move) error {
	if p.to == p.from.Holder.Node {
		return nil
	}
	v, err := q.views.take(ctx, q.Loop, req.DryRun)
	if err != nil {
		return err
	}
	g := v.snap.Group(req.Group)
	if g == nil {
		return noSuchGroup(req.Group)
	}
	return refuseForServices(v.snap, g, p)
}

// refuseForServices is [Moves.checkServices] for a snapshot.
func refuseForServices(snap *snapshot.Snapshot, g *snapshot.Group, p move) error {
	if why := status.LackedItem(snap, g, p.from.Holder.Node, p.to); !why.IsZero() {
		return &api.Error{What: fmt.Sprintf("%s can't take over %s: %s", p.to, g.Name, why.What), Hint: why.Advice()}
	}
	return refuseBlindStop(snap, p.from.Holder.Node, g)
}

// targetServices follows the services on the target of a switchover. The ledger says when all of
// them run, but only the target's report says that one below the addresses has failed.
type targetServices struct {
	loop      Loop
	group     string
	move      move
	inspectAt time.Time
}

const (
	reportPause = 50 * time.Millisecond // between two looks at the report
	reportTime  = time.Second           // by which the report may follow the beat
)

// report is zero if there is none.
func (t *targetServices) report(ctx context.Context) service.Report {
	if !t.move.services {
		return service.Report{}
	}
	snap, err := t.loop.Snapshot(ctx)
	if err != nil { // the wait for the move ends for the same reason
		return service.Report{}
	}
	return snap.Services[t.move.to][t.group]
}

// failure is an [api.Error] if the target keeps the group although an item did not start. A target
// that gives the group up says why in the ledger.
func (t *targetServices) failure(ctx context.Context, r arbiter.Record) error {
	if r.Groups[t.group].Holder.Node != t.move.to || time.Now().Before(t.inspectAt) {
		return nil
	}
	t.inspectAt = time.Now().Add(reportPause)
	report := t.report(ctx)
	item := status.ItemOf(report, report.Down)
	if !status.AddressesUp(report) || report.Waits == "" || item.LastError == "" {
		return nil
	}
	return &api.Error{
		What: fmt.Sprintf("%s moved to %s, but %s did not start there: %s", t.group, t.move.to, item.Name, item.LastError),
		Hint: report.Waits + "; see " + problem.Solevip("status", t.group),
	}
}

// awaitReport waits a moment for the report that the list runs, so that the next status agrees with
// the answer.
func (t *targetServices) awaitReport(ctx context.Context) {
	for range reportTime / reportPause {
		if r := t.report(ctx); len(r.Items) == 0 || r.Down == "" && status.AddressesUp(r) {
			return
		}
		time.Sleep(reportPause)
	}
}
