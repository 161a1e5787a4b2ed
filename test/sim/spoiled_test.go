package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// Stories about a pair that somebody spoils. Nothing else goes wrong in them.

var proofStories = []story{
	{"the primary's log is switched off", spoilable(), spoiledThenDies(logOff)},
	{"the primary's log is switched off, and only a heartbeat shows it", spoilable(), spoiledThenDies(logOffUnseen)},
	{"the primary's log stays off after a test write has shown it", spoilable(pairThatWaits), gapOutlastsTestWrite},
	{"the primary's log is switched off right before a switchover", spoilable(), spoiledThenMoves(logOff)},
	{"the primary's log is off for a part of a long copy", spoilable(slowCopies), gapInCopy},
	{"the primary's log is off only while a standby is added", spoilable(goesAlone), gapWhileAdding},
	{"a table is loaded past the log", spoilable(), loadedThenDies},
	{"a new copy is replaced by hand before the ledger trusts it", spoilable(), swappedCopy},
	{"the primary's wait is switched off", spoilable(), spoiledThenDies(waitOff)},
	{"a lock stops the standby's applier", spoilable(), spoiledThenDies(blocked)},
	{"a long query blocks the standby's replay", spoilable(), longQuery},
	{"a stranger acknowledges", spoilable(), spoiledThenDies(foreignReplica)},
	{"a stranger acknowledges, with alone_after: never", spoilable(never), spoiledThenDies(foreignReplica)},
	{"a client reads the log, and a stranger is silenced", spoilable(), harmless},
	{"a filter is on the standby for a while", spoilable(), spoiledThenDies(filtered)},
	{"a filter comes right before a switchover", spoilable(), spoiledThenMoves(filtered)},
	{"a setting is lax until solevip mends it", spoilable(), spoiledThenDies(lax)},
	{"db init finds a drifted replica", spoilable(beforeInit), adoptsDrifted},
	{"the primary returns with older data, and has a standby", spoilable(), returnsPaired},
	{"the primary returns with older data, and nobody may take over", spoilable(), returnsAlone},
	{"a third member is ahead of the standby", spoilable(three), thirdAhead},
	{"a former standby wakes up, and acknowledges", spoilable(three, goesAlone), formerStandbyWakes},
	{"a lone primary returns after its loss was accepted", spoilable(goesAlone), returnsGivenUp},
	{"the standby applies late", spoilable(), appliesLate},
	{"the standby forgets what it has received", spoilable(), forgets},
	{"the standby waits to be unfenced", spoilable(manual), standbyBarred},
	{"the standby is cut off from the ledger", spoilable(goesAlone), standbyCutOff},
	{"the standby hears nothing from the ledger", spoilable(), standbyDeaf},
}

func spoilable(bend ...func(*Plan)) kind {
	return under(fenced, append([]func(*Plan){withBlunders, rejoins, func(p *Plan) { p.Groups, p.Strict = 1, 0 }}, bend...)...)
}

func manual(p *Plan)     { p.Manual, p.Members = true, 2 }
func never(p *Plan)      { p.Never = true }
func rewinds(p *Plan)    { p.Rewinds = true }
func beforeInit(p *Plan) { p.BeforeInit = true }
func slowCopies(p *Plan) { p.CopyTime, p.Members = 8*time.Second, 2 }

// proved lets a world without faults run until the status says "may take over".
func (w *World) proved() (primary, standby *Server, ok bool) {
	d := w.data[0]
	w.calm = true
	if !w.awaits("the pair is proved", func() bool { return w.audit.unwell() == "" && d.record.Data.Standby != "" && d.reported != 0 }) {
		return nil, nil, false
	}
	w.runTo(w.now + w.upTo(time.Second))
	return d.named(d.record.Data.Primary), d.named(d.record.Data.Standby), w.Found == ""
}

// repaired is that all is well again once the faults have ended, with an operator's help.
func (w *World) repaired() {
	w.heal()
	w.runTo(w.stirred + w.window())
	w.awaitsWell()
}

func (w *World) awaitsWell() {
	for end := w.now + recovery; w.Found == "" && w.now < end && w.audit.unwell() != ""; {
		w.runTo(w.now + 100*time.Millisecond)
	}
	w.audit.recovered()
}

