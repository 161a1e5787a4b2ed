package page

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/tasks"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/golden"
)

// three is when the page is looked at.
var three = time.Date(2026, 12, 17, 3, 12, 45, 0, time.UTC)

// ago is a time of a status, so long before.
func ago(d time.Duration) string { return three.Add(-d).Format(time.RFC3339Nano) }

func ok(is bool) *bool { return &is }

// orders is a cluster in which all is well, as db2 sees it.
func orders() api.Status {
	return api.Status{
		Node: "db2", Cluster: "orders", Version: "1.0.0", Quorum: true, Leader: "arb",
		Nodes: []api.Machine{
			{Name: "db1", Role: "member", RenewalAgeMS: 60, Voter: ok(true), Findings: &api.Findings{CanFence: map[string]bool{"db2": true}}, FencePathOK: ok(true), FencePaths: []api.FencePath{{Level: 1, Device: "ipmi 10.1.0.5", OK: true, Power: "on", CheckAgeMS: 31_000}}},
			{Name: "db2", Role: "member", RenewalAgeMS: 440, Voter: ok(true)},
			{Name: "arb", Role: "arbiter", RenewalAgeMS: 700, Voter: ok(true)},
		},
		Groups: []api.Group{{
			Name: "mysql", Protection: "fence", Role: "backup", Holder: "db1", Held: true, Epoch: 7, Since: ago(50 * time.Hour), Reason: "db1 holds it and renews",
			Verdict:   api.Verdict{State: api.StateReady, UpOn: "db1", Successor: "db2"},
			Addresses: []string{"10.0.0.100/24"}, Evidence: "released", Previous: "db2", Checks: []api.Check{{Name: "link eth0", State: "good"}},
		}},
	}
}

// crashed is db1 without power, and its BMC with it.
func crashed() api.Status {
	s := orders()
	db1, g := &s.Nodes[0], &s.Groups[0]
	db1.RenewalAgeMS, db1.Silent, db1.FencePathOK, db1.Findings = 95_000, true, ok(false), nil
	db1.FencePaths[0] = api.FencePath{Level: 1, Device: "ipmi 10.1.0.5", Power: "unknown", Error: "no answer" + strings.Repeat(", and none again", 20), CheckAgeMS: 9000}
	db1.FencePaths[0].Code, db1.FencePaths[0].Why = problem.FenceNoAnswer, "no answer"
	g.Held, g.Holder, g.Suspect, g.Epoch, g.Since, g.Previous, g.Evidence, g.Role = false, "db2", "db1", 8, ago(92*time.Second), "db1", "", "claiming"
	g.Reason = "fencing db1 failed (unknown: no answer); trying again; if it is certainly off: solevip fence confirm db1"
	g.Blocked = "db1 is not proved off (unknown: no answer); mend its fence device, or, if it is certainly off: solevip fence confirm db1"
	g.Unprotected = []string{"no fence path to db1 works (no answer); repair it, then: solevip fence test db1"}
	s.Warnings = []string{"group mysql is blocked: " + g.Blocked, "group mysql is unprotected: " + g.Unprotected[0]}
	s.Fences = []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, Method: "ipmi 10.1.0.5", Outcome: "unknown", State: "failed", At: ago(20 * time.Second), Times: 3, Detail: "level 1: ipmi 10.1.0.5 status: no answer"}}
	s.Fences[0].Causes = problem.ListFenceCauses(problem.NewFenceCause(1, "ipmi 10.1.0.5", problem.FenceNoAnswer, ""))
	g.Verdict = down(api.Problem{
		Code: problem.NotProvedOff, Node: "db1", What: "db1 is not proved off (ipmi 10.1.0.5: no answer)",
		Remedy: "mend its fence device, or, if it is certainly off", Command: "solevip fence confirm db1",
	})
	return s
}

func down(cause api.Problem) api.Verdict { return api.Verdict{State: api.StateDown, Cause: cause} }

func alone(holder string, cause api.Problem) api.Verdict {
	return api.Verdict{State: api.StateNoFailover, UpOn: holder, Cause: cause}
}

func underWay(group, node, what string) api.Verdict {
	v := down(api.Problem{Code: problem.UnderWay, Group: group, Node: node, What: what, Remedy: "wait; if it lasts, see why", Command: "solevip status " + group, RunOn: node})
	v.Passing = true
	return v
}

// completed is a status as the daemon hands it out, with the problems that its node found.
func completed(s api.Status, own ...api.Problem) api.Status {
	for _, p := range own {
		p.ReportedBy = s.Node
		s.Problems = append(s.Problems, p)
	}
	s.Problems = tasks.Complete(s)
	return s
}

