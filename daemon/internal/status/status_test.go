package status

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/findings"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

func TestAReasonReachesTheStatus(t *testing.T) {
	holding := claim.View{Role: claim.Holder, Up: true, Cause: api.Problem{Code: problem.ReasonHolding, What: "holding"}}
	for code, tt := range map[api.Code]struct {
		change func(*snapshot.Group)
		role   claim.Role
	}{
		problem.ReasonHolding:    {func(g *snapshot.Group) { g.Machine = holding }, claim.Holder},
		problem.ReasonContested:  {func(g *snapshot.Group) { g.Machine, g.Conflicts = holding, []api.AddressConflict{{}} }, claim.Holder},
		problem.NodeIneligible:   {func(g *snapshot.Group) { g.Ineligible = api.Problem{Code: problem.NodeIneligible, What: "no disk"} }, claim.Fault},
		problem.ReasonStartDelay: {func(g *snapshot.Group) { g.Ineligible = api.Problem{Code: problem.ReasonStartDelay, What: "wait"} }, claim.Backup},
		problem.ReasonNotAMember: {func(g *snapshot.Group) { g.Config.Member = false }, claim.Backup},
	} {
		snap := snapshottest.New(arbiter.Group{})
		tt.change(snap.Group("db"))
		if got := Build(snap, &snapshot.Local{}, Details{}).Groups[0]; got.ReasonCode != code || got.Role != string(tt.role) {
			t.Errorf("%s because of %s, want %s because of %s", got.Role, got.ReasonCode, tt.role, code)
		}
	}
}

func TestAgesAndDeadlinesCountFromTheSnapshot(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{})
	snap.Cluster.Now = 90 * time.Second
	snap.Maintenance = snapshot.Maintenance{Entry: arbiter.Maintenance{On: true}, Until: 2 * time.Minute}
	snap.Cluster.Paths = map[string]snapshot.FencePath{"db2": {Checks: []snapshot.DeviceCheck{{At: 30 * time.Second}}}}
	s := Build(snap, &snapshot.Local{}, Details{})
	if s.Maintenance == nil || s.Maintenance.LeftMS != 30_000 {
		t.Errorf("the maintenance is %+v", s.Maintenance)
	}
	if db2, db3 := s.Nodes[1], s.Nodes[2]; !*db2.FencePathOK || db2.FencePaths[0].CheckAgeMS != 60_000 || db3.FencePathOK != nil {
		t.Errorf("checked: %+v\nnot checked: %+v", db2, db3)
	}
}

func TestAGroupIsHeldWhileItsHolderRenews(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")})
	cl := snap.Cluster
	db := snap.Group("db")
	if !held(cl, db, "db2", true) {
		t.Error("its holder beats")
	}
	if held(cl, db, "db2", false) {
		t.Error("without a quorum nobody knows")
	}
	if held(cl, db, "", true) || held(cl, db, "db1", true) {
		t.Error("nobody has it, or this node, which has not brought it up")
	}
	cl.Record.Nodes["db2"] = arbiter.Node{
		Boot: arbiter.Boot{Node: "db2", Kernel: "next", Incarnation: "i"}, Renewals: 2,
	}
	if held(cl, db, "db2", true) {
		t.Error("its holder has booted since")
	}
	cl.Record.Nodes["db2"] = arbiter.Node{Boot: snapshottest.Boot("db2"), Renewals: 1}
	cl.Now = cl.SilentAt("db2")
	if held(cl, db, "db2", true) {
		t.Error("its holder is silent")
	}
}

func TestAGroupIsBlockedByASuspectThatIsNotProvedOff(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 2, Holder: snapshottest.Boot("db1"), Suspect: snapshottest.Boot("db2")})
	cl := snap.Cluster
	cl.Now = cl.SilentAt("db2")
	in := cl.Record.Groups["db"]
	if why := Blocked(cl, in).String(); why != "" {
		t.Errorf("before any fence: %q", why)
	}
	cl.Record.Fences = []arbiter.Fence{{Target: in.Suspect, State: arbiter.FenceFailed, Outcome: "unknown"}}
	if why := Blocked(cl, in).String(); !strings.Contains(why, "solevip fence confirm db2") {
		t.Errorf("after one that failed: %q", why)
	}
}

