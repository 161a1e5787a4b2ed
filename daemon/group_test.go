package daemon

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/health"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/vrrp"
)

func TestEachActionHasItsHookFacts(t *testing.T) {
	o := Group{Name: "db", Protection: arbiter.ProtectVRRP}
	g := newGroup(0, o, claim.Config{Group: "db", Protection: o.Protection})
	for _, a := range []claim.Action{claim.Promote{}, claim.Demote{Epoch: 3}, claim.Announce{}} {
		if facts := g.hookFacts(time.Hour, a, &Options{Node: "db1"}); facts.Node != "db1" || facts.DeadlineMS != 0 {
			t.Errorf("%T: the hook gets %+v", a, facts)
		}
	}
}

func TestDecisionsAreToldWithoutReadingsOfTheClock(t *testing.T) {
	text := describe(40*time.Hour, claim.Bind{})
	if strings.Contains(text, "until") || !strings.Contains(text, "for ") {
		t.Errorf("%q", text)
	}
}

func TestAGroupThatWasFitOrUpHasStarted(t *testing.T) {
	g := newGroup(0, Group{StartDelay: time.Minute}, claim.Config{})
	g.fit.startAt = time.Hour
	if f := g.fitnessFacts(0); f.Started || f.StartDelay != time.Minute {
		t.Errorf("a new group: %+v", f)
	}
	g.fit.wasFit = true
	inherited := newGroup(0, Group{}, claim.Config{Inherited: &claim.Inheritance{}})
	if !g.fitnessFacts(0).Started || !inherited.fitnessFacts(0).Started {
		t.Error("a group that was fit, or is inherited, waits like a new one")
	}
}

func TestASnapshotDoesNotFollowItsGroup(t *testing.T) {
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	in := Instance{Router: vrrp.Config{VRID: 1, Priority: 100, Address: one, Addresses: []netip.Addr{two}}}
	g := newGroup(0, Group{Name: "db", Member: true, Instances: []Instance{in}}, claim.Config{})
	g.fit.checks = []health.CheckState{{}}
	g.routers[0].noteSender(two, 1)
	s := g.snapshot(&snapshot.Cluster{})
	g.fit.checks[0].Why = "later"
	g.routers[0].noteSender(two, 2)
	if s.Checks[0].Why != "" || s.Routers[0].Senders[0].At != 1 {
		t.Errorf("it has changed: %+v", s)
	}
}