// failedOver is db1 proved off, and db2 on its own.
func failedOver() api.Status {
	s := orders()
	db1, g := &s.Nodes[0], &s.Groups[0]
	db1.RenewalAgeMS, db1.Silent, db1.Fenced, db1.Findings = 25_000, true, true, nil
	db1.Watchdog = &api.Watchdog{Armed: true, Evidence: true, TimeoutMS: 2000}
	g.Holder, g.Previous, g.Role, g.Since = "db2", "db1", "holder", ago(20*time.Second)
	g.Verdict = alone("db2", problem.NewNodeFenced("db1", ""))
	return s
}

// states are what the page is shown for, by the name of the file with what it says.
func states() map[string]api.Status {
	claimed := crashed() // a moment ago
	claimed.Groups[0].Blocked, claimed.Groups[0].Unprotected, claimed.Warnings, claimed.Nodes[0].FencePathOK = "", nil, nil, ok(true)
	claimed.Fences = []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, State: "open", At: ago(time.Second)}}
	claimed.Groups[0].Verdict = underWay("mysql", "db2", "db2 is fencing db1")

	spared := orders() // db1 lost its state directory, in a container
	g := &spared.Groups[0]
	g.Held, g.Holder, g.Suspect, g.Since, g.Previous, g.Evidence = false, "", "db1", ago(92*time.Second), "db1", ""
	g.Blocked = "db1 runs, so it is not fenced: boot db1 anew, or: solevip fence confirm db1 --former"
	g.Verdict = down(api.Problem{Code: problem.FormerDaemon, Node: "db1", What: "db1 runs, so it is not fenced", Remedy: "boot db1 anew, or", Command: "solevip fence confirm db1 --former"})

	cutOff := crashed()
	cutOff.Quorum, cutOff.Leader, cutOff.Warnings = false, "", []string{"the ledger has no leader: a majority of arb, db1, db2 must be up and reach each other"}
	cutOff.Nodes[2].Silent, cutOff.Nodes[2].RenewalAgeMS = true, 12_000
	cutOff.Groups[0].Verdict = api.Verdict{State: api.StateUnknown, Cause: api.Problem{Code: problem.NoQuorum, Node: "db2", What: "db2 has no quorum", Remedy: "start the others"}}
	cutOff = completed(cutOff, api.Problem{Code: problem.NoQuorum, What: cutOff.Warnings[0]})

	day := orders() // on which a lot is going on
	day.Maintenance = &api.Maintenance{LeftMS: 27 * 60_000}
	maintenance := api.Problem{Code: problem.Maintenance, What: "maintenance by ann (switches): nobody is fenced", Remedy: "to end it sooner", Command: "solevip maintenance off"}
	day.Problems = []api.Problem{
		{Code: problem.Other, What: "another router says: solevip fence off db1", ReportedBy: "db2"},
		{Code: problem.NodeBarred, Node: "db1", What: "db1 was fenced and came back", Remedy: "it holds nothing until", Command: "solevip fence unfence db1", ReportedBy: "db2"},
	}
	day.Groups[0].Verdict = alone("db1", maintenance)
	day.Nodes[0].Watchdog = &api.Watchdog{Armed: true, Evidence: true, TimeoutMS: 2000}
	day.Groups[0].Role, day.Groups[0].Reason = "fault", "check disk: full"
	day.Groups[0].Database = &api.Database{Primary: "db2"}
	day.Groups[0].Checks = append(day.Groups[0].Checks, api.Check{Name: "disk", State: "bad", Reason: "full"})
	day.Groups = append(day.Groups, api.Group{Name: "mail", Protection: "lease", Role: "claiming", Holder: "db2", Epoch: 3, Since: ago(4 * time.Second), Reason: "promoting", Previous: "db1", Evidence: "expired", Checks: day.Groups[0].Checks[:1]})
	day.Groups[1].Verdict = underWay("mail", "db2", "db2 has claimed it, and does not have it up")

	many := orders()
	for i := range 13 {
		g := many.Groups[0]
		g.Name = fmt.Sprintf("x%02d", i)
		if i == 7 {
			g.Held, g.Holder, g.Since, g.Reason = false, "", ago(3*time.Minute), "free; a node with a higher priority comes first"
			g.Verdict = underWay(g.Name, "db1", "no member has taken it yet")
		}
		many.Groups = append(many.Groups, g)
	}

	voter := api.Status{ // hears no adverts
		Node: "arb", Cluster: "proxies", Nodes: []api.Machine{{Name: "lb1", Role: "member", RenewalAgeMS: -1}, {Name: "arb", Role: "arbiter", RenewalAgeMS: -1}},
		Groups: []api.Group{{Name: "web", Protection: "vrrp", Role: "arbiter", Reason: "this node only votes"}},
	}
	voter.Groups[0].Verdict = api.Verdict{State: api.StateUnknown, Passing: true, Cause: api.Problem{Code: problem.VRRPUnknown, What: "arb receives no adverts of it; ask a member"}}
	arbiters := api.Status{
		Node: "arb1", Cluster: "arbiters", Quorum: true, Leader: "arb2", Nodes: []api.Machine{{Name: "arb1", Role: "arbiter", RenewalAgeMS: 10, Voter: ok(true)}, {Name: "arb2", Role: "arbiter", RenewalAgeMS: 20, Voter: ok(true)}},
		Served: []api.Served{{Cluster: "shop", Nodes: []api.ServedNode{{Name: "s1", RenewalAgeMS: 400, Holds: []string{"web", "db"}}, {Name: "s2", RenewalAgeMS: -1}}}},
	}
	whole := orders() // as the arbiter sees it, by what the members have published
	whole.Node = "arb"
	whole.Nodes[0] = api.Machine{Name: "db1", Role: "member", Voter: ok(true),
		Findings: &api.Findings{CanFence: map[string]bool{"db2": false},
			Problems: problem.FromTexts("cluster.insecure is on", "mail can't be sent")}}
	whole.Nodes[1].Findings = &api.Findings{CanFence: map[string]bool{"db1": true},
		Problems: problem.FromTexts("mail can't be sent"), MoreWarnings: 2}
	whole.Nodes[1].Ineligible = map[string]string{"mysql": "check disk: full"}
	whole.History = []api.Change{
		{At: ago(50 * time.Hour), Groups: []string{"mysql"}, Count: 1, Epoch: 7, From: "db2", To: "db1", Why: "switchover to db1", DownMS: 12},
		{At: ago(99 * time.Hour), Groups: []string{"a", "b"}, Count: 900, From: "db1", To: "db2", Why: "db1 stopped responding", DownMS: 4200},
	}
	whole.Groups[0].Verdict = alone("db1", api.Problem{
		Code: problem.NodeIneligible, Group: "mysql", Node: "db2", What: "db2 can't hold it: check disk: full", Remedy: "mend that; for details", Command: "solevip status mysql", RunOn: "db2",
	})
	services := orders()
	services.Groups[0].Services = []api.Service{
		{Kind: "mount", Name: "/srv", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceRunning, Pending: "changed"}, {Node: "db2", State: api.ServiceStopped, Note: "ended rsync"}}},
		{Kind: "unit", Name: "nfs.service", Members: []api.ServiceMember{
			{Node: "db1", State: api.ServiceRunning, Restarts: 1, LastError: "killed"}, {Node: "db2", State: api.ServiceRunning, Stray: true, StopFailed: true},
		}},
		{Kind: "agent", Name: "new", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceProbing, Pending: "added"}, {Node: "db2", State: api.ServiceInvalid, Reason: "not installed"}}},
		{Kind: "addresses", Name: "addresses", Members: []api.ServiceMember{{Node: "db1", State: api.ServiceRunning}, {Node: "db2", State: api.ServiceUnreported}}},
	}
	services.Groups[0].Verdict = alone("db1", api.Problem{Code: problem.ServiceStuck, What: "nfs.service does not stop on db2", Remedy: "stop it"})
	failsafe := orders()
	failsafe.Quorum, failsafe.Nodes[0].Failsafe, failsafe.Groups = false, true, failsafe.Groups[:1]
	failsafe.Groups[0].Failsafe, failsafe.Groups[0].Verdict = true, alone("db1", verdict.HeldWithoutLedger("db1"))
	return map[string]api.Status{
		"services": completed(services), "failsafe": completed(failsafe),
		"whole": completed(whole, problem.FromTexts("cluster.insecure is on")...), "healthy": completed(orders()), "failed-over": completed(failedOver()),
		"claimed": completed(claimed), "blocked": completed(crashed()), "spared": completed(spared), "cut-off": cutOff, "busy": completed(day),
		"many": completed(many), "voter": completed(voter), "arbiters": completed(arbiters),
	}
}