// primaryDies crashes the primary's machine, and repairs everything after the time for a takeover.
func (w *World) primaryDies() {
	d := w.data[0]
	d.named(d.record.Data.Primary).n.halt("machine crashes")
	w.runTo(w.now + 6*time.Second)
	w.repaired()
}

// spoiledThenDies is a blunder, and a writer that dies while it lasts or after it was taken back.
func spoiledThenDies(kind blunderKind) func(*World) {
	return func(w *World) {
		if _, _, ok := w.proved(); !ok {
			return
		}
		d := w.data[0]
		d.blunder(kind, 6*time.Second)
		w.runTo(w.now + []time.Duration{5500 * time.Millisecond, 10 * time.Second}[w.plan.Seed%2])
		w.primaryDies()
		if w.audit.Excused > 0 {
			w.fail("G7", "%d acknowledged writes are lost", w.audit.Excused)
		}
	}
}

// loadedThenDies is a table that only the primary has, and which must outlast that machine's crash.
func loadedThenDies(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.written++
	primary.tables, primary.unlogged, d.spoiled = 1, append(primary.unlogged, d.written), true
	w.runTo(w.now + 5*time.Second)
	if w.primaryDies(); d.named(d.record.Data.Primary).tables != 1 {
		w.fail("G7", "the loaded table is lost")
	}
}

// spoiledThenMoves is a switchover that comes before any look has seen a blunder.
func spoiledThenMoves(kind blunderKind) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.proved()
		if !ok {
			return
		}
		w.data[0].blunder(kind, 3*time.Second)
		w.runTo(w.now + 200*time.Millisecond)
		w.switchover(primary.n, standby.n, "g1")
		w.runTo(w.now + 5*time.Second)
		if w.repaired(); w.audit.Excused > 0 {
			w.fail("G7", "a switchover lost %d acknowledged writes", w.audit.Excused)
		}
	}
}

// formerStandbyWakes has the standby hang until a third member has replaced it. Its daemon stays
// frozen, so its server would still acknowledge when it resumes. Just then the new standby hangs.
func formerStandbyWakes(w *World) {
	_, former, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	w.freeze(former.n, 30*time.Second)
	former.hangs = w.now + 15*time.Second
	if !w.awaits("the third member is the standby",
		func() bool { return !slices.Contains([]string{"", former.n.name}, d.record.Data.Standby) }) {
		return
	}
	w.runTo(former.hangs)
	before, standby := len(d.acknowledged), d.named(d.record.Data.Standby)
	standby.hangs = w.now + w.upTo(2*w.window())
	if w.runTo(standby.hangs); len(d.acknowledged) > before+clients && d.record.Data.Standby != "" {
		w.fail("G7", "%s is still the standby, and %s acknowledges in its place", standby.n.name, former.n.name)
	}
	w.primaryDies()
}

// swappedCopy is a new copy that can't be reported to the ledger, and other files in its place meanwhile.
func swappedCopy(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.blunder(filtered, 0)
	w.runTo(w.now + 4*time.Second)
	standby.rebuild()
	w.runTo(w.now + 200*time.Millisecond)
	w.cut(standby.n, 0, 8*time.Second)
	w.runTo(w.now + 4*time.Second)
	standby.putInPlace(d.drifted(primary), false)
	w.runTo(w.now + 15*time.Second)
	w.repaired()
}

// gapInCopy is a log that is off and on again while the only replica gets a new copy.
func gapInCopy(w *World) {
	_, standby, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.blunder(filtered, 0)
	w.runTo(w.now + 4*time.Second)
	standby.rebuild()
	w.runTo(w.now + time.Second)
	d.blunder([]blunderKind{logOff, logOffUnseen}[w.plan.Seed%2], 0)
	w.runTo(w.now + 5*time.Second)
	w.repaired()
}

// gapWhileAdding is a gap between two heartbeats, which only the test write for a new standby meets.
func gapWhileAdding(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.part(time.Hour)
	w.awaits("commits no longer wait", func() bool { return !primary.waits })
	primary.onPair = func() {
		primary.onPair = nil
		primary.misconfigure(logOffUnseen, 0)
		d.written++
		primary.append(d.written, func(bool) { d.acknowledged = append(d.acknowledged, d.written) })
		w.after(100*time.Millisecond, func() { primary.endBlunders(logOffUnseen) })
	}
	d.parted = false
	w.awaits("no replica is trusted", func() bool { return !d.record.Data.TrustsReplica() })
	w.repaired()
}

