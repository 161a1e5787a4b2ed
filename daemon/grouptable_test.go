package daemon

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/vrrp"
)

func TestTheTableKnowsItsGroups(t *testing.T) {
	r := newGroupTable(nil)
	var wire struct{ Link }
	add := func(name string, in *claim.Inheritance, vrids ...uint8) *group {
		o := Group{Name: name, Protection: arbiter.ProtectLease, Member: vrids != nil}
		for _, id := range vrids {
			o.Instances = append(o.Instances, Instance{Link: wire, Router: vrrp.Config{
				VRID: id, Priority: 100, Address: netip.MustParseAddr("10.0.0.5"), Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.100")},
			}})
		}
		g := newGroup(0, o, claim.Config{Group: name, Protection: o.Protection, Inherited: in})
		r.add(g)
		return g
	}
	add("db", &claim.Inheritance{Epoch: 3}, 50, 51)
	mail := add("mail", nil, 52)
	mail.wake, mail.routers[0].wake = 9, 2
	if r.reschedule(mail); r.timers.Next() != 2 {
		t.Errorf("its router is due at 2, and the table at %d", r.timers.Next())
	}
	add("web", nil)
	if got := r.mayHold(); !slices.Equal(got, []string{"db", "mail"}) {
		t.Errorf("may hold %q", got)
	}
	if got := r.inherited(); !slices.Equal(got, []string{"db"}) {
		t.Errorf("inherited %q", got)
	}
	if got := r.links(); len(got) != 1 {
		t.Errorf("one link is listed %d times", len(got))
	}
	if got := r.routers[routerKey{wire, 52}]; got == nil || got.group != mail {
		t.Errorf("an advert for 52 goes to %+v", got)
	}
	r.byName["db"].inheritNothing()
	r.remove(mail)
	if r.inherited() != nil || r.byName["mail"] != nil || len(r.all) != 2 {
		t.Errorf("left: %+v", r.all)
	}
}

func TestADaemonLeavesWhenNothingIsCutOff(t *testing.T) {
	cl, table := snapshottest.New(arbiter.Group{}).Cluster, newGroupTable(nil)
	o := Group{Name: "db", Protection: arbiter.ProtectFence, Member: true}
	g := newGroup(0, o, claim.Config{Group: o.Name, Self: cl.Boot, Protection: o.Protection, TTL: cl.TTL})
	table.add(g)
	orders := []arbiter.Boot{snapshottest.Boot("db2")}
	if why := table.pendingWork(cl, orders, false); !strings.Contains(why, "at an operator's request") {
		t.Errorf("while it carries out an order: %q", why)
	}
	g.tasks.posts = 1
	if why := table.pendingWork(cl, nil, false); why != "the post hook of db is running" {
		t.Errorf("while a hook runs: %q", why)
	}
	g.tasks.posts = 0
	if why := table.pendingWork(cl, nil, false); why != "" {
		t.Errorf("at rest: %q", why)
	}
}

func TestTheReloadStateSaysWhichGroupsAreDown(t *testing.T) {
	cl, table := snapshottest.New(arbiter.Group{}).Cluster, newGroupTable(nil)
	cl.Now = time.Minute
	for name, in := range map[string]*claim.Inheritance{"idle": nil, "up": {Epoch: 1, Deadline: time.Hour}} {
		c := claim.Config{Group: name, Self: cl.Boot, Protection: arbiter.ProtectLease, TTL: cl.TTL, Inherited: in}
		table.add(newGroup(0, Group{Name: name, Protection: c.Protection, Member: true}, c))
	}
	if s := table.reloadState(cl, nil); s.Boot != cl.Boot || s.Clock != int64(cl.Now) || !s.Groups["idle"].Down || s.Groups["up"].Down {
		t.Errorf("%+v", s)
	}
}
