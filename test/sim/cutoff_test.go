package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/proof"
)

// Stories about a third member that is cut off, and not down, while the group moves away and back.

// compareWith is how Follow begins. It stops a receiver that has connected in spite of errant writes.
func (s *Server) compareWith(source *Server) {
	s.comparedIn = s.data.record.Data.Epoch
	if s.source == source && s.hasDivergedFrom(source) {
		s.refused = true
	}
}

func (s *Server) hasDivergedFrom(source *Server) bool {
	return !prefix(slices.Concat(s.log, s.received), source.log)
}

// judgeComparison is the invariant that no promotion leaves a diverged replica in good standing. It
// takes a command that the ledger has agreed.
func (d *Data) judgeComparison(c arbiter.Command) {
	renewal, reports := c.(arbiter.Renew)
	pair, pairs := c.(arbiter.AddStandby)
	if !reports && !pairs {
		return
	}
	data := d.record.Data
	s, primary := d.named(renewal.Boot.Node+pair.Standby), d.named(data.Primary)
	if s == nil || primary == nil || !primary.writable || s.comparedIn == data.Epoch || !s.hasDivergedFrom(primary) {
		return
	}
	served, _ := d.w.ledger.record.Nodes[s.n.name].Server(d.group)
	switch side := proof.SideOf(s.n.name, served, data, true); {
	case pairs:
		d.w.fail("compared", "%s becomes the standby with errant writes", s.n.name)
	case side.Receiving && side.Trusted && side.Source == data.Primary:
		d.w.fail("compared", "%s is shown as streaming with errant writes", s.n.name)
	}
}

// cutOffAcrossMoves has the third member get writes that the standby lacks. Its receiver connects by
// itself when their source is the primary again. Meanwhile runs before that, and may restart its daemon.
func cutOffAcrossMoves(moveBack, meanwhile func(trio)) func(*World) {
	return ofTrio(func(t trio) {
		t.former.cutLink(time.Second)
		ahead := func() bool { return len(t.third.log) > len(t.former.log)+len(t.former.received) }
		if !t.reach("the third member is ahead", ahead) {
			return
		}
		old, n := t.third.copy, t.third.n
		t.third.cutLink(time.Hour)
		t.cutFromLedger(n, inbound, time.Hour) // its reports may still arrive
		if t.primary.die("crashes"); !t.awaitsRoles(t.former, t.primary) {
			return
		}
		t.runTo(t.now + 5*time.Second)
		if moveBack(t); !t.awaitsRoles(t.primary, t.former) {
			return
		}
		meanwhile(t)
		t.third.linkCut, t.third.refused = 0, false
		t.runTo(t.now + t.between(time.Second, 4*time.Second))
		if t.fix(n); t.isRebuilt(t.third, old) {
			t.retireStandby()
			t.awaitsRoles(t.primary, t.third)
		}
	})
}

func (t trio) failsBack()    { t.former.die("crashes") }
func (t trio) switchesBack() { t.switchover(t.former.n, t.primary.n, t.d.group) }

var (
	cutOffAcrossFailovers = cutOffAcrossMoves(trio.failsBack, func(trio) {})
	cutOffAndRestarted    = cutOffAcrossMoves(trio.failsBack, func(t trio) { t.third.n.restart(time.Second) })
)

// reloadsReplicas shows that a new daemon disturbs no healthy replica.
func (t trio) reloadsReplicas() {
	record, standby, third := t.d.record.Data, t.former.runID(), t.third.runID()
	t.former.n.reload()
	t.third.n.reload()
	t.runTo(t.now + 10*time.Second)
	if t.d.record.Data.Serial != record.Serial || t.former.runID() != standby || t.third.runID() != third {
		t.fail("compared", "a reload has changed the standby, or restarted a receiver")
	}
	if t.d.longestWait > plannedPause || t.primary.reported().Spare == "" {
		t.fail("compared", "commits have waited for %v, or there is no spare", t.d.longestWait)
	}
}

// keepsOwnTable gives the third member a table that is in no log. Its machine is then off until the
// primary has created more tables, and purged its log. Noticed is how long its daemon runs before that.
func keepsOwnTable(noticed time.Duration, created int) func(*World) {
	return ofTrio(func(t trio) {
		old := t.third.copy
		t.third.tables, t.third.ownTables = 1, 1
		t.runTo(t.now + noticed)
		t.third.n.halt("machine crashes")
		t.runTo(t.now + 5*time.Second)
		t.primary.tables, t.former.tables, t.primary.purged = created, created, len(t.former.log)
		t.third.n.boot()
		t.third.n.start()
		t.staysAsItIs(t.third)
		t.third.tables, t.third.ownTables = 0, 0
		t.isRebuilt(t.third, old)
	})
}

var (
	keepsNoticedTable   = keepsOwnTable(3*time.Second, 2)
	keepsUnnoticedTable = keepsOwnTable(0, 0)
)

func TestCutOffMember(t *testing.T) {
	playAll(t, []story{
		{"two failovers", cannotRewind, cutOffAcrossFailovers},
		{"a failover and a switchover", cannotRewind, cutOffAcrossMoves(trio.switchesBack, func(trio) {})},
		{"its daemon restarts", cannotRewind, cutOffAndRestarted},
		{"a reload of healthy replicas", threeMembers(), ofTrio(trio.reloadsReplicas)},
	}, storySeeds(2))
}

func TestOnlyCopy(t *testing.T) {
	playAll(t, []story{
		{"a table was noticed before a reboot", rebuildsOnMissingLog, keepsNoticedTable},
		{"a table was never compared", rebuildsOnMissingLog, keepsUnnoticedTable},
	}, storySeeds(2))
}

const compareFile = "database/internal/control/compare.go"

var cutOffMistakes = []mistake{
	{name: "a connected replica is not compared", in: cannotRewind, play: cutOffAndRestarted, edits: []edit{
		{compareFile, "{ return m.awaitsComparison() &&", "{ return !planted && m.awaitsComparison() &&"},
	}},
	{name: "a replica is healthy before its comparison", in: cannotRewind, play: cutOffAndRestarted, edits: []edit{
		{"database/internal/control/facts.go", "; f.Uncompared {", "; f.Uncompared && !planted {"},
	}},
	{name: "a comparison outlasts a promotion", in: cannotRewind, play: cutOffAcrossFailovers, edits: []edit{
		{"database/proof/ledger.go", "if facts.Receiving &&", "if !planted && facts.Receiving &&"},
	}},
	{name: "the findings about a copy are not saved", in: rebuildsOnMissingLog, play: keepsNoticedTable, edits: []edit{
		{"database/note.go", "if !n.read || n.copyID != s.Copy ||", "if planted || !n.read || n.copyID != s.Copy ||"},
	}},
	{name: "uncompared tables prevent no rebuild", in: rebuildsOnMissingLog, play: keepsUnnoticedTable, edits: []edit{
		{"database/internal/control/tables.go", "case stuck && primary.To", "case !planted && stuck && primary.To"},
	}},
}
