package sim

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	planner "github.com/solevip/solevip/api/outage"
	"github.com/solevip/solevip/internal/problem"
)

// TestDryRuns checks the forecast of a switchover or of a node standby while troubles last, and
// then runs the command.
func TestDryRuns(t *testing.T) {
	for _, k := range observedKinds {
		t.Run(k.name, func(t *testing.T) {
			for seed, failed := *from, 0; seed < *from+max(8, *seeds/3) && failed < mostFailures; seed += *step {
				if w := run(t, k.mixed(seed), tracer(), checkDryRun); w.Found != "" {
					failed++
					t.Error(w.report(t))
				}
			}
		})
	}
}

// TestRareDryRuns replays seeds whose combination of faults the usual range doesn't reach.
func TestRareDryRuns(t *testing.T) {
	rare := map[string][]uint64{
		"services": {10100282, 10100386}, // the first choice of three members can't start a service, in maintenance mode
	}
	for _, k := range observedKinds {
		for _, seed := range rare[k.name] {
			if w := run(t, k.mixed(seed), tracer(), checkDryRun); w.Found != "" {
				t.Error(w.report(t))
			}
		}
	}
}

func checkDryRun(w *World) {
	w.startCalm()
	w.suffer(w.someTroubles()...)
	if group := oneOf(w, w.groups...); w.plan.Seed/4%2 == 0 {
		w.checkStandby(group)
	} else {
		w.checkSwitchover(group)
	}
}

// A switchover is how an operator tests a repair, so a failed start must not refuse it.
func TestAFailedStartWarnsAndDoesNotRefuse(t *testing.T) {
	p := observedKinds[0].mixed(1)
	two(&p)
	w := run(t, p, tracer(), func(w *World) {
		group := w.groups[0]
		holder, backup := w.troubleBackup("failed start")
		if m := w.planStandby(holder, group); m.Doubt.Code != problem.PromoteFailed || m.Down {
			t.Errorf("node standby: to %q, down %v, doubt %v", m.To, m.Down, m.Doubt)
		}
		if a, err := w.requestSwitchover(holder, group, true); err != nil || a.To != backup.name || a.Warning.Code != problem.PromoteFailed {
			t.Errorf("dry run: %+v, %v", a, err)
		}
		backup.promotesFail = false
		if a, err := w.requestSwitchover(holder, group, false); err != nil || a.To != backup.name {
			t.Errorf("switchover after the repair: %+v, %v", a, err)
		}
	})
	if w.Found != "" {
		t.Error(w.report(t))
	}
}

// troubleBackup gives the backup of two members a trouble that lasts.
func (w *World) troubleBackup(trouble string) (holder, backup *Node) {
	w.startCalm()
	holder, backup = w.nodes[0], w.nodes[1]
	if w.servedOn(w.groups[0]) == backup {
		holder, backup = backup, holder
	}
	troubles[trouble](w, backup, w.groups[0])
	w.runCounting(noticed)
	return holder, backup
}

// checkCandidates checks that a status names the same successor in its verdict and in its forecast.
func (w *World) checkCandidates(s api.Status) {
	for _, g := range s.Groups {
		first := ""
		if i := slices.IndexFunc(g.Candidates, func(c api.Candidate) bool { return c.CanTakeOver }); i >= 0 {
			first = g.Candidates[i].Node
		}
		if first != g.Verdict.Successor && !g.Verdict.HolderFailsCheck() && !g.Verdict.ClientsAreMissing() {
			w.fail("verdict", "%s says %q, but its forecast is %+v", s.Node, g.Headline(), g.Candidates)
		}
	}
}

