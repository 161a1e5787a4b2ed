package sim

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
)

// exceptionStories bring about the exceptions that few storms need.
var exceptionStories = []story{
	{"two virtual machines reboot and swap groups", under(fenced, unattended, two, twoGroups), rebootAndSwapGroups},
	{"the standby is stopped while no other replicates", threeMembers(goesAlone), ofTrio(trio.stopsLastStandby)},
	{"a failed start is repaired", under(fenced, observed, two), failedStartIsRepaired},
	{"only a member that can't start reaches the device", under(fenced, observed, two, three), failedMemberFences},
}

func TestExceptionStories(t *testing.T) { playAll(t, exceptionStories, storySeeds(1)) }

// rebootAndSwapGroups has each machine wait for the fence of the other's previous boot.
func rebootAndSwapGroups(w *World) {
	first := w.begun()
	if w.Found != "" {
		return
	}
	second := w.others(first)[0]
	w.check(first, "g2", false)
	w.awaits("each node has one group", func() bool { return second.answers("g2") })
	w.loseDevices() // until both have taken their groups
	for _, n := range w.nodes {
		n.cutPower()
		w.check(n, "g1", n == second)
		w.check(n, "g2", n == first)
		n.boot()
	}
	w.awaits("each node has the other's group", func() bool {
		groups := w.ledger.record.Groups
		return groups["g1"].Holder == second.bootID() && groups["g2"].Holder == first.bootID()
	})
	w.runTo(w.now + w.plan.TTL)
	first.bmc.heal()
	second.bmc.heal()
	w.awaits("a group is up", func() bool { return second.answers("g1") || first.answers("g2") })
}

// stopsLastStandby loses the command that begins a replacement, so the standby keeps its role.
func (t trio) stopsLastStandby() {
	t.ledger.delays = func(c arbiter.Command, _ func()) bool {
		_, drops := c.(arbiter.Alone)
		return drops && t.former.stoppedAt == 0
	}
	t.retireStandby()
	t.reach("the replacement begins", func() bool { return t.primary.replacing.by != nil })
	t.cutNominee()
	t.reach("the replacement fails", func() bool { return t.primary.replacing.failed })
	t.former.orderStop(time.Second)
	t.reach("commits no longer wait", func() bool { return !t.primary.waits })
	t.recovers()
}

// failedStartIsRepaired is a repair that no status can see before the next start.
func failedStartIsRepaired(w *World) {
	_, backup := w.troubleBackup("failed start")
	backup.promotesFail = false
	w.judgeVerdicts()
}

// failedMemberFences has one backup that can't start the group, and one that can't fence its holder.
func failedMemberFences(w *World) {
	w.troubleBackup("failed start")
	holder := w.servedOn("g1")
	if holder == nil {
		w.fail("story", "g1 is down after a failed start")
		return
	}
	for _, n := range w.others(holder) {
		if !n.promotesFail {
			n.unreached[holder.name]++
		}
	}
	w.endure()
}