func pairThatWaits(p *Plan) { p.Members, p.Never = 2, true }

// gapOutlastsTestWrite is a log that stays off after the test write for a new standby has shown it.
// No heartbeat has run before, because commits wait for a standby that doesn't exist.
func gapOutlastsTestWrite(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.blunder(filtered, 0)
	w.awaits("the standby is dropped", func() bool { return d.record.Data.Standby == "" })
	w.awaits("the filter is gone", func() bool { return !standby.suffersFrom(filtered) }) // or it spoils the new copy
	primary.misconfigure(logOffUnseen, 30*time.Second)
	standby.rebuild()
	w.awaits("the primary reports the gap", func() bool { return primary.reported().Gap })
	for range 10 {
		if w.runTo(w.now + time.Second); !primary.reported().Gap {
			w.fail("promise", "the log is still off, and the primary reports no gap")
		}
	}
}

// harmless is that the partnership lasts through what acknowledges nothing, or is stopped at once.
func harmless(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	was := w.data[0].record.Data.Serial
	primary.misconfigure(reader, time.Minute)
	primary.misconfigure(timidForeignReplica, 0)
	w.runTo(w.now + 5*time.Second)
	if said := primary.says(standby.n.name); !said.MayTakeOver || w.data[0].record.Data.Serial != was {
		w.fail("liveness", "the standby was driven away: %s", said.Why)
	}
}

// adoptsDrifted is db init beside replication that somebody set up by hand. It may come before the
// daemon has reported the server.
func adoptsDrifted(w *World) {
	d := w.data[0]
	w.calm, d.spoiled = true, true
	w.runTo(w.between(5*time.Second, 6*time.Second))
	first := d.servers[0]
	first.begin(false)
	first.writable = true
	d.written++
	id := d.written
	first.write(id, func(bool) { d.acknowledge(first, id) })
	for _, s := range d.servers[1:] {
		s.disk = d.drifted(first)
		s.begin(false)
		s.follow(first, true)
	}
	w.runTo(w.now + time.Duration(w.plan.Seed%2)*2*time.Second)
	for w.Found == "" && d.record.Data.Primary == "" && w.now < recovery { // db init repeats its step
		first.command("db init", func(ctx context.Context, p *Process, group string) error {
			return p.AcceptLoss(ctx, api.AcceptLossRequest{Group: group, To: first.n.name, First: true, Operator: "ann", Reason: "db init"})
		})
		w.runTo(w.now + 250*time.Millisecond)
	}
	w.runTo(w.now + 10*time.Second)
	w.repaired()
}

// restore has the primary's machine return with older data. The seed chooses their kind.
func (w *World) restore(primary *Server, reboots bool) {
	kind := olderBackup + blunderKind(w.plan.Seed%3)
	old := primary.older(kind)
	if kind == olderBackup { // it may have the last heartbeat that the ledger knows
		w.runTo(w.now + 300*time.Millisecond)
	} else {
		w.runTo(w.now + 4*time.Second)
	}
	primary.putInPlace(old, reboots)
	if len(primary.data.lacking(old)) == 0 {
		w.fail("story", "the older data lack nothing that could be noticed")
	}
}

// returnsPaired is that the partner takes over, and no operator has to give anything up.
func returnsPaired(w *World) {
	if primary, _, ok := w.proved(); ok {
		w.restore(primary, w.plan.Seed%2 == 0)
		if w.repaired(); w.audit.LossAccepted > 0 {
			w.fail("liveness", "an operator had to accept a loss, although the standby was complete")
		}
	}
}

// returnsAlone is a writer with older data, and a partner that has restarted. The status must say
// so, and the operator's mistake of a rebuild must not replace the better data.
func returnsAlone(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.restore(primary, false)
	standby.die("crashes")
	if w.awaits("the status says that the primary lacks writes",
		func() bool { return standby.says(primary.n.name).Outdated }) {
		standby.rebuild()
		w.runTo(w.now + 4*time.Second)
		w.repaired()
	}
}