func TestDevicesThatNobodyIdentifiedAreNamed(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{})
	cl := snap.Cluster
	cl.Paths = map[string]snapshot.FencePath{"db2": {Checks: []snapshot.DeviceCheck{{Health: fence.Health{Level: 1, Device: "ipmi", Identity: "serial 7"}}}}}
	if got := unidentified(cl); len(got) != 1 {
		t.Errorf("nobody looked: %q", got)
	}
	cl.Paths["db2"].Checks[0].Health.Err = errors.New("it cuts db1")
	if got := unidentified(cl); got != nil {
		t.Errorf("it is known to be wrong: %q", got)
	}
	cl.Paths["db2"].Checks[0].Health.Err = nil
	cl.Record.Devices = map[string]map[string]arbiter.Device{"db2": {"ipmi": {Identity: "serial 7"}}}
	if got := unidentified(cl); got != nil {
		t.Errorf("it is recorded: %q", got)
	}
}

// A node publishes its findings some seconds after the ledger has recorded a fence test.
func TestAPeerDoesNotAskForAFenceTestThatHasPassed(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{})
	cl := snap.Cluster
	snapshottest.Renew(cl, time.Second, "db1", "db2")
	check := snapshot.DeviceCheck{Health: fence.Health{Level: 1, Device: "ipmi", Identity: "serial 7"}}
	cl.Paths = map[string]snapshot.FencePath{"db1": {Checks: []snapshot.DeviceCheck{check}}}
	old := api.Findings{Problems: append(unidentified(cl), needsTrial(cl, "db1", check))}
	cl.Record.Findings = map[string]string{"db2": findings.Encode(old, nil, nil, snapshottest.Boot("db2"))}
	for recorded, want := range map[string]int{"another device": 2, "ipmi": 1} {
		cl.Record.Devices = map[string]map[string]arbiter.Device{"db1": {recorded: {Identity: "serial 7"}}}
		if f := findingsOf(snap, "db2"); len(f.Problems) != want {
			t.Errorf("with %s recorded: %q", recorded, f.Warnings)
		}
	}
}

func TestADeadHolderIsNotBlamedOnAFirewall(t *testing.T) {
	snap := snapshottest.New(heldByDB2)
	g := snap.Groups[0]
	g.Machine.Group = heldByDB2
	g.Routers = []snapshot.Router{{State: vrrp.Waiting, LastAt: time.Second, DownInterval: time.Second}}
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2")
	snapshottest.Renew(snap.Cluster, 2500*time.Millisecond, "db1")
	if got := unheard(snap); got != nil {
		t.Errorf("adverts and renewals have ended together: %q", got)
	}
	snapshottest.Renew(snap.Cluster, 3*time.Second, "db1", "db2")
	if got := unheard(snap); len(got) != 1 {
		t.Errorf("only the adverts are missing: %q", got)
	}
}

func TestWatchdogThatIsNoEvidenceIsNamed(t *testing.T) {
	w := claim.NewWatchdog(3*time.Second, 2*time.Second, 0)
	if got := problem.Texts(watchdogProblems(new(w.View()), "db1", nil)); got != nil {
		t.Errorf("one that nobody needs: %q", got)
	}
	w.Step(0, claim.Need{Permit: true})
	w.Step(0, claim.Opened{Device: claim.Device{Name: "softdog", Timeout: 2 * time.Second}})
	g := snapshottest.Group("db", arbiter.ProtectFence)
	g.Config.Accept = arbiter.AcceptOf(arbiter.WatchdogAssumed)
	got := strings.Join(problem.Texts(watchdogProblems(new(w.View()), "db1", []*snapshot.Group{g})), "\n")
	for _, want := range []string{"(softdog) stops with the kernel or with the daemon", "can't be stopped (nowayout)"} {
		if !strings.Contains(got, want) {
			t.Errorf("no word of %q in %q", want, got)
		}
	}
	if s := watchdogStatus(arbiter.Watchdog{}, nil); s != nil {
		t.Errorf("another node without one: %+v", s)
	}
}

func TestABrokenFencePathShowsItsLastCheck(t *testing.T) {
	snap, fault := snapshottest.New(arbiter.Group{}), errors.New("no route")
	checks := []snapshot.DeviceCheck{{Health: fence.Health{Power: fence.PowerOn}}, {Health: fence.Health{Err: fault}}}
	snap.Cluster.Paths = map[string]snapshot.FencePath{"db2": {Fault: fault, Checks: checks}}
	db2 := Build(snap, &snapshot.Local{}, Details{}).Nodes[1]
	if good, bad := db2.FencePaths[0], db2.FencePaths[1]; *db2.FencePathOK || good.Power != "on" || bad.OK || bad.Error != "no route" {
		t.Errorf("%+v", db2)
	}
}
