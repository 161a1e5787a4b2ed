package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

// site is what db1 knows while db2 holds the group "db", whose only item is "nfs".
type site struct {
	*snapshot.Snapshot
	local snapshot.Local
}

func newSite() *site {
	s := &site{Snapshot: snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")})}
	cl, g := s.Cluster, s.Group("db")
	cl.Health.Quorum, cl.Paths, cl.Record.Findings = true, map[string]snapshot.FencePath{"db2": {}}, map[string]string{}
	g.Machine.Group, g.Config.Services = cl.Record.Groups["db"], service.List{{Kind: service.KindUnit, Name: "nfs"}, {Kind: service.KindAddresses}}
	s.Services = map[string]findings.Reports{}
	for node, state := range map[string]service.State{"db1": service.Stopped, "db2": service.Running, "db3": service.Stopped} {
		is := service.Result{State: state}
		s.Services[node] = findings.Reports{"db": {Items: []service.ItemReport{{Kind: service.KindUnit, Name: "nfs", Result: is}, {Kind: service.KindAddresses, Result: is}}}}
		cl.Record.Findings[node] = findings.Encode(api.Findings{}, nil, nil, snapshottest.Boot(node))
	}
	snapshottest.Renew(cl, time.Second, "db1", "db2", "db3")
	return s
}

func (s *site) nfs(node string) *service.ItemReport { return &s.Services[node]["db"].Items[0] }

func (s *site) change(node string, f func(*arbiter.Node, *service.Report)) {
	n, r := s.Cluster.Record.Nodes[node], s.Services[node]["db"]
	f(&n, &r)
	s.Cluster.Record.Nodes[node], s.Services[node]["db"] = n, r
	snapshottest.Renew(s.Cluster, s.Cluster.Now, node)
}

func (s *site) die() {
	s.nfs("db2").State, s.nfs("db2").LastError = service.Stopped, "killed"
	s.change("db2", func(n *arbiter.Node, r *service.Report) { n.Down, r.Down = "db", "nfs" })
}

func (s *site) probe(p arbiter.Probe) {
	s.nfs("db3").Stray = p == arbiter.Stray
	s.change("db3", func(n *arbiter.Node, _ *service.Report) { n.Probes = arbiter.Probes(map[string]arbiter.Probe{"db": p}) })
}

func (s *site) silence() {
	snapshottest.Renew(s.Cluster, time.Minute, "db1", "db2")
	delete(s.Services, "db3")
}

func (s *site) fence() { s.change("db3", func(n *arbiter.Node, _ *service.Report) { n.Fenced = true }) }

func (s *site) vrrp() {
	s.Group("db").Config.Protection, s.Group("db").Routers = arbiter.ProtectVRRP, []snapshot.Router{{}}
}

func (s *site) status() api.Status {
	return Build(s.Snapshot, &s.local, Details{Ledger: s.Cluster.Health})
}

func TestVerdictsAndTasksOfServices(t *testing.T) {
	const ready, alone = "✓ db is up on db2; db1 can take over", "! db is up on db2; no failover is possible: "
	for name, tt := range map[string]struct {
		change   func(*site)
		headline string   // its beginning
		code     api.Code // of the only task; "" for none
		command  string
	}{
		"all is well":  {func(*site) {}, ready, "", ""},
		"an old error": {func(s *site) { s.nfs("db2").LastError, s.nfs("db2").Restarts = "killed", 1 }, ready, "", ""},
		"it has died":  {(*site).die, "✕ db is down: nfs has failed on db2 (killed)", problem.ServiceDown, "journalctl -eu nfs"},
		"it has died under vrrp": {
			func(s *site) { s.vrrp(); s.die() }, "✕ db is down: nfs has failed on db2", problem.ServiceDown, "journalctl -eu nfs"},
		"adverts prove no service": {func(s *site) { s.vrrp(); delete(s.Services, "db2") }, "? db is up on db2; VRRP does not show", "", ""},
		"a first start after an old error": {
			func(s *site) { s.die(); s.nfs("db2").Action = service.Starting }, "✕ db is down: db2 is starting nfs", problem.UnderWay, "solevip status db"},
		"it was stopped in a maintenance": {
			func(s *site) {
				s.die()
				s.Maintenance = snapshot.Maintenance{Entry: arbiter.Maintenance{On: true}, Until: time.Hour}
			},
			"✕ db is down: nfs is not running on db2, and is not restarted", problem.ServiceDown, "solevip maintenance off"},
		"the holder can't tell":    {func(s *site) { s.nfs("db2").State = service.Unknown }, "? can't tell", problem.ServiceUnknown, "journalctl -eu nfs"},
		"a third member lacks it":  {func(s *site) { s.nfs("db3").State = service.Invalid }, ready, problem.ServiceInvalid, "solevip check"},
		"a third member probes":    {func(s *site) { s.probe(arbiter.Probing) }, alone + "db3 is still checking", problem.UnderWay, "solevip status db"},
		"it fell silent meanwhile": {func(s *site) { s.probe(arbiter.Probing); s.silence() }, ready, "", ""},
		"a stray":                  {func(s *site) { s.probe(arbiter.Stray) }, alone + "nfs is running on db3", problem.ServiceStray, "journalctl -eu nfs"},
		"a stray that stays, and its alarm": {func(s *site) {
			s.probe(arbiter.Stray)
			s.nfs("db3").StopFailed, s.local.Alarms = true, []api.Problem{{Code: problem.ServiceStray, Group: "db", Node: "db3"}}
		}, alone + "solevip can't stop or unmount nfs on db3", problem.ServiceStuck, "solevip fence off db3"},
		"a stray on a silent node": {
			func(s *site) { s.probe(arbiter.Stray); s.silence() }, alone + "db3 stopped responding", problem.ServiceStuck, "solevip fence confirm db3"},
		"a stray on a fenced node": {func(s *site) { s.probe(arbiter.Stray); s.fence(); s.silence() }, ready, "", ""},
		"the backups' files lack it": {func(s *site) {
			delete(s.Services, "db1")
			s.silence()
			s.change("db2", func(n *arbiter.Node, _ *service.Report) { n.Shared = "other" })
		}, alone + "db1 has a different configuration", "", ""},
		"a changed item": {func(s *site) { s.nfs("db2").Pending = service.Changed }, ready, problem.ServicePending, "solevip switchover db"},
		"an added item fails": {
			func(s *site) { s.nfs("db2").Pending, s.nfs("db2").State = service.Added, service.Invalid }, ready, problem.ServiceAdded, "journalctl -eu nfs"},
		"a former hook": {func(s *site) {
			s.change("db2", func(_ *arbiter.Node, r *service.Report) { r.FormerHook = "/old" })
		}, ready, problem.HookPending, "solevip switchover db"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite()
			tt.change(s)
			got := s.status()
			if g := got.Groups[0]; !strings.HasPrefix(g.Headline(), tt.headline) || tt.code != "" && g.Verdict.Passing != (tt.code == problem.UnderWay) {
				t.Errorf("%s; passing: %v", g.Headline(), g.Verdict.Passing)
			}
			tasks := slices.DeleteFunc(got.Problems, func(p api.Problem) bool { return !p.Code.OfServices() && p.Code != problem.UnderWay })
			if first := append(tasks, api.Problem{})[0]; len(tasks) > 1 || first.Code != tt.code || first.Command != tt.command {
				t.Errorf("the tasks are %q", tasks)
			}
		})
	}
}

