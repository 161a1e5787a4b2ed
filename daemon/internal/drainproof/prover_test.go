package drainproof

import (
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/internal/service"
)

const requestedAt = time.Minute

// healthyGroup has passed everything, but only before the request.
func healthyGroup(serves bool) Group {
	return Group{
		Name: "orders", Holds: serves, Serves: serves,
		Checks: []Check{{
			Options: health.Options{Name: "nginx", Interval: time.Second, Rise: 2, Fall: 3},
			Runs:    health.Runs{Begun: 11, Ended: 10, Last: health.Passed, InRow: 10},
		}},
		Services: Services{Items: []service.ItemReport{
			{Kind: service.KindAddresses},
			{Kind: service.KindUnit, Name: "shop", Result: service.Result{State: service.Running}},
		}},
		Server: &Server{Up: true, Writable: serves, CheckBegan: time.Second, RehearsalBegan: time.Second, Heartbeat: 7},
	}
}

// prove lets ten seconds pass in which everything works, and then applies a change.
func prove(self string, serves bool, change func(*Group)) Report {
	var p Prover
	g, req, now := healthyGroup(serves), Request{"db1", 3}, requestedAt
	for ; now < requestedAt+10*time.Second; now += time.Second {
		p.Step(now, self, req, Facts{Groups: []Group{g}})
		r := &g.Checks[0].Runs
		r.Begun, r.Ended, r.InRow = r.Begun+1, r.Ended+1, r.InRow+1
		g.Services.InspectedAfter = p.InspectAfter(g.Name)
		g.Server.CheckBegan, g.Server.RehearsalBegan, g.Server.Heartbeat = now+1, now+1, g.Server.Heartbeat+1
	}
	change(&g)
	return p.Step(now, self, req, Facts{Groups: []Group{g}})
}

func lastRuns(result health.Result, n uint64) func(*Group) {
	return func(g *Group) { g.Checks[0].Runs.Last, g.Checks[0].Runs.InRow = result, n }
}

func TestOnlyWhatBeganAfterTheRequestIsProof(t *testing.T) {
	const holder, backup = true, false
	failService := func(g *Group) { g.Services.Items[1].State = service.Failed }
	delayReplay := func(g *Group) { g.Server.Heartbeat, g.Server.Async = 8, true }
	idle := func(problem string) func(*Group) {
		return func(g *Group) { g.Checks[0] = Check{Options: g.Checks[0].Options, HolderOnly: true, Problem: problem} }
	}
	for name, row := range map[string]struct {
		serves bool
		change func(*Group)
		want   Result
	}{
		"a holder works":                  {holder, func(*Group) {}, Proved},
		"a backup works":                  {backup, func(*Group) {}, Proved},
		"a run was under way":             {backup, func(g *Group) { g.Checks[0].Runs.Ended = 12 }, Pending},
		"rise runs have followed it":      {backup, func(g *Group) { g.Checks[0].Runs.Ended = 13 }, Proved},
		"a check has just recovered":      {backup, lastRuns(health.Passed, 1), Pending},
		"a good check has failed a run":   {backup, lastRuns(health.Failed, 1), Failing},
		"it has failed fall runs":         {backup, lastRuns(health.Failed, 3), Failed},
		"it keeps its last result":        {backup, lastRuns(health.Ignored, 5), Pending},
		"it finds a replica on a backup":  {backup, lastRuns(health.FoundReplica, 5), Proved},
		"it finds one on the holder":      {holder, lastRuns(health.FoundReplica, 5), Failed},
		"it finds the primary":            {holder, lastRuns(health.FoundPrimary, 5), Proved},
		"its number lowers the priority":  {backup, func(g *Group) { g.Checks[0].Problem = "by 5" }, Failing},
		"a holder's check is on a backup": {backup, idle(""), Proved},
		"it has failed there":             {backup, idle("refused"), Failed},
		"it has not run on the holder":    {holder, idle(""), Pending},
		"the group has just come":         {backup, func(g *Group) { g.Holds, g.Serves = true, true }, Pending},
		"the group is starting":           {backup, func(g *Group) { g.Holds = true }, Pending},
		"no service was inspected":        {backup, func(g *Group) { g.Services.InspectedAfter = 0 }, Pending},
		"a service can't be started":      {backup, func(g *Group) { g.Services.Ineligible = "masked" }, Failing},
		"a service has died":              {holder, failService, Failing},
		"a service was restarted":         {holder, func(g *Group) { g.Services.Items[1].Restarts++ }, Pending},
		"the server's check is old":       {backup, func(g *Group) { g.Server.CheckBegan = requestedAt }, Pending},
		"the server is down":              {backup, func(g *Group) { g.Server.Up = false }, Pending},
		"the server was restarted":        {backup, func(g *Group) { g.Server.Started = "again" }, Pending},
		"the primary is read-only":        {holder, func(g *Group) { g.Server.Writable = false }, Failing},
		"the primary commits nothing":     {holder, func(g *Group) { g.Server.Heartbeat = 8 }, Pending},
		"a replica replays nothing":       {backup, func(g *Group) { g.Server.Heartbeat = 8 }, Pending},
		"it may be delayed":               {backup, delayReplay, Proved},
		"its rehearsal is old":            {backup, func(g *Group) { g.Server.RehearsalBegan = requestedAt }, Pending},
	} {
		if got := prove("db1", row.serves, row.change); got.Result != row.want {
			t.Errorf("%s: got %+v, want the result %d", name, got, row.want)
		}
	}
}

func TestANewRequestDiscardsTheProof(t *testing.T) {
	var p Prover
	g := Group{Name: "web", Checks: healthyGroup(false).Checks}
	step := func(serial uint64, unchecked string) Result {
		return p.Step(requestedAt, "db1", Request{"db1", serial}, Facts{[]Group{g}, unchecked}).Result
	}
	step(1, "")
	g.Checks[0].Runs = health.Runs{Begun: 13, Ended: 13, Last: health.Passed, InRow: 13}
	if a, b, c := step(1, "the fence devices"), step(1, ""), step(2, ""); a != Pending || b != Proved || c != Pending {
		t.Errorf("got the results %d, %d and %d", a, b, c)
	}
}

func TestAReportTravelsBeforeTheRanks(t *testing.T) {
	r := Report{Request{"db1", 7}, Failing, "orders", `the check "a b" fails`, time.Minute}
	ranks := map[string]arbiter.Rank{"a": {Priority: 1}, "drain": {Priority: 2}, "z": {Priority: 3}}
	n := arbiter.Node{Ranks: r.Line() + arbiter.Ranks(ranks, nil)}
	if got := Answer(n, r.Request); got != r || !strings.HasPrefix(got.Text(), "orders: ") {
		t.Errorf("got %+v", got)
	}
	if got := Answer(n, Request{"db1", 8}); got != (Report{}) {
		t.Errorf("it answers a later request: %+v", got)
	}
	for group, want := range ranks {
		if got, _ := n.Rank(group); got != want {
			t.Errorf("the rank of %s is %+v", group, got)
		}
	}
}
