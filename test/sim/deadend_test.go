package sim

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// Stories about replicas that can't continue. No operator rebuilds them.

// deadEnds is the part of a server that concerns automatic rebuilds.
type deadEnds struct {
	unrewound bool // a rewind was interrupted, so it can't start
	purged    int  // how many writes at the beginning of its log it can't send any more
	keepsOld  bool // nobody deletes the old data after an automatic rebuild
	hasOld    bool
	// keepsSource has it name its last source after a restart, while replication is still stopped.
	keepsSource bool
	copying     *Process // from its request for a copy until that is in place

	ownTables  int    // that no other server and no log has
	comparedIn uint64 // the epoch of the last promotion before the last Follow
}

const errLogMissing = dbstate.LogMissing("the log is missing")

func (s *Server) showDeadEnd(state *dbstate.State) {
	if s.unrewound {
		state.Copy, state.Rebuild.RewindInterrupted = s.copy, true
	}
	if s.keepsSource && state.Up && s.source == nil {
		state.Source = netip.AddrPortFrom(s.lastSource.n.address, port)
	}
	if s.hasOld {
		state.Rebuild.KeptCopy = "/data-extra-auto"
	}
}

// lacksLogOf reports whether a replica without errant transactions needs a purged part of a log.
func (s *Server) lacksLogOf(source *Server) bool {
	return len(s.log) < source.purged && prefix(s.log, source.log)
}

// judgeRebuild is that no data are replaced without an operator which may be needed, or are a person's.
func (s *Server) judgeRebuild() {
	w, name, data := s.n.w, s.n.name, s.data.record.Data
	listed := data.CopyOf(name)
	switch {
	case s.operated != nil:
	case data.Standby == name:
		w.fail("kept", "%s is the standby, and is rebuilt automatically", name)
	case listed != "" && listed != arbiter.AnyCopy && listed != s.copy:
		w.fail("kept", "the data of %s were restored, and are rebuilt automatically", name)
	case s.ownTables > 0:
		w.fail("kept", "%s has the only copy of a table, and is rebuilt automatically", name)
	case s.whyKeepRows() != "":
		w.fail("kept", "%s is rebuilt automatically, and %s", name, s.whyKeepRows())
	case s.hasOld:
		w.fail("kept", "%s is rebuilt automatically while the old data of the last time are kept", name)
	case slices.ContainsFunc(s.data.servers, func(o *Server) bool { return o != s && o.isCopying() }):
		w.fail("serves", "%s is rebuilt automatically while another member is", name)
	}
	s.copying = s.n.process
}

// isCopying is false once the daemon that asked for the copy has ended.
func (s *Server) isCopying() bool { return s.copying != nil && s.copying == s.n.process }

// noteRebuilt follows each copy that has been put in place.
func (s *Server) noteRebuilt() {
	s.hasOld = s.hasOld || s.keepsOld && s.operated == nil
	s.unrewound, s.keepsSource, s.purged = false, false, 0
}

func (s *Server) interruptRewind() {
	s.unrewound = true
	s.die("is left with half a rewind")
}

// isRebuilt waits until a replica has got new data, and replicates.
func (t trio) isRebuilt(s *Server, old string) bool {
	return t.awaits(s.n.name+" is rebuilt, and replicates", func() bool { return s.copy != old && s.connected() })
}

// staysAsItIs checks for a while that a replica keeps its data.
func (t trio) staysAsItIs(s *Server) {
	old := s.copy
	if t.runTo(t.now + 40*time.Second); s.copy != old {
		t.fail("kept", "%s was rebuilt", s.n.name)
	}
}

// bothNeedRebuilds includes the standby, which the ledger must drop first.
func (t trio) bothNeedRebuilds() {
	standby, third := t.former.copy, t.third.copy
	t.former.interruptRewind()
	t.third.interruptRewind()
	if t.isRebuilt(t.former, standby) && t.isRebuilt(t.third, third) {
		t.recovers()
	}
}

// bothAtOnce has two members become ready for their rebuilds in the same moment, while the reports of one
// don't reach the ledger.
func (t trio) bothAtOnce() {
	standby, third := t.former.copy, t.third.copy
	for _, s := range []*Server{t.former, t.third} {
		s.hasOld = true
		s.interruptRewind()
	}
	t.runTo(t.now + 10*time.Second)
	t.cutFromLedger(t.third.n, outbound, 1500*time.Millisecond)
	t.former.hasOld, t.third.hasOld = false, false
	if t.isRebuilt(t.former, standby) && t.isRebuilt(t.third, third) {
		t.recovers()
	}
}