func TestARestartThatAStrayBlocksHasTheStraysRemedy(t *testing.T) {
	s := newSite()
	s.die()
	s.probe(arbiter.Stray)
	s.nfs("db3").StopFailed = true
	if v := s.status().Groups[0].Verdict; v.State != api.StateDown || v.Cause.Command != "solevip fence off db3" || v.Cause.RunOn != "db1" {
		t.Errorf("%+v", v)
	}
}

func TestAColumnShowsNoStaleState(t *testing.T) {
	for want, change := range map[api.ServiceState]func(*site){
		api.ServiceRunning:    func(*site) {},
		api.ServiceNodeSilent: func(s *site) { s.Cluster.Now = time.Minute },
		api.ServiceNodeFenced: (*site).fence,
		api.ServiceUnreported: func(s *site) { s.Cluster.Health.Quorum = false },
		"":                    func(s *site) { s.vrrp(); s.Cluster.Known = false },
	} {
		s := newSite()
		s.nfs("db3").State = service.Running
		change(s)
		if got := s.status().Groups[0].Service("nfs"); got.On("db3").State != want || got.On("db1").State != api.ServiceStopped {
			t.Errorf("want %q on db3: %+v", want, got)
		}
	}
}

func TestAnItemOfAnotherFileKeepsItsPlace(t *testing.T) {
	s := newSite()
	s.change("db2", func(_ *arbiter.Node, r *service.Report) {
		r.Items = slices.Insert(r.Items, 1, service.ItemReport{Kind: service.KindUnit, Name: "smb"})
	})
	if got := s.status().Groups[0].Services[1]; got.Name != "smb" || got.On("db2").State != api.ServiceProbing || got.On("db1").State != api.ServiceUnreported {
		t.Errorf("%+v", got)
	}
}

func TestTheRestAfterAFailedStartIsNoSecondTask(t *testing.T) {
	for why, want := range map[string]int{"nfs: killed": 1, "check link is bad": 2} {
		s := newSite()
		s.silence()
		s.Group("db").Ineligible = api.Problem{Code: problem.NodeIneligible, What: why}
		s.Failures = map[string]map[string]lasterror.Last{"db1": {"db": {Start: problem.Failure{Step: problem.StepStart, Detail: "nfs: killed"}}}}
		got := s.status()
		tasks := slices.DeleteFunc(got.Problems, func(p api.Problem) bool { return p.Code != problem.NodeIneligible && p.Code != problem.PromoteFailed })
		if len(tasks) != want || got.Groups[0].Verdict.State != api.StateNoFailover {
			t.Errorf("%s: %s; the tasks are %q", why, got.Groups[0].Headline(), tasks)
		}
	}
}

func TestAnItemThatIsDownIsNotAlsoAFailedStartOnTheHolder(t *testing.T) {
	s := newSite()
	s.die()
	failed := map[string]lasterror.Last{"db": {Start: problem.Failure{Step: problem.StepStart, Detail: "nfs: killed"}}}
	s.Failures = map[string]map[string]lasterror.Last{"db1": failed, "db2": failed}
	starts := slices.DeleteFunc(s.status().Problems, func(p api.Problem) bool { return p.Code != problem.PromoteFailed })
	if len(starts) != 1 || starts[0].Node != "db1" {
		t.Errorf("the failed starts are %q", starts)
	}
}
