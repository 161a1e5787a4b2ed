package verdict

import (
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
)

// world is a sound cluster of two members and an arbiter, in which db1 holds orders.
type world struct {
	Cluster
	Group
}

func sound() *world {
	return &world{
		Cluster{Self: "arb", Quorum: true, Joined: true, Voters: []string{"arb", "db1", "db2"}, Nodes: map[string]Node{
			"arb": {Presence: IsAlive},
			"db1": {Presence: IsAlive, CanFence: map[string]bool{"db2": true}},
			"db2": {Presence: IsAlive, CanFence: map[string]bool{"db1": true}},
		}},
		Group{Name: "orders", Fence: true, Members: []Member{{Name: "db1"}, {Name: "db2"}}, Holder: "db1", Held: true},
	}
}

// A change is one thing that is different from a sound cluster.
type change func(*world)

func node(name string, edit func(*Node)) change {
	return func(w *world) {
		n := w.Nodes[name]
		edit(&n)
		w.Nodes[name] = n
	}
}

func is(name string, p Presence) change { return node(name, func(n *Node) { n.Presence = p }) }

func ineligible(name, why string) change {
	return node(name, func(n *Node) { n.Ineligible = map[string]string{"orders": why} })
}

func hookFails(member int) change {
	return func(w *world) {
		w.Members[member].Failure = problem.Failure{Step: problem.StepPromote, Detail: "exit status 1: no"}
	}
}

func stopFails(w *world) {
	w.Suspect, w.Members[0].Failure = "db1", problem.Failure{Step: problem.StepDemote, Detail: "exit status 1"}
}

func vrrpOn(self string) change {
	return func(w *world) {
		w.Cluster, w.VRRP, w.Fence = Cluster{Self: self, Nodes: map[string]Node{self: {Presence: IsAlive}}}, true, false
	}
}

func free(w *world)         { w.Holder, w.Held = "", false }
func takenByDB2(w *world)   { w.Holder, w.Suspect, w.Held = "db2", "db1", false }
func noPath(w *world)       { w.Nodes["db2"].CanFence["db1"] = false }
func neverChecked(w *world) { delete(w.Nodes["db2"].CanFence, "db1") }
func late(w *world)         { w.Overdue = true }
func leased(w *world)       { w.Fence = false }
func maintenance(w *world) {
	w.Maintenance = problem.Problem{Code: problem.Maintenance, What: "maintenance is on", Remedy: "end it"}
}
func sealed(w *world) {
	w.Halted = problem.Problem{Code: problem.LedgerSealed, What: "it is sealed", Remedy: "go on"}
}

func primaryLacksVIP(w *world) {
	w.Broken = OutOfReach(problem.Problem{
		Code: problem.DatabaseNotListening, Node: "db1", Device: "10.0.0.100",
		What: "db1 doesn't listen on the VIP", Remedy: "add it",
	})
}

func holderFailsCheck(w *world) {
	w.Members[0].FailingCheck = problem.NewCheckFailing("orders", "db1", "app", "refused")
}

func probeFails(w *world) {
	w.Unanswered = problem.Problem{
		Code: problem.DatabaseUnanswered, Node: "db1", What: "db2 gets no answer", Remedy: "open the port",
	}
}

func expiredOn(name string) change {
	return func(w *world) {
		w.Expired = problem.Problem{
			Code: problem.CertificateInvalid, Node: name,
			What: "the certificate of " + name + " expired", Remedy: "renew it",
		}
	}
}

func third(w *world) {
	w.Members = append(w.Members, Member{Name: "db3"})
	w.Nodes["db3"] = Node{Presence: IsAlive, CanFence: map[string]bool{"db1": true}}
}

var (
	behind   = Cause{Problem: problem.Problem{Code: problem.NoStandby, What: "db2's server is 40 s behind", Remedy: "look"}}
	dead     = Cause{Problem: problem.Problem{Code: problem.ServerDown, What: "db1's server is down", Remedy: "start it"}}
	settling = Cause{Problem: problem.Problem{Code: problem.DatabaseSettling, What: "no proof yet"}, Passing: true}
)

const (
	ready      = "✓ orders is up on db1; db2 can take over"
	noFailover = "! orders is up on db1; no failover is possible: "
	down       = "✕ orders is down: "
	checkFails = "! orders is up on db1, but the health check 'app' fails on db1: refused"
	cantTell   = "? can't tell whether orders is up: "
)

