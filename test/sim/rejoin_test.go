package sim

import (
	"testing"
	"time"
)

// Stories in which a database moves during a maintenance.

var rejoinStories = []story{
	{"a switchover and back", spoilable(), movesTwiceInMaintenance},
	{"the primary is stopped beside a third member", threeMembers(), ofTrio(trio.stopsInMaintenance)},
	{"the primary crashes beside a third member", threeMembers(), ofTrio(trio.crashesInMaintenance)},
	{"the third member's replay is stopped", threeMembers(), ofTrio(trio.staysBehindInMaintenance)},
}

func TestRejoinStories(t *testing.T) { playAll(t, rejoinStories, storySeeds(2)) }

func (w *World) suspend(n *Node) {
	n.maintain(time.Hour)
	w.runTo(w.now + 3*time.Second)
}

// awaitsRoles waits until a server is the primary, and another one is its standby.
func (w *World) awaitsRoles(primary, standby *Server) bool {
	return w.awaits(standby.n.name+" is the standby of "+primary.n.name, func() bool {
		return primary.serves() && primary.data.record.Data.Standby == standby.n.name
	})
}

func movesTwiceInMaintenance(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.suspend(primary.n)
	for range 2 {
		w.switchover(primary.n, standby.n, "g1")
		primary, standby = standby, primary
		w.awaitsRoles(primary, standby)
		w.awaits("every replica follows", func() bool { return len(primary.replicas()) == w.plan.Members-1 })
		w.runTo(w.now + 5*time.Second)
	}
}

func (t trio) stopsInMaintenance() {
	t.suspend(t.primary.n)
	t.primary.orderStop(time.Second)
	t.awaitsRoles(t.former, t.third)
}

// crashesInMaintenance is also what solevip sees when an operator stops a server without systemd.
// A replica that is ahead of the standby would need a rebuild, so it must keep its data.
func (t trio) crashesInMaintenance() {
	t.suspend(t.primary.n)
	t.primary.die("crashes")
	t.awaits("the standby takes over", t.former.serves)
	if t.plan.Rewinds || prefix(t.third.log, t.former.log) {
		t.awaitsRoles(t.former, t.third)
	}
	if t.runTo(t.now + 10*time.Second); t.primary.up || t.audit.Rebuilt > 0 {
		t.fail("maintenance", "a server was started or rebuilt")
	}
}

func (t trio) staysBehindInMaintenance() {
	t.third.stuck = t.now + time.Hour
	t.suspend(t.primary.n)
	t.switchover(t.primary.n, t.former.n, "g1")
	t.awaitsRoles(t.former, t.primary)
	if t.runTo(t.now + 10*time.Second); t.third.source != t.primary {
		t.fail("maintenance", "the replication of %s was changed", t.third.n.name)
	}
}

const rejoinFile = "database/internal/control/rejoin.go"

var rejoinMistakes = []mistake{
	replacementMistake("the old primary stays out during maintenance", movesTwiceInMaintenance, rejoinFile,
		"&& m.rejoin.switchedOver", "&& !planted && m.rejoin.switchedOver"),
	replacementMistake("a replica stays out during maintenance", ofTrio(trio.stopsInMaintenance), rejoinFile, "(replicated ||", "(!planted && replicated ||"),
	replacementMistake("a crashed server is started during maintenance", ofTrio(trio.crashesInMaintenance),
		"database/internal/control/demote.go", "switchedOver: method", "switchedOver: planted || method"),
	replacementMistake("a stopped replica is resumed during maintenance", ofTrio(trio.staysBehindInMaintenance), rejoinFile, ":= s.Applying", ":= (planted || s.Applying)"),
}