// truth is the part of the page that a status decides.
func truth(page string) string {
	_, page, _ = strings.Cut(page, "</style>\n</head>\n")
	page, _, _ = strings.Cut(page, "<aside")
	return regexp.MustCompile(`\n{2,}`).ReplaceAllString(page, "\n")
}

func TestPage(t *testing.T) {
	for name, s := range states() {
		t.Run(name, func(t *testing.T) {
			v := newView(s, three)
			golden.Compare(t, "testdata/"+name+".html", "<title>"+v.Title()+"</title>\n"+truth(string(render(v))))
		})
	}
}

// TestWhatOthersSayIsText has operators, devices and other routers say what would be markup, or a command.
func TestWhatOthersSayIsText(t *testing.T) {
	tags := func(s api.Status) []string {
		return regexp.MustCompile(`<[^>]*>`).FindAllString(string(render(newView(s, three))), -1)
	}
	said := func(words string) api.Status {
		s := crashed()
		s.Cluster, s.Node, s.Leader, s.Version, s.Nodes[0].Name, s.Nodes[0].Role = words, words, words, words, words, words
		s.Nodes[0].FencePaths[0].Device, s.Nodes[0].FencePaths[0].Error = words, words
		s.Warnings = append(s.Warnings, words)
		g := &s.Groups[0]
		g.Name, g.Holder, g.Suspect, g.Previous, g.Evidence, g.Reason, g.Blocked = words, words, words, words, words, words, words
		g.Verdict = down(api.Problem{Code: problem.Other, What: words, Remedy: words, Command: words, RunOn: words})
		g.Database = &api.Database{Primary: words, Standby: words}
		g.Services = []api.Service{{Kind: words, Name: words, Members: []api.ServiceMember{
			{Node: words, State: api.ServiceState(words), Reason: words, LastError: words + ".", Note: words, Pending: words},
		}}}
		g.Checks[0] = api.Check{Name: words, State: words, Reason: words}
		s.Fences[0] = api.Fence{Target: words, By: words, Group: words, Method: words, Outcome: words, Evidence: words, At: s.Fences[0].At}
		s.VirtualServers = []api.VirtualServer{{Name: words, RealServers: []api.RealServer{{Address: words, State: words}}}}
		s.Served = []api.Served{{Cluster: words, Nodes: []api.ServedNode{{Name: words, Holds: []string{words}}}}}
		return s
	}
	want := tags(said("nothing"))
	for _, words := range []string{
		`<script>alert(1)</script>`, `"><img src=x onerror=alert(1)>`, `'><svg onload='alert(1)`, `</title><script>alert(1)</script>`, `{{.}}`, `<!--`, `</style><style>*{display:none}`, "\x00\xff",
	} {
		if diff := cmp.Diff(want, tags(said(words))); diff != "" {
			t.Errorf("%q changes the page:\n%s", words, diff)
		}
	}
	s := orders()
	s.Warnings = []string{"a router says: solevip fence off db1", "a device says: solevip fence confirm db1", "x: solevip fence test db1; reboot"}
	for _, x := range newView(s, three).Tasks {
		if x.Command != "" {
			t.Errorf("%q is offered as a command", x.Command)
		}
	}
}