var verdicts = []struct {
	changes []change
	code    problem.Code
	want    string
}{
	{nil, "", ready},
	{[]change{expiredOn("arb")}, problem.CertificateInvalid, noFailover + "the certificate of arb expired"},
	{[]change{primaryLacksVIP}, problem.DatabaseNotListening, down + "db1 doesn't listen on the VIP"},
	{[]change{probeFails}, problem.DatabaseUnanswered, cantTell + "db2 gets no answer"},
	{[]change{probeFails, primaryLacksVIP}, problem.DatabaseNotListening, down + "db1 doesn't listen on the VIP"},
	{[]change{probeFails, expiredOn("arb")}, problem.CertificateInvalid, noFailover + "the certificate of arb expired"},
	{[]change{holderFailsCheck, maintenance}, problem.CheckFailing, checkFails},
	{[]change{holderFailsCheck, node("db2", func(n *Node) { n.OutOfService = "ann: patches" })},
		problem.CheckFailing, checkFails},
	{[]change{holderFailsCheck, noPath}, problem.FencePathBroken, noFailover + "db2 can't fence db1"},
	{[]change{leased, noPath, maintenance}, "", ready},
	{[]change{noPath, func(w *world) { w.Watched = true }}, "", ready},
	{[]change{third, noPath}, "", "✓ orders is up on db1; db3 can take over"},
	{[]change{ineligible("db2", "db1 serves the readers"), func(w *world) { w.Members[1].FitOnceAlone = true }},
		"", ready},

	{[]change{is("db2", IsSilent)}, problem.NodeSilent, noFailover + "db2 is not responding"},
	{[]change{node("db2", func(n *Node) { n.Presence, n.FencedFor = IsFenced, "its demote hook failed" })}, problem.NodeFenced, noFailover + "db2 was fenced or confirmed dead, and has not rejoined (its demote hook failed)"},
	{[]change{is("db2", IsAwaited)}, problem.NotHeardYet, noFailover + "solevip has just started, and is waiting for the first report from db2"},
	{[]change{node("db2", func(n *Node) { n.OutOfService = "ann: patches" })}, problem.NodeOutOfService, noFailover + "db2 is out of service (set by ann: patches)"},
	{[]change{node("db2", func(n *Node) { n.Barred = true })}, problem.NodeBarred, noFailover + "db2 has rejoined after being fenced, and needs an operator's approval to take over"},
	{[]change{func(w *world) { w.Members[1].OtherFile = true }}, problem.OtherFile, noFailover + "db2 is not a member of the group in its own configuration"},
	{[]change{func(w *world) { w.Members[1].Data = behind }}, problem.NoStandby, noFailover + behind.What},
	{[]change{func(w *world) { w.Members[1].Doubt = behind }}, problem.NoStandby, noFailover + behind.What},
	{[]change{ineligible("db2", "check pg is bad")}, problem.NodeIneligible, noFailover + "db2 can't hold the group: check pg is bad"},
	{[]change{hookFails(1)}, problem.PromoteFailed, noFailover + "the promote hook fails on db2 (exit status 1: no)"},
	{[]change{is("arb", IsSilent)}, problem.NoSpareVote, noFailover + "arb is not responding, so without db1 there would be no quorum"},
	{[]change{node("arb", func(n *Node) {
		n.NoVote = problem.Problem{Code: problem.StateDiskFull, What: "arb's disk is full", Remedy: "free it"}
	})}, problem.NoSpareVote, noFailover + "arb's disk is full, so without db1 there would be no quorum"},
	{[]change{func(w *world) { w.Voters = []string{"db1", "db2"} }}, problem.NoSpareVote, noFailover + "without db1 there would be no quorum"},
	{[]change{node("db2", func(n *Node) { n.NoQuorumWithout = []string{"db1"} })}, problem.NoSpareVote, noFailover + "if db1 failed, too few voting nodes would remain for db2 to have a quorum"},
	{[]change{sealed}, problem.LedgerSealed, noFailover + "it is sealed"},
	{[]change{maintenance, third}, problem.Maintenance, noFailover + "maintenance is on"},
	{[]change{noPath}, problem.FencePathBroken, noFailover + "db2 can't fence db1"},
	{[]change{neverChecked}, problem.FencePathUnchecked, noFailover + "db2 has not yet checked the fence device of db1"},
	{[]change{neverChecked, node("db1", func(n *Node) { n.Watchdog = true })}, problem.NoFenceDevice, noFailover + "db1 has no armed hardware watchdog, and db2 has no fence device for it"},
	{[]change{third, noPath, is("db3", IsSilent)}, problem.FencePathBroken, noFailover + "db2 can't fence db1; db3 is not responding"},
	{[]change{func(w *world) { w.Members = w.Members[:1] }}, problem.OnlyMember, noFailover + "db1 is the group's only member"},

	{[]change{free, hookFails(0), hookFails(1)}, problem.PromoteFailed, down + "the promote hook fails on db1 and db2 (exit status 1: no)"},
	{[]change{hookFails(0), hookFails(1), func(w *world) { w.Held = false }}, problem.PromoteFailed, down + "the promote hook fails on db1 and db2 (exit status 1: no)"},
	{[]change{free, ineligible("db1", "check pg is bad"), ineligible("db2", "check pg is bad")}, problem.NodeIneligible, down + "db1 and db2 can't hold the group: check pg is bad"},
	{[]change{free, is("db1", IsSilent), ineligible("db2", "check pg is bad")}, problem.NodeIneligible, down + "db2 can't hold the group: check pg is bad; db1 is not responding"},
	{[]change{func(w *world) { w.Broken = dead }}, problem.ServerDown, down + dead.What},
	{[]change{free, func(w *world) { w.Broken = dead }}, problem.ServerDown, down + dead.What},
	{[]change{takenByDB2, func(w *world) {
		w.Blocked = problem.Problem{Code: problem.NotProvedOff, What: "db1 is not proved off", Remedy: "look"}
	}}, problem.NotProvedOff, down + "db1 is not proved off"},
	{[]change{is("db1", IsSilent), maintenance}, problem.Maintenance, down + "db1 may still have the VIP, and maintenance mode prevents fencing it"},
	{[]change{is("db1", IsSilent), sealed}, problem.LedgerSealed, down + "it is sealed"},
	{[]change{free, is("db2", IsSilent), func(w *world) { w.Suspect, w.FormerBoot = "db1", true }}, problem.NotProvedOff, down + "db1 has rebooted; the group stays down until its previous boot is confirmed stopped, because a second copy of that virtual machine could still be running; db2 is not responding"},
	{[]change{free, is("db2", IsSilent), ineligible("db1", "a check fails"), stopFails}, problem.DemoteFailed, down + "the demote hook fails on db1 (exit status 1); db2 is not responding"},
	{[]change{is("db1", IsSilent)}, problem.UnderWay, down + "db1 stopped responding; db2 is about to take over"},
	{[]change{is("db1", IsSilent), takenByDB2}, problem.UnderWay, down + "db1 may still have the VIP; db2 takes over once db1 has released it or is confirmed stopped"},
	{[]change{is("db1", IsSilent), takenByDB2, func(w *world) { w.Fencer = "db2" }}, problem.UnderWay, down + "db2 is fencing db1"},
	{[]change{func(w *world) { w.Held, w.Next = false, "db2" }}, problem.UnderWay, down + "a switchover from db1 to db2 is in progress"},
	{[]change{free, hookFails(0), func(w *world) { w.Endpoint = problem.Endpoint(nil, 5000) }}, problem.UnderWay, down + "db2 is about to take the node port"},
	{[]change{free, hookFails(0)}, problem.UnderWay, down + "db2 is about to take the VIP"},
	{[]change{func(w *world) { w.Next, w.Broken = "db2", settling }}, problem.UnderWay, down + "a switchover from db1 to db2 is in progress"},
	{[]change{func(w *world) { w.Next, w.Broken = "db2", dead }}, problem.ServerDown, down + dead.What},

	{[]change{late, func(w *world) { w.Members[1].Data = settling }}, problem.DatabaseSettling, "? can't tell whether orders is up: the last report from db1 is overdue, but its lease has not expired yet"},
	{[]change{late, is("db2", IsSilent)}, problem.NodeSilent, noFailover + "db2 is not responding"},

	{[]change{func(w *world) { w.Quorum = false }}, problem.NoQuorum, "? can't tell whether orders is up: arb has no quorum"},
	{[]change{func(w *world) { w.Joined = false }}, problem.NotHeardYet, "? can't tell whether orders is up: solevip on arb is still joining the cluster"},
	{[]change{is("db1", IsAwaited)}, problem.NotHeardYet, "? can't tell whether orders is up: solevip has just started, and is waiting for the first report from db1"},

	{[]change{vrrpOn("db2")}, "", ready},
	{[]change{vrrpOn("db2"), ineligible("db2", "check web is bad")}, problem.NodeIneligible, noFailover + "db2 can't hold the group: check web is bad"},
	{[]change{vrrpOn("db1")}, problem.VRRPUnknown, "? orders is up on db1; VRRP does not show whether a backup is ready; run solevip status on a backup"},
	{[]change{vrrpOn("db2"), free, ineligible("db2", "check web is bad")}, problem.NodeIneligible, down + "db2 can't hold the group: check web is bad"},
	{[]change{vrrpOn("arb"), free, func(w *world) { w.Deaf = true }}, problem.VRRPUnknown, "? can't tell whether orders is up: arb receives no VRRP adverts for the group; run solevip status on a member"},
	{[]change{noPath, is("arb", IsSilent), func(w *world) { w.VRRP, w.Self = true, "db1" }}, "", ready},
}

func TestVerdicts(t *testing.T) {
	for _, row := range verdicts {
		w := sound()
		for _, change := range row.changes {
			change(w)
		}
		g := api.Group{Name: w.Name, Verdict: w.Of(&w.Group)}
		if got, cause := g.Headline(), g.Verdict.Cause; got != row.want || cause.Code != row.code {
			t.Errorf("got  %s (%s)\nwant %s (%s)", got, cause.Code, row.want, row.code)
		} else if task := row.code != "" && row.code != problem.VRRPUnknown; task != (cause.Remedy != "") {
			t.Errorf("%s has the remedy %q", got, cause.Remedy)
		}
	}
}