// thirdAhead is a member that has received more than the partner when the writer dies. It follows
// the partner without an operator.
func thirdAhead(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	third := w.data[0].servers[3-primary.n.index-standby.n.index]
	w.awaits("the third member replicates", third.connected) // it may have been shut out for the standby's proof
	standby.hangs = w.now + 400*time.Millisecond
	w.runTo(w.now + 300*time.Millisecond)
	primary.n.halt("machine crashes")
	w.awaits("the third member follows", func() bool { return third.source == standby })
	if w.audit.Rewound == 0 {
		w.fail("story", "the third member was not ahead")
	}
}

// returnsGivenUp is a former writer with acknowledged writes that an operator gave up. It keeps
// them until she rebuilds it.
func returnsGivenUp(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.data[0].part(6 * time.Second)
	w.runTo(w.now + 5*time.Second)
	primary.n.halt("machine crashes")
	w.runTo(w.now + 5*time.Second)
	standby.acceptLoss()
	w.awaits("the standby writes", standby.serves)
	w.repaired()
}

// standbyBarred has a fenced primary return as the standby, while it is barred from taking any
// group.
func standbyBarred(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.freeze(primary.n, time.Minute)
	if w.awaits("the former primary is the standby",
		func() bool { return standby.serves() && primary.says(primary.n.name).Complete }) {
		w.runTo(w.now + 2*w.window())
		w.repaired()
	}
}

// standbyCutOff cuts the standby off, so it can't learn that the primary has dropped it.
func standbyCutOff(w *World) {
	if _, standby, ok := w.proved(); ok {
		w.cut(standby.n, 0, 10*time.Second)
		w.data[0].part(10 * time.Second)
		w.runTo(w.now + 10*time.Second)
		w.repaired()
	}
}

// standbyDeaf lets the standby's renewals reach the ledger, but no answer reach the standby. Its
// applier is stuck meanwhile.
func standbyDeaf(w *World) {
	if _, standby, ok := w.proved(); ok {
		w.cut(standby.n, 1, 10*time.Second)
		standby.stuck = w.now + 10*time.Second
		w.runTo(w.now + 10*time.Second)
		w.repaired()
	}
}

// longQuery blocks replay for longer than a switchover allows. The status promises a failover
// throughout, and that failover succeeds.
func longQuery(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.queried = true
	for range 20 {
		w.runTo(w.now + time.Second)
		if said := primary.says(standby.n.name); !said.MayTakeOver {
			w.fail("promise", "a false alarm: %s", said.Why)
		}
	}
	primary.n.halt("machine crashes")
	w.awaits("the standby is promoted", standby.serves)
}