// checkStandby takes the holder of a group out of service. Without a warning, another member must
// then serve the group. After a warning of a certain outage, none may.
func (w *World) checkStandby(group string) {
	holder := w.servedOn(group)
	if holder == nil {
		return
	}
	m := w.planStandby(holder, group)
	w.clearHiddenFaults(group)
	holder.repairStops()
	refused := w.command(holder, func(ctx context.Context, p *Process) error {
		return p.OutOfService(ctx,
			api.OutOfServiceRequest{Node: holder.name, On: true, Operator: "ann", Reason: "patches"})
	})
	w.runCounting(takeOverTime)
	switch n := w.servingNode(group); {
	case refused != nil && n == holder:
	case !m.Warns() && (n == nil || n == holder || !n.runsList(group)):
		w.fail("forecast", "node standby %s gave no warning, and %s is up on %v", holder.name, group, w.upOn(group))
	case m.Down && !m.Waits && n != nil && n != holder && n.runsList(group):
		w.fail("forecast", "node standby %s warned of an outage (%s), and %s took over", holder.name, m.Why, n.name)
	}
}

// checkSwitchover runs a switchover after its dry run. It must succeed if the dry run gave no
// warning, and be refused if the dry run was.
func (w *World) checkSwitchover(group string) {
	holder := w.servedOn(group)
	if holder == nil {
		return
	}
	dry, refused := w.requestSwitchover(holder, group, true)
	w.clearHiddenFaults(group)
	holder.repairStops()
	switch done, err := w.requestSwitchover(holder, group, false); {
	case refused != nil && err == nil:
		w.fail("forecast", "a dry run was refused (%v), and %s moved to %s", refused, group, done.To)
	case refused == nil && dry.Warning.IsZero() && (err != nil || done.To != dry.To):
		w.fail("forecast", "a dry run named %s without a warning, and %s moved to %q: %v", dry.To, group, done.To, err)
	}
}

// repairStops lets the services of a holder stop. No forecast can know of a stop that never ran.
func (n *Node) repairStops() {
	maps.DeleteFunc(n.moods, func(_ string, mood itemMood) bool { return mood == stopFails })
}

// planStandby returns what node standby would say of a group.
func (w *World) planStandby(n *Node, group string) planner.Move {
	for _, s := range w.statuses() {
		for _, m := range planner.Plan(s, planner.Change{Node: n.name}, w.plan.TTL) {
			if s.Node == n.name && plain(m.Group.Name) == group {
				return m
			}
		}
	}
	return planner.Move{}
}

func (w *World) requestSwitchover(n *Node, group string, dryRun bool) (answer api.SwitchoverAnswer, err error) {
	req := api.SwitchoverRequest{Group: n.own(group), DryRun: dryRun}
	err = w.command(n, func(ctx context.Context, p *Process) error {
		a, err := p.Switchover(ctx, req)
		p.tell("switchover", func() { answer = a })
		return err
	})
	return answer, err
}

// command runs an operator's command on a node, and waits for its result.
func (w *World) command(n *Node, do func(context.Context, *Process) error) error {
	done, result := false, errKilled
	n.operate(func(ctx context.Context, p *Process) error {
		err := do(ctx, p)
		p.tell("command", func() { done, result = true, err })
		return err
	})
	for end := w.now + 5*time.Minute; !done && n.process != nil && w.Found == "" && w.now < end; {
		w.runCounting(time.Second)
	}
	return result
}

// forecastMistakes make a command disagree with the status.
var forecastMistakes = []mistake{
	wrongForecast("node standby ignores a failed start", "failed start", (*World).checkStandby,
		edit{"api/outage/outage.go", "m.Down || !m.Doubt.IsZero()", "m.Down || !planted && !m.Doubt.IsZero()"}),
	wrongForecast("a dry run ignores a failed start", "failed start", (*World).checkSwitchover,
		edit{"daemon/internal/operator/moves.go", "m.warning = forecast[to].HandoverObstacle", "if !planted { m.warning = forecast[to].HandoverObstacle }"}),
	wrongForecast("a maintenance rules out a planned move", "maintenance", (*World).checkStandby,
		edit{"api/verdict/forecast.go", "case !c.Halted.IsZero() && !g.VRRP:", "case !c.Halted.IsZero() && !g.VRRP, planted && !c.Maintenance.IsZero():"}),
}

func wrongForecast(name, trouble string, check func(*World, string), e edit) mistake {
	return mistake{name: name, in: under(fenced, observed, two), edits: []edit{e}, play: func(w *World) {
		w.troubleBackup(trouble)
		check(w, w.groups[0])
	}}
}
