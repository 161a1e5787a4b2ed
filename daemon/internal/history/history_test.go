package history

import (
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/lasterror"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/service"
)

func TestATakeoverIsTimedAndPublishedUntilThereIsAnAnswer(t *testing.T) {
	db1, db2 := snapshottest.Boot("db1"), snapshottest.Boot("db2")
	cl := snapshottest.New(arbiter.Group{Epoch: 1, Holder: db2}).Cluster
	p := NewPublisher(time.Minute, false, NewFailures([]string{"db"}))
	var w Stopwatch
	observe := func(second time.Duration, entry arbiter.Group, serves bool) {
		snapshottest.Renew(cl, second*time.Second, "db1")
		cl.Record.Groups["db"] = entry
		p.Observe(cl, &w, "db", serves)
	}
	snapshottest.Renew(cl, time.Second, "db2")
	observe(1, arbiter.Group{Epoch: 1, Holder: db2}, false)
	observe(5, arbiter.Group{Epoch: 2, Holder: db1, Suspect: db2}, false)
	if o := w.Outage(); !o.Ongoing || o.Why != "db2 stopped responding" {
		t.Errorf("during the fence: %+v", o)
	}
	cleared := arbiter.Group{Epoch: 2, Holder: db1, Evidence: arbiter.PowerOffVerified}
	observe(7, cleared, false)
	observe(8, cleared, true)
	for _, answer := range []error{errors.New("no answer"), nil} {
		c, ok := p.Command(cl, api.Findings{}, nil)
		if all := c.History.Changes(); !ok || len(all) != 1 || all[0].WaitMS != 4000 || all[0].FenceMS != 2000 || all[0].PromoteMS != 1000 {
			t.Fatalf("published %+v", all)
		}
		p.Answered(answer)
	}
	if c, _ := p.Command(cl, api.Findings{}, nil); c.History != "" {
		t.Errorf("published again: %s", c.History)
	}
}

func TestASnapshotDoesNotFollowTheFailures(t *testing.T) {
	cl, f := snapshottest.New(arbiter.Group{}).Cluster, NewFailures([]string{"db"})
	earlier := f.Snapshot(cl)
	f.Set("db", lasterror.Last{Start: problem.Failure{Detail: "no disk"}})
	if later := f.Snapshot(cl); len(earlier[cl.Self]) != 0 || len(later[cl.Self]) != 1 {
		t.Errorf("before the failure %v, after it %v", earlier, later)
	}
}

func TestServicesArePublishedOnceAndShownWhileTheirNodeRenews(t *testing.T) {
	snap, p, services := snapshottest.New(arbiter.Group{}), NewPublisher(time.Minute, false, NewFailures(nil)), NewServices(nil)
	cl, g := snap.Cluster, snap.Group("db")
	g.Services.Items = []service.ItemReport{{Kind: service.KindAddresses}}
	publishes := func() bool {
		snap.Services = services.Snapshot(cl, snap.Groups)
		c, ok := p.Command(cl, api.Findings{}, services.Pack(snap))
		cl.Record.Findings = map[string]string{"db1": c.Findings}
		return ok
	}
	if first, again := publishes(), publishes(); !first || again {
		t.Errorf("published at first: %v; without a change: %v", first, again)
	}
	if g.Machine.Up = true; !publishes() {
		t.Error("the addresses came up unpublished")
	}
	_, idle := p.Wake(cl.Now)
	p.Hurry()
	if _, hurried := p.Wake(cl.Now); idle || !hurried {
		t.Errorf("the loop wakes when idle: %v; when hurried: %v", idle, hurried)
	}
	cl.Self = "db2"
	snapshottest.Renew(cl, time.Second, "db1")
	if got := services.Snapshot(cl, nil)["db1"]["db"].Items; len(got) != 1 || got[0].State != service.Running {
		t.Errorf("db2 sees %+v", got)
	}
	if cl.Now = time.Minute; services.Snapshot(cl, nil)["db1"] != nil {
		t.Error("a silent node's report is shown")
	}
}

func TestADatabasesFailoverKeepsItsFork(t *testing.T) {
	db1, db2 := snapshottest.Boot("db1"), snapshottest.Boot("db2")
	cl := snapshottest.New(arbiter.Group{Epoch: 1, Holder: db2}).Cluster
	p := NewPublisher(time.Minute, false, NewFailures([]string{"db"}))
	var w Stopwatch
	promoted := arbiter.Data{Primary: "db1", Former: "db2", Epoch: 2, Position: "0-1-42"}
	for i, entry := range []arbiter.Group{
		{Epoch: 1, Holder: db2},
		{Epoch: 2, Holder: db1, Suspect: db2},
		{Epoch: 2, Holder: db1, Evidence: arbiter.PowerOffVerified, Data: promoted},
	} {
		snapshottest.Renew(cl, time.Duration(1+4*i)*time.Second, "db1")
		cl.Record.Groups["db"] = entry
		p.Observe(cl, &w, "db", entry.Data.Known())
	}
	c, _ := p.Command(cl, api.Findings{}, nil)
	if all := c.History.Changes(); len(all) != 1 || all[0].Fork != promoted.Position {
		t.Errorf("published %+v", all)
	}
}
