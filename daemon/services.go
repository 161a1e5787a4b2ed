package daemon

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/hook"
	"github.com/solevip/solevip/daemon/internal/confdiff"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/runner"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/host/proc"
	"github.com/solevip/solevip/internal/service"
)

// services is what the loop remembers of a group's list.
type services struct {
	runner *runner.Runner // nil on a node that is no member
	state  runner.State   // the newest one that it has reported

	former      *rundir.Started // what a former process has started, or nil
	formerEpoch uint64          // its epoch if that has items, which are stopped even without a quorum

	watched    bool          // there are items, or checks that only the holder runs
	held       bool          // those checks are running
	passive    bool          // see [runner.Conditions]
	informedBy time.Duration // how long a new process waits for the ledger, which may have a maintenance
	rest       rest
}

// formerServices reads what a former process under this kernel has started of a group.
func formerServices(o *Options, g Group, log *slog.Logger) (sv services) {
	var err error
	if sv.former, err = rundir.ReadStarted(o.RunDir, g.Name, o.Boot); err != nil {
		log.Warn("could not read the previous daemon's list of started services; only the configured ones are stopped", "group", g.Name, "error", err)
	}
	if sv.former != nil && sv.former.HasItems() {
		sv.formerEpoch = max(1, sv.former.Epoch) // a node that never held the group knows none
	}
	return sv
}

// formerHookTime is how much longer the demote hook of a former file may take than the present one.
func (sv *services) formerHookTime(g Group) time.Duration {
	if sv.former == nil {
		return 0
	}
	return max(0, sv.former.Demote.Timeout-g.Demote.Timeout)
}

// extraStopTime is how much longer a stop may take than the file says.
func (sv *services) extraStopTime(g Group) time.Duration {
	return sv.state.Extra.Stop + sv.formerHookTime(g)
}

func extraStopOf(groups []*group) (sum time.Duration) {
	for _, g := range groups {
		sum += g.services.state.Extra.Stop
	}
	return sum
}

// inspected is the runner's state as the group's machine needs it.
func (sv *services) inspected() claim.Inspected {
	is := &sv.state
	return claim.Inspected{ExtraStart: is.Extra.Start, ExtraStop: is.Extra.Stop, Epoch: is.Inspection.Epoch, Stopped: is.Inspection.Stopped}
}

// begin creates the runner, which calls changed outside of the loop.
func (sv *services) begin(now time.Duration, o *Options, g Group, in *claim.Inheritance, log *slog.Logger, changed func(runner.State)) {
	ro := runner.Options{
		Group: g.Name, List: g.Services, Promote: g.Promote, Demote: g.Demote, Database: g.Database != nil, Former: sv.former,
		Item: o.Item, Clock: o.Clock, Log: log, Changed: changed,
		Hook: func(ctx context.Context, h hook.Hook, stage string, f hook.Facts) error {
			return o.runHook(ctx, h, stage, f, log)
		},
		Stuck: func() *proc.Hanging { return o.Stuck(g.Name) },
		Save:  func(s *rundir.Started) error { return rundir.WriteStarted(o.RunDir, g.Name, o.Boot, s) },
	}
	if in != nil {
		ro.Inherited = in.Epoch
	}
	sv.runner, sv.state = runner.New(ro)
	sv.watched = len(sv.state.Items) > 0 || slices.ContainsFunc(g.Checks, func(c Check) bool {
		_, rests := c.(restingCheck)
		return rests
	})
	if sv.watched && o.Ledger != nil {
		sv.passive, sv.informedBy = true, now+o.TTL
	}
}

// update stores the runner's state, and names the items that have become strays.
func (sv *services) update(is runner.State) (strays []string) {
	for _, item := range is.Items {
		if item.Stray && !slices.ContainsFunc(sv.state.Items, func(was service.ItemReport) bool { return was.Stray && was.Name == item.Name }) {
			strays = append(strays, item.Name)
		}
	}
	if sv.state = is; is.GaveUp != "" {
		sv.rest.why = is.GaveUp
	}
	return strays
}

// otherServices names a living peer whose file has other services for a group, or is "". Such a
// peer doesn't probe an item that only this node's file has.
func otherServices(cl *snapshot.Cluster, settings map[string]string, group string, peers []string) string {
	for _, node := range peers {
		alive := !cl.Silent(node) || cl.Outdated(node) || cl.ReconnectsFor(node) > 0
		if n := cl.Record.Nodes[node]; !n.Fenced && alive && !confdiff.Agrees(settings, n.Shared, "groups."+group+".services") {
			return node
		}
	}
	return ""
}

// rest keeps a node whose service has failed from taking the group straight back.
type rest struct {
	why     string        // the runner has given up; a check keeps its own failure
	since   time.Duration // when the group was last here
	streak  int           // rests that ended within the restart window of each other
	endedAt time.Duration
}

// restTime is how long the other members have their turn.
const restTime = time.Minute

// end ends the rest if its time has come, and reports that. When no other member serves, it lasts
// only for a pause that grows with repeated failures.
func (r *rest) end(now time.Duration, othersServe bool) bool {
	if now > r.endedAt+service.RestartWindow {
		r.streak = 0
	}
	if waited := now - r.since; waited < restTime && (othersServe || waited < runner.Pause(r.streak+1)) {
		return false
	}
	*r = rest{since: now, streak: r.streak + 1, endedAt: now}
	return true
}
