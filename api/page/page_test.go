package page

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/golden"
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
			{Name: "db1", Role: "member", BeatAgeMS: 60, FencePathOK: ok(true), FencePaths: []api.FencePath{{Level: 1, Device: "ipmi 10.1.0.5", OK: true, Power: "on", CheckAgeMS: 31_000}}},
			{Name: "db2", Role: "member", BeatAgeMS: 440},
			{Name: "arb", Role: "arbiter", BeatAgeMS: 700},
		},
		Groups: []api.Group{{
			Name: "mysql", Protection: "fence", Role: "backup", Holder: "db1", Held: true, Epoch: 7, Since: ago(50 * time.Hour), Reason: "db1 holds it and renews",
			Addresses: []string{"10.0.0.100/24"}, Evidence: "released", Previous: "db2", Checks: []api.Check{{Name: "link eth0", State: "good"}},
		}},
	}
}

// crashed is db1 without power, and its BMC with it.
func crashed() api.Status {
	s := orders()
	db1, g := &s.Nodes[0], &s.Groups[0]
	db1.BeatAgeMS, db1.Silent, db1.FencePathOK = 95_000, true, ok(false)
	db1.FencePaths[0] = api.FencePath{Level: 1, Device: "ipmi 10.1.0.5", Power: "unknown", Error: "no answer" + strings.Repeat(", and none again", 20), CheckAgeMS: 9000}
	g.Held, g.Holder, g.Suspect, g.Epoch, g.Since, g.Previous, g.Evidence, g.Role = false, "db2", "db1", 8, ago(92*time.Second), "db1", "", "claiming"
	g.Reason = "fencing db1 failed (unknown: no answer); trying again; if it is certainly off: solevip fence confirm db1"
	g.Blocked = "db1 is not proved off (unknown: no answer); mend its fence device, or, if it is certainly off: solevip fence confirm db1"
	g.Unprotected = []string{"no fence path to db1 works (no answer); repair it, then: solevip fence test db1"}
	s.Warnings = []string{"group mysql is blocked: " + g.Blocked, "group mysql is unprotected: " + g.Unprotected[0]}
	s.Fences = []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, Method: "ipmi 10.1.0.5", Outcome: "unknown", State: "failed", At: ago(20 * time.Second), Times: 3}}
	return s
}

// states are what the page is shown for, by the name of the file with what it says.
func states() map[string]api.Status {
	claimed := crashed() // a moment ago
	claimed.Groups[0].Blocked, claimed.Groups[0].Unprotected, claimed.Warnings, claimed.Nodes[0].FencePathOK = "", nil, nil, ok(true)
	claimed.Fences = []api.Fence{{Target: "db1", By: "db2", Group: "mysql", Epoch: 8, State: "open", At: ago(time.Second)}}

	spared := orders() // db1 lost its state directory, in a container
	g := &spared.Groups[0]
	g.Held, g.Holder, g.Suspect, g.Since, g.Previous, g.Evidence = false, "", "db1", ago(92*time.Second), "db1", ""
	g.Blocked = "db1 runs, so it is not fenced: boot db1 anew, or: solevip fence confirm db1 --former"
	g.Reason, spared.Warnings = g.Blocked, []string{"group mysql is blocked: " + g.Blocked}

	cutOff := crashed()
	cutOff.Quorum, cutOff.Leader, cutOff.Warnings = false, "", []string{"the ledger has no leader: a majority of arb, db1, db2 must be up and reach each other"}
	cutOff.Nodes[2].Silent, cutOff.Nodes[2].BeatAgeMS = true, 12_000

	day := orders() // on which a lot is going on
	day.Maintenance = &api.Maintenance{LeftMS: 27 * 60_000}
	day.Warnings = []string{
		"maintenance by ann (switches): nobody is fenced; to end it sooner: solevip maintenance off",
		"db1 was fenced and came back; it holds nothing until: solevip fence unfence db1",
		"another router says: solevip fence off db1",
	}
	day.Nodes[0].Watchdog = &api.Watchdog{Armed: true, Evidence: true, TimeoutMS: 2000}
	day.Groups[0].Role, day.Groups[0].Reason = "fault", "check disk: full"
	day.Groups[0].Database = &api.Database{Writer: "db2"}
	day.Groups[0].Checks = append(day.Groups[0].Checks, api.Check{Name: "disk", State: "bad", Reason: "full"})
	day.Groups = append(day.Groups, api.Group{Name: "mail", Protection: "lease", Role: "claiming", Holder: "db2", Epoch: 3, Since: ago(4 * time.Second), Reason: "promoting", Previous: "db1", Evidence: "expired", Checks: day.Groups[0].Checks[:1]})

	many := orders()
	for i := range 13 {
		g := many.Groups[0]
		g.Name = fmt.Sprintf("x%02d", i)
		if i == 7 {
			g.Held, g.Holder, g.Since, g.Reason = false, "", ago(3*time.Minute), "free; a node with a higher priority comes first"
		}
		many.Groups = append(many.Groups, g)
	}

	voter := api.Status{ // hears no adverts
		Node: "arb", Cluster: "proxies", Nodes: []api.Machine{{Name: "lb1", Role: "member", BeatAgeMS: -1}, {Name: "arb", Role: "arbiter", BeatAgeMS: -1}},
		Groups: []api.Group{{Name: "web", Protection: "vrrp", Role: "arbiter", Reason: "this node only votes"}},
	}
	arbiters := api.Status{
		Node: "arb1", Cluster: "arbiters", Quorum: true, Leader: "arb2", Nodes: []api.Machine{{Name: "arb1", Role: "arbiter", BeatAgeMS: 10}, {Name: "arb2", Role: "arbiter", BeatAgeMS: 20}},
		Served: []api.Served{{Cluster: "shop", Nodes: []api.ServedNode{{Name: "s1", BeatAgeMS: 400, Holds: []string{"web", "db"}}, {Name: "s2", BeatAgeMS: -1}}}},
	}
	whole := orders() // as the arbiter sees it, by what the members have published
	whole.Node, whole.Warnings = "arb", []string{"cluster.insecure is on"}
	whole.Nodes[0] = api.Machine{Name: "db1", Role: "member", Findings: &api.Findings{CanFence: map[string]bool{"db2": false}, Warnings: []string{"cluster.insecure is on", "mail can't be sent"}}}
	whole.Nodes[1].Findings = &api.Findings{CanFence: map[string]bool{"db1": true}, Warnings: []string{"mail can't be sent"}, MoreWarnings: 2}
	whole.Nodes[1].Unfit = map[string]string{"mysql": "check disk: full"}
	whole.History = []api.Change{
		{At: ago(50 * time.Hour), Groups: []string{"mysql"}, Count: 1, Epoch: 7, From: "db2", To: "db1", Why: "switchover to db1", DownMS: 12},
		{At: ago(99 * time.Hour), Groups: []string{"a", "b"}, Count: 900, From: "db1", To: "db2", Why: "db1 stopped responding", DownMS: 4200},
	}
	return map[string]api.Status{"whole": whole, "healthy": orders(), "claimed": claimed, "blocked": crashed(), "spared": spared, "cut-off": cutOff, "busy": day, "many": many, "voter": voter, "arbiters": arbiters}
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
		g.Database = &api.Database{Writer: words, Partner: words}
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
	for _, x := range tasks(s) {
		if x.Command != "" {
			t.Errorf("%q is offered as a command", x.Command)
		}
	}
}
