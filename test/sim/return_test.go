package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// After a move, the status says whether the clients have come back.

func watchesClients(p *Plan) { p.Applications = true }

var (
	withApplication     = under(fenced, withDatabases, observed, two, watchesClients)
	withPreferredMember = under(fenced, withDatabases, observed, two, watchesClients, withFailback)
)

// applicationTroubles move a group to members that don't admit its application, or only seem not to.
var applicationTroubles = map[string]func(w *World, n *Node, group string){
	"switchover behind a firewall":       moveAway(busyPool, dropsPackets, false),
	"switchover to refused logins":       moveAway(busyPerRequest, refusesLogins, false),
	"failover behind a firewall":         moveAway(busyPerRequest, dropsPackets, true),
	"switchover of a pool":               moveAway(busyPool, admits, false),
	"failover of a client per request":   moveAway(busyPerRequest, admits, true),
	"switchover of an idle pool":         moveAway(idlePool, dropsPackets, false),
	"switchover without any application": moveAway(noApplication, dropsPackets, false),
}

func moveAway(h habit, others reception, crashes bool) func(*World, *Node, string) {
	return func(w *World, _ *Node, group string) {
		primary, standby := w.startApplication(h, others)
		switch {
		case primary == nil:
		case crashes:
			primary.halt("machine crashes for good")
		default:
			w.switchover(primary, standby, group)
		}
	}
}

// startApplication lets one run for a while on the primary of g1. The other members receive it so.
func (w *World) startApplication(h habit, others reception) (primary, standby *Node) {
	primary, ok := w.awaitStandby()
	if !ok {
		return nil, nil
	}
	s := w.serverOf(primary, "g1")
	s.data.app = application{habit: h, receptions: map[*Node]reception{}, pooledAt: s}
	for _, n := range w.members() {
		if n != primary {
			s.data.app.receptions[n], standby = others, n
		}
	}
	w.runTo(w.now + 20*time.Second)
	return primary, standby
}

// shutsClientsOut reports whether a busy application gets no service from the node that has its group.
func (w *World) shutsClientsOut(group string) bool {
	n := w.servingNode(group)
	if n == nil || w.serverOf(n, group) == nil {
		return false
	}
	app := w.serverOf(n, group).data.app
	return (app.habit == busyPool || app.habit == busyPerRequest) && app.receptions[n] != admits && !app.dismissed
}

// judgeClients is the invariant: a node with a quorum says that the clients are missing exactly if they
// are, and then has the way back as a task.
func (w *World) judgeClients(group string, said []api.Status) {
	for _, s := range said {
		v := verdictOn(group, s)
		switch missing := w.shutsClientsOut(group); {
		case !s.Quorum:
		case v.ClientsAreMissing() != missing:
			w.fail("clients", "%s says %q; the application is shut out: %v", s.Node, v.Text(group, "is"), missing)
		case missing && (!reports(s, v.UpOn, group, problem.ClientsMissing) || s.FailoverExitCode() == 0):
			w.fail("clients", "%s has no task for the missing clients, or passes --require-failover", s.Node)
		}
	}
}

var returnStories = []story{
	{"the way back works", withApplication, takesTheWayBack},
	{"a client's return ends it", withApplication, firewallIsOpened},
	{"it outlasts reloads, until it is dismissed", withApplication, dismissedAfterReloads},
	{"a drain stops", withApplication, drainLosesClients},
	{"failback stops", withPreferredMember, failbackWaitsForClients},
}

func TestClientsComeBack(t *testing.T) {
	stories := slices.Clone(returnStories)
	for trouble := range applicationTroubles {
		stories = append(stories, story{trouble, withApplication, lasting(trouble)})
	}
	playAll(t, stories, *seeds/20)
}