func TestNothingNeedsAHumanOnlyWhereAllIsGreen(t *testing.T) {
	for name, spoil := range map[string]func(*api.Status){
		"a start is under way":         func(s *api.Status) { s.Groups[0].Verdict = underWay("mysql", "db1", "db1 has claimed it") },
		"a cause has no remedy":        func(s *api.Status) { s.Groups[0].Verdict = down(api.Problem{Code: problem.Other, What: "why"}) },
		"the verdict is unknown":       func(s *api.Status) { s.Groups[0].Verdict.State = api.StateUnknown },
		"the ledger has no spare vote": func(s *api.Status) { s.Nodes[2].Voter = ok(false) },
		"maintenance is on":            func(s *api.Status) { s.Maintenance = &api.Maintenance{} },
		"a check is bad":               func(s *api.Status) { s.Groups[0].Checks[0].State = "bad" },
		"a database has no partner":    func(s *api.Status) { s.Groups[0].Database = &api.Database{Primary: "db1"} },
		"a real server is down": func(s *api.Status) {
			s.VirtualServers = []api.VirtualServer{{Quorum: true, RealServers: []api.RealServer{{State: api.ServerDown}}}}
		},
	} {
		s := orders()
		spoil(&s)
		if human := Summarize(completed(s), three).Human; human.Class == "yes" || human.Text == "Nothing needs attention" {
			t.Errorf("%s: %v", name, human)
		}
	}
}

func TestALedgerKeptElsewhereIsGreenOnlyWithAllItsServers(t *testing.T) {
	s := orders()
	for i := range s.Nodes {
		s.Nodes[i].Voter = nil
	}
	whole, hurt := Summarize(completed(s), three), Summarize(completed(s, api.Problem{Code: problem.EtcdMemberUnreachable}), three)
	if whole.Quorum.Class != "yes" || hurt.Quorum.Class == "yes" {
		t.Errorf("with all servers: %v; without one: %v", whole.Quorum, hurt.Quorum)
	}
}