func (t trio) oldDataAreKept() {
	first := t.third.copy
	t.third.keepsOld = true
	if t.third.interruptRewind(); !t.isRebuilt(t.third, first) {
		return
	}
	t.runTo(t.now + 5*time.Second)
	second := t.third.copy
	t.third.interruptRewind()
	t.staysAsItIs(t.third)
	t.third.hasOld = false
	t.isRebuilt(t.third, second)
}

func (t trio) restoredAtDeadEnd() {
	t.d.spoiled = true
	t.third.interruptRewind()
	t.third.copy = t.d.newCopy()
	t.staysAsItIs(t.third)
}

// missesLog has the third member return when the primary's log no longer reaches back.
func (t trio) missesLog() {
	old := t.third.copy
	t.third.n.halt("machine crashes")
	t.runTo(t.now + 5*time.Second)
	t.primary.purged = len(t.former.log) // the standby has that much
	t.third.n.boot()
	t.third.n.start()
	if !t.plan.RebuildsOnMissingLog {
		t.staysAsItIs(t.third)
	} else if t.isRebuilt(t.third, old) {
		t.recovers()
	}
}

// missesFailover has a write reach only the third member, whose machine is then down until the previous
// primary is the standby again.
func (t trio) missesFailover() {
	t.former.cutLink(time.Second)
	ahead := func() bool { return len(t.third.log) > len(t.former.log)+len(t.former.received) }
	if !t.reach("the third member is ahead", ahead) {
		return
	}
	old := t.third.copy
	t.third.keepsSource = true
	t.third.n.halt("machine crashes")
	t.primary.die("crashes")
	if !t.awaitsRoles(t.former, t.primary) {
		return
	}
	t.third.n.boot()
	t.third.n.start()
	t.isRebuilt(t.third, old)
}

var (
	rebuildsOnMissingLog = threeMembers(func(p *Plan) { p.RebuildsOnMissingLog = true })
	cannotRewind         = threeMembers(func(p *Plan) { p.Rewinds = false })
)

func TestDeadEnds(t *testing.T) {
	playAll(t, []story{
		{"both replicas need a rebuild", threeMembers(), ofTrio(trio.bothNeedRebuilds)},
		{"both become ready at once", threeMembers(), ofTrio(trio.bothAtOnce)},
		{"old data are kept", threeMembers(), ofTrio(trio.oldDataAreKept)},
		{"the data were restored", threeMembers(), ofTrio(trio.restoredAtDeadEnd)},
		{"the log is missing", threeMembers(), ofTrio(trio.missesLog)},
		{"the log is missing, with rebuild_on_missing_log", rebuildsOnMissingLog, ofTrio(trio.missesLog)},
		{"the third member misses a failover", cannotRewind, ofTrio(trio.missesFailover)},
	}, storySeeds(2))
}

const rebuildFile = "database/internal/control/rebuild.go"

var rebuildMistakes = []mistake{
	replacementMistake("the standby is rebuilt automatically", ofTrio(trio.bothNeedRebuilds), rebuildFile,
		"case g.isStandby():", "case !planted && g.isStandby():"),
	replacementMistake("restored data are rebuilt automatically", ofTrio(trio.restoredAtDeadEnd), rebuildFile,
		"case !g.Data.Trusts(", "case !planted && !g.Data.Trusts("),
	replacementMistake("old data pile up", ofTrio(trio.oldDataAreKept), rebuildFile,
		"case s.Rebuild.KeptCopy", "case !planted && s.Rebuild.KeptCopy"),
	replacementMistake("a rebuild begins before the ledger has its claim", ofTrio(trio.bothAtOnce), rebuildFile,
		"return len(others) == 0 ||", "return planted || len(others) == 0 ||"),
	replacementMistake("a missing log needs no key", ofTrio(trio.missesLog), rebuildFile,
		"case m.whyNeedsRebuild() == logMissing", "case !planted && m.whyNeedsRebuild() == logMissing"),
	{name: "the ledger forgets a promotion", in: cannotRewind, play: ofTrio(trio.missesFailover), edits: []edit{
		{"arbiter/data_roles.go", "if r.AtLeast(withPromotions)", "if !planted && r.AtLeast(withPromotions)"},
	}},
}