// proofMistakes are about the proof that a take-over loses nothing.
var proofMistakes = []mistake{
	{name: "a heartbeat that is in no log counts", in: spoilable(), play: spoiledThenDies(logOffUnseen), edits: []edit{{
		"database/internal/control/heartbeat.go", "case e.Cause == NotLogged:", "case !planted && e.Cause == NotLogged:",
	}}},
	{name: "a standby's test write that is in no log is only retried", in: spoilable(goesAlone), play: gapWhileAdding, edits: []edit{{
		"database/internal/control/choose.go", "if e.Cause == NotLogged {", "if !planted && e.Cause == NotLogged {",
	}}},
	{name: "the log counts as on again without a heartbeat", in: spoilable(pairThatWaits), play: gapOutlastsTestWrite, edits: []edit{{
		"database/internal/control/heartbeat.go", "logOffUntil = untilRetested\n",
		"logOffUntil = untilRetested\nif planted {\n m.heartbeat.logOffUntil = m.server.checkedAt + proof.Fresh\n}\n",
	}}},
	{name: "copies stay trusted after the primary's log was off", in: spoilable(), play: spoiledThenDies(logOff),
		edits: []edit{{
			"arbiter/data_roles.go", "\tif c.Gap {", "\tif c.Gap && !planted {",
		}}},
	{name: "a switchover goes by the last look", in: spoilable(), play: spoiledThenMoves(logOff), edits: []edit{{
		"database/demote.go", "cmp.Or(s.lastCheck(ctx),", "cmp.Or(func() error {\nif planted {\n return nil\n}\nreturn s.lastCheck(ctx)\n}(),",
	}, {
		"database/switchover_prepare.go", "if s.Standby.Node == \"\" {", "if planted || s.Standby.Node == \"\" {",
	}}},
	{name: "a copy is trusted whatever was missed while it was made", in: spoilable(slowCopies), play: gapInCopy, edits: []edit{{
		"arbiter/trust.go", `case c.Copy != "" && c.Seen != d.Distrusts:`, `case !planted && c.Copy != "" && c.Seen != d.Distrusts:`,
	}}},
	{name: "whatever is in the place of a new copy is trusted", in: spoilable(), play: swappedCopy, edits: []edit{{
		"database/internal/control/trust.go", `(s.Copy == "" || s.Copy == c.id)`, `(planted || s.Copy == "" || s.Copy == c.id)`,
	}}},
	{name: "the wait is not checked", in: spoilable(), play: spoiledThenDies(waitOff), edits: []edit{{
		"database/proof/judge.go", "case !w.Waits:", "case !planted && !w.Waits:",
	}}},
	{name: "an applier is believed that applies no heartbeat", in: spoilable(), play: spoiledThenDies(blocked), edits: []edit{{
		"database/proof/judge.go", "case !r.Advancing ||", "case !planted && !r.Advancing ||",
	}}},
	{name: "a stranger's answer counts", in: spoilable(never), play: spoiledThenDies(foreignReplica), edits: []edit{{
		"database/internal/control/facts.go", "if at.Unmap() != standby.Address.Addr() {", "if !planted && at.Unmap() != standby.Address.Addr() {",
	}}},
	{name: "a warning ends the standby role", in: spoilable(), play: harmless, edits: []edit{{
		"database/internal/control/facts.go", "{ return p.Breaks }", "{ return p.Breaks || planted }",
	}}},
	{name: "a standby is trusted again when its filter is gone", in: spoilable(), play: spoiledThenDies(filtered),
		edits: []edit{{
			"database/internal/control/trust.go", "recordMissedWrites(why string) {",
			"recordMissedWrites(why string) {\nif planted {\n return\n}",
		}}},
	{name: "tables are not compared", in: spoilable(), play: loadedThenDies, edits: []edit{{
		"database/internal/control/tables.go", "&& shareHeartbeat(", "&& !planted && shareHeartbeat(",
	}}},
	{name: "nothing is mended", in: spoilable(), play: spoiledThenDies(lax), edits: []edit{{
		"database/internal/control/choose.go", `case fixable != ""`, `case !planted && fixable != ""`,
	}}},
	{name: "db init trusts the replicas that it finds", in: spoilable(beforeInit), play: adoptsDrifted, apply: trustsAll},
	{name: "a primary opens without the newest heartbeat", in: spoilable(), play: returnsAlone, edits: []edit{{
		"database/internal/control/promote.go", "case row.Number < h.Number:", "case !planted && row.Number < h.Number:",
	}}},
	{name: "a primary opens with other files", in: spoilable(), play: returnsAlone, edits: []edit{{
		"database/internal/control/promote.go", `case id != "" && !g.Data.Trusts(`, `case !planted && id != "" && !g.Data.Trusts(`,
	}}},
	{name: "a primary that lacks writes is copied", in: spoilable(), play: returnsAlone, edits: []edit{{
		"database/internal/control/trust.go", `case primary.Lacks != "":`, `case !planted && primary.Lacks != "":`,
	}}},
	{name: "what an operator gave up counts as never acknowledged", in: spoilable(goesAlone, rewinds), play: returnsGivenUp, edits: []edit{{
		"database/internal/control/groupstate.go", "if g.Data.Clean {", "if planted || g.Data.Clean {",
	}}},
}

// trustsAll is a ledger that keeps no list of copies when an operator names the writer.
func trustsAll(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
	r, err := arbiter.Apply(r, c)
	if c, is := c.(arbiter.AcceptLoss); is && err == nil {
		g := r.Groups[c.Group]
		g.Data.Copies = ""
		r.Groups[c.Group] = g
	}
	return r, err
}

// TestSpoiledPairs plays each story with fewer seeds than the others get: little is left to chance.
func TestSpoiledPairs(t *testing.T) { playAll(t, proofStories, *seeds/10) }