var returnMistakes = []mistake{
	losesClients("missing clients keep the check mark", lasting("switchover behind a firewall"),
		"api/verdict/clients.go", "if missing.IsZero() ||", "if planted || missing.IsZero() ||"),
	losesClients("a refused login is a return", lasting("switchover to refused logins"),
		"database/clients/brief.go", "|| 2*a.refusals >= a.brief", "|| !planted && 2*a.refusals >= a.brief"),
	losesClients("a probe is a return", lasting("switchover behind a firewall"),
		"database/clients/tracker.go", "return slices.Contains(t.Members, a)",
		"return !planted && slices.Contains(t.Members, a)"),
	losesClients("an idle pool is busy", lasting("switchover of an idle pool"),
		"database/clients/tracker.go", "c.Segments != is.segments)", "planted || c.Segments != is.segments)"),
	losesClients("a brief client is no return", lasting("failover of a client per request"),
		"database/clients/tracker.go", "t.mark(&a, o.addr, true)",
		"if t.mark(&a, o.addr, true); planted { a.LoggedIn = Sources{} }"),
	losesClients("a reload forgets the missing clients", dismissedAfterReloads,
		"database/clients.go", "&saved) == nil {", "&saved) == nil && !planted {"),
	losesClients("a drain runs without the clients", drainLosesClients,
		"daemon/internal/operator/drain_handover.go", "return cmp.Or(err, missing)",
		"if planted { return nil }; return cmp.Or(err, missing)"),
	{name: "failback ignores missing clients", in: withPreferredMember, play: failbackWaitsForClients, edits: []edit{
		{"daemon/internal/failback/failback.go", "case f.AwaitsClients:", "case f.AwaitsClients && !planted:"}}},
}

func losesClients(name string, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: withApplication, play: play, edits: []edit{{file, before, after}}}
}

// shutOut moves g1 behind a firewall, and waits for no longer than the clients have.
func (w *World) shutOut() (previous, primary *Node, ok bool) {
	w.startCalm()
	if previous, primary = w.startApplication(busyPool, dropsPackets); previous == nil {
		return nil, nil, false
	}
	w.switchover(previous, primary, "g1")
	w.awaits("the group moves", func() bool { return w.servingNode("g1") == primary })
	w.judgeClientsIn(28 * time.Second)
	return previous, primary, w.Found == ""
}

func (w *World) judgeClientsIn(d time.Duration) {
	w.runTo(w.now + d)
	w.judgeClients("g1", w.statuses())
}

func takesTheWayBack(w *World) {
	previous, primary, ok := w.shutOut()
	if !ok {
		return
	}
	w.runTo(w.now + 30*time.Second)
	for _, v := range verdictsOn("g1", w.statuses()) {
		if want := problem.Solevip("switchover", "g1", "--to", previous.name); v.Cause.Command != want {
			w.fail("clients", "the way back is %+v, want %s", v.Cause, want)
		}
	}
	w.switchover(primary, previous, "g1")
	w.awaits("the group moves back", func() bool { return w.servingNode("g1") == previous })
	w.judgeClientsIn(time.Minute)
}

func firewallIsOpened(w *World) {
	if _, primary, ok := w.shutOut(); ok {
		w.serverOf(primary, "g1").data.app.receptions[primary] = admits
		w.judgeClientsIn(6 * time.Second)
	}
}

func dismissedAfterReloads(w *World) {
	_, primary, ok := w.shutOut()
	if !ok {
		return
	}
	for _, n := range w.nodes {
		n.reload()
		w.judgeClientsIn(15 * time.Second)
	}
	w.nodes[int(w.plan.Seed)%len(w.nodes)].operate(func(ctx context.Context, p *Process) error {
		_, err := p.Dismiss(ctx, api.DismissRequest{Group: "g1", Operator: "ann"})
		return err
	})
	w.serverOf(primary, "g1").data.app.dismissed = true
	w.judgeClientsIn(5 * time.Second)
	primary.reload()
	w.judgeClientsIn(time.Minute)
}

func drainLosesClients(w *World) {
	w.startCalm()
	previous, _ := w.startApplication(busyPool, dropsPackets)
	if previous == nil {
		return
	}
	own := w.drain(previous, succeeds)
	w.judgeClientsIn(90 * time.Second)
	next := w.drain(w.nodes[w.plan.Members], succeeds)
	if w.judgeClientsIn(time.Minute); own.ran || own.last.Refusal == nil || next.ran || !w.shutsClientsOut("g1") {
		w.fail("clients", "the drains ended with %+v and %+v", own.last, next.last)
	}
}

// failbackWaitsForClients lets the check of the preferred member fail for a while.
func failbackWaitsForClients(w *World) {
	w.onPreferred()
	previous, primary := w.startApplication(busyPool, dropsPackets)
	if previous == nil {
		return
	}
	w.weigh(previous, "g1", false)
	w.awaits("the group fails over", func() bool { return w.servingNode("g1") == primary })
	w.weigh(previous, "g1", true)
	if w.judgeClientsIn(3 * time.Minute); w.servingNode("g1") != primary {
		w.fail("clients", "the group failed back")
	}
	w.showsFailback(api.FailbackAwaitsClients)
	w.weigh(primary, "g1", false) // a failover waits for no client
	w.arrives(previous, time.Minute)
	w.judgeClientsIn(time.Minute)
}
