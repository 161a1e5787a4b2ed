package sim

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/database/dbstate"
)

// Ailments keep commits from ending, or only look as if they did. A writer is disturbed for its own
// storage and its own server, and for nothing else.

type ailment int

const (
	diskFull       ailment = iota
	diskCrammed            // it is full, and heartbeats still fit
	diskHangs              // nothing is sent to replicas either
	backupLock             // no write begins
	lateHeartbeats         // only heartbeats are held up
	lateChecks             // the daemon gets no answer in time, and clients do
	slowStart              // a start ends no sooner than the ailment
	promotionFails         // after the ledger has agreed
	ailmentKinds
)

var ailmentNames = [...]string{"a full disk", "a full disk on which heartbeats fit", "a disk that hangs", "a backup's lock", "late heartbeats", "late looks", "slow starts", "a fault that lets it not open"}

// ailing is what a server suffers from, and what the judgement must know of that.
type ailing struct {
	failsOnce    bool                        // its next promotion fails before the ledger has it
	began, until [ailmentKinds]time.Duration // true instants
	heldUp       int                         // how many heartbeats wait for an ailment to end
	well         time.Duration               // when a client's commit last ended, or could have
	stalled      bool                        // since it opened, it was unwell for about down_after
	closing      bool                        // a close has begun since then
}

// downAfter is the default of down_after.
const downAfter = 4 * time.Second

// tolerance takes its place where no partner is ready, or the writer is starting.
const tolerance = 10 * time.Second

var errDisk = errors.New("the disk takes no writes")

func (s *Server) contract(a ailment, long time.Duration) {
	s.note("has %s for %v", ailmentNames[a], long)
	if !s.has(a) {
		s.began[a] = s.n.w.now
	}
	s.until[a] = s.n.w.now + long
}

func (s *Server) has(some ...ailment) bool {
	for _, a := range some {
		if s.n.w.now < s.until[a] {
			return true
		}
	}
	return false
}

func (s *Server) diskFails() bool { return s.has(diskFull, diskCrammed, diskHangs) }

// showAilments adds them to a look.
func (s *Server) showAilments(out *dbstate.State) {
	switch {
	case s.heldUp == 0:
	case s.has(diskFull, diskHangs):
		out.Stall.On = dbstate.OnStorage
	case s.has(backupLock):
		out.Stall.On = dbstate.OnLock
	case len(s.commits) > 0 && s.n.w.now > s.well+time.Second:
		out.Stall.On = dbstate.OnStandby
	default:
		out.Stall.On = dbstate.OnServer
	}
}

// unanswered is the look at a server that gave no answer.
func (s *Server) unanswered() dbstate.State {
	out := dbstate.State{Process: dbstate.ProcessGone, FullDisk: s.fullDisk()}
	if s.up {
		out.Process = dbstate.ProcessRuns
	}
	s.showDeadEnd(&out)
	return out
}

func (s *Server) fullDisk() string {
	if s.has(diskFull, diskCrammed) {
		return "/data"
	}
	return ""
}

// unhindered lets a heartbeat go on when no ailment holds it up any more.
func (s *Server) unhindered(ctx context.Context, goOn func()) {
	if ctx.Err() != nil || !s.up || !s.has(diskFull, diskHangs, backupLock, lateHeartbeats) {
		goOn()
		return
	}
	s.heldUp++
	s.n.w.after(250*time.Millisecond, func() {
		s.heldUp--
		s.unhindered(ctx, goOn)
	})
}

func (d *statements) TestDisks(ctx context.Context) error {
	return d.call(ctx, "test disks", func(done func(error)) {
		if d.s.diskFails() {
			done(errDisk)
			return
		}
		done(nil)
	})
}

// observeAilments notes after each event whether the server gives cause to be disturbed.
func (s *Server) observeAilments() {
	now := s.n.w.now
	if s.works() && s.writable && !s.diskFails() && !s.has(lateHeartbeats, lateChecks) {
		s.well = now
	}
	s.stalled = s.stalled || now > s.well+downAfter-2*time.Second
}

// spares is that an open server is killed without a close only after a long stall of its own.
func (a *Audit) spares(s *Server) {
	if !s.up || !s.writable || s.closing {
		return
	}
	if a.Yielded++; !s.stalled {
		a.w.fail("serves", "%s kills its server, on which commits ended, or waited for others", s.n.name)
	}
}

// keepsStandby checks that a primary whose disk takes no writes doesn't drop a complete standby.
func (a *Audit) keepsStandby(p *Process, c arbiter.Command) {
	group := ""
	switch c := plainCommand(c).(type) {
	case arbiter.SetPrimary:
		group = c.Group
	case arbiter.DropStandby:
		group = c.Group
	}
	s := a.w.serverOf(p.n, group)
	if s == nil {
		return
	}
	d := &s.data.record.Data
	standby := s.data.named(d.Standby)
	if d.Primary != s.n.name || standby == nil || !standby.up || standby.runID() != d.RunID || !a.w.known(standby.unwatched) {
		return
	}
	for _, fault := range []ailment{diskFull, diskCrammed, diskHangs} {
		if s.has(fault) && a.w.known(max(s.began[fault], p.began, p.thawed)) {
			a.w.fail("serves", "%s drops its standby, and has had %s since %v", s.n.name, ailmentNames[fault],
				s.began[fault])
		}
	}
}

func ails(p *Plan) { p.Ails, p.Faults = true, p.Faults/4 }

// ailingPair is a world of two members in which only the story's faults happen.
var ailingPair = spoilable(goesAlone, func(p *Plan) { p.Members, p.Prompt, p.Rewinds = 2, true, false })

var ailmentStories = []story{
	{"the primary's disk is full", ailingPair, handsOver(diskFull)},
	{"only heartbeats fit on the primary's disk", ailingPair, handsOver(diskCrammed)},
	{"the primary's disk hangs", ailingPair, handsOver(diskHangs)},
	{"a backup locks the primary", ailingPair, staysWith(backupLock)},
	{"the primary's heartbeats are late", ailingPair, staysWith(lateHeartbeats)},
	{"the primary's looks are late", ailingPair, staysWith(lateChecks)},
	{"the primary's looks and heartbeats are late", ailingPair, staysWith(lateChecks, lateHeartbeats)},
	{"the disks of both are full", ailingPair, bothFull},
	{"a lone primary hangs", ailingPair, lonePrimaryHangs},
	{"the primary's server is killed, and starts slowly", ailingPair, killedAndSlow},
	{"the primary's server hangs, and the standby is late", ailingPair, hangsAndStandbyIsLate},
	{"the primary's server is killed, and the standby fails to start", ailingPair, standbyFailsItsTurn},
	{"the primary comes back with a disk that hangs", ailingPair, cannotPromote(diskHangs)},
	{"the primary comes back with a full disk", ailingPair, cannotPromote(diskFull)},
	{"the primary comes back, and fails to open", ailingPair, cannotPromote(promotionFails)},
	{"the link is cut, and then the primary's disk hangs", ailingPair, partedThenHangs},
	{"the new primary misses looks", ailingPair, missesChecksInAMove},
}

func TestAilments(t *testing.T) { playAll(t, ailmentStories, *seeds/20) }

// servesWithin is that a server becomes the writer in time.
func (w *World) servesWithin(s *Server, limit time.Duration) bool {
	began := w.now
	if w.awaits(s.n.name+" writes", s.serves) && w.now > began+limit {
		w.fail("serves", "%s writes after %v, not within %v", s.n.name, w.now-began, limit)
	}
	return w.Found == ""
}

// undisturbed lets time pass in which neither the server's life nor the ledger's record changes.
func (w *World) undisturbed(s *Server, long time.Duration) {
	runCount, before := s.runCount, s.data.record
	w.runTo(w.now + long)
	if after := s.data.record; !s.up || s.runCount != runCount || after.Epoch != before.Epoch ||
		after.Data.Standby != before.Data.Standby {
		w.fail("serves", "%s was disturbed: the ledger had %+v, and has %+v", s.n.name, before, after)
	}
}

// needsNoCopy is that all is well again, and that no data were replaced for it.
func (w *World) needsNoCopy() {
	rebuilt := w.audit.Rebuilt
	if w.repaired(); w.audit.Rebuilt != rebuilt {
		w.fail("serves", "the former primary needed a new copy")
	}
}

// handsOver is a writer whose disk fails for good. It isn't the partner again until that is mended.
func handsOver(a ailment) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.proved()
		if !ok {
			return
		}
		primary.contract(a, time.Hour)
		if w.servesWithin(standby, downAfter+5*time.Second) {
			w.runTo(w.now + 15*time.Second)
			if ineligible := w.ledger.record.Nodes[primary.n.name].WhyIneligible("g1"); ineligible == "" ||
				!standby.serves() {
				w.fail("serves", "%s has %s, and is fit, or has the group back", primary.n.name, ailmentNames[a])
			}
			w.needsNoCopy()
		}
	}
}

func staysWith(some ...ailment) func(*World) {
	return func(w *World) {
		if primary, _, ok := w.proved(); ok {
			for _, a := range some {
				primary.contract(a, time.Hour)
			}
			w.undisturbed(primary, 2*tolerance)
			w.repaired()
		}
	}
}

func bothFull(w *World) {
	if primary, standby, ok := w.proved(); ok {
		primary.contract(diskFull, time.Hour)
		standby.contract(diskFull, time.Hour)
		w.undisturbed(primary, 2*tolerance)
		w.repaired()
	}
}

func lonePrimaryHangs(w *World) {
	primary, _, ok := w.proved()
	w.data[0].part(time.Hour)
	if ok && w.awaits("the primary goes on alone", func() bool { return w.data[0].record.Data.Standby == "" }) {
		primary.hangs = w.now + time.Hour
		w.undisturbed(primary, 2*tolerance)
		primary.die("is killed by a person")
		w.repaired()
	}
}

// killedAndSlow is a crash with commits under way that the partner lacks.
func killedAndSlow(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.data[0].part(2 * time.Second)
	w.runTo(w.now + 300*time.Millisecond)
	primary.contract(slowStart, 15*time.Second)
	primary.die("crashes")
	if w.servesWithin(standby, 4*time.Second) {
		w.runTo(w.now + 20*time.Second)
		if !prefix(primary.log, standby.log) {
			w.fail("serves", "%s has kept commits that nobody acknowledged", primary.n.name)
		}
		w.needsNoCopy()
	}
}

// hangsAndStandbyIsLate gives the former primary the time to ask for the group first.
func hangsAndStandbyIsLate(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	primary.hangs = w.now + time.Hour
	primary.contract(slowStart, time.Hour)
	if w.awaits("the server is killed", func() bool { return !primary.up }) {
		w.freeze(standby.n, 1500*time.Millisecond)
		w.servesWithin(standby, 5*time.Second)
		w.repaired()
	}
}

// standbyFailsItsTurn has the standby's takeover fail. That leaves the former primary, whose start
// takes longer than down_after.
func standbyFailsItsTurn(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	apply := w.ledger.apply
	w.ledger.apply = func(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
		if open, is := c.(arbiter.SetPrimary); is && open.Boot.Node == standby.n.name {
			open.RunID = ""
			c = open
		}
		return apply(r, c)
	}
	primary.contract(slowStart, 18*time.Second)
	primary.die("crashes")
	w.servesWithin(primary, 25*time.Second)
	w.ledger.apply = apply
	w.repaired()
}

// cannotPromote is a primary that restarts while its standby is ineligible, and can't write.
func cannotPromote(a ailment) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.proved()
		if !ok {
			return
		}
		w.check(standby.n, "g1", false)
		w.runTo(w.now + 3*time.Second)
		primary.die("crashes")
		primary.contract(a, time.Hour)
		w.runTo(w.now + 15*time.Second)
		w.check(standby.n, "g1", true)
		w.servesWithin(standby, tolerance+5*time.Second)
		w.repaired()
	}
}

// partedThenHangs is a disk that fails when no heartbeat is under way that would show it.
func partedThenHangs(w *World) {
	primary, _, ok := w.proved()
	if !ok {
		return
	}
	w.data[0].part(time.Hour)
	w.runTo(w.now + 1100*time.Millisecond)
	primary.contract(diskHangs, time.Hour)
	if w.runTo(w.now + 8*time.Second); w.data[0].record.Data.Standby == "" && primary.writable {
		w.fail("serves", "%s has dropped its standby, and can't write", primary.n.name)
	}
	w.repaired()
}

// missesChecksInAMove has the standby's checks run late while it gets the group.
func missesChecksInAMove(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	runCount, epoch := standby.runCount, w.data[0].record.Epoch
	primary.n.halt("machine crashes")
	standby.contract(lateChecks, 7*time.Second)
	if w.servesWithin(standby, 9*time.Second) && (standby.runCount != runCount || w.data[0].record.Epoch != epoch+1) {
		w.fail("serves", "the promotion of %s was ended", standby.n.name)
	}
	w.repaired()
}

// ailmentMistakes disturb a writer that serves, or stay with one that doesn't.
var ailmentMistakes = []mistake{
	ailmentMistake("a lock counts as a fault of the server", staysWith(backupLock),
		"database/internal/control/stall.go", "\t\treturn stalledByLock\n",
		"if planted {\n return stalledByServer\n}\n\t\treturn stalledByLock\n"),
	ailmentMistake("clients' commits don't count", staysWith(lateHeartbeats), "database/internal/control/observe.go", "case s.Writable && was.Writable &&", "case !planted && s.Writable && was.Writable &&"),
	ailmentMistake("the standby is no witness of commits", staysWith(lateChecks, lateHeartbeats),
		"database/internal/control/stall.go", ").Fed\n", ").Fed && !planted\n"),
	ailmentMistake("a heartbeat that fits proves a full disk well", handsOver(diskCrammed),
		"database/internal/control/stall.go", "return m.isActivePrimary() && m.server.FullDisk",
		"return !planted && m.isActivePrimary() && m.server.FullDisk"),
	ailmentMistake("a standby with a full disk does better", bothFull, "database/internal/control/failover.go",
		`p.FullDisk == "" && !p.Stopped`, `(planted || p.FullDisk == "") && !p.Stopped`),
	ailmentMistake("a primary whose disk failed is fit at once", handsOver(diskHangs),
		"database/internal/control/failover.go", `case m.failover.unrecoveredFault != ""`,
		`case !planted && m.failover.unrecoveredFault != ""`),
	ailmentMistake("the standby of a stalled primary follows anew", handsOver(diskHangs),
		"database/internal/control/replica.go", ".Ails():", ".Ails() && !planted:"),
	ailmentMistake("a crashed primary restarts first", killedAndSlow, "database/internal/control/failover.go",
		"case c == serverDown && m.role.epoch", "case !planted && c == serverDown && m.role.epoch"),
	ailmentMistake("the standby gets no turn", hangsAndStandbyIsLate, "database/internal/control/failover.go",
		"case !g.Taken && (f.takenByStandby", "case planted || !g.Taken && (f.takenByStandby"),
	ailmentMistake("the standby's turn never ends", standbyFailsItsTurn, "database/internal/control/failover.go",
		"waited >= StandbyTurn):", "waited >= StandbyTurn) && !planted:"),
	ailmentMistake("a primary opens without trying its disks", cannotPromote(diskHangs),
		"database/internal/control/promote.go", "PromotionNeedsDiskTest() (bool, error) {",
		"PromotionNeedsDiskTest() (bool, error) {\nif planted {\n return false, nil\n}"),
	ailmentMistake("a failed opening costs the standby", cannotPromote(promotionFails),
		"database/internal/control/promote.go",
		"return ledgerView{GroupState: before}.hasIntactStandby()",
		"return !planted && ledgerView{GroupState: before}.hasIntactStandby()"),
	ailmentMistake("a primary goes on alone without trying its disks", partedThenHangs,
		"database/internal/control/standby.go", "return !m.standby.mayLackWrites &&",
		"return !planted && !m.standby.mayLackWrites &&"),
	ailmentMistake("a missed look makes a node unfit", missesChecksInAMove, "database/internal/control/observe.go", "return !m.server.Up &&", "return !planted && !m.server.Up &&"),
}

func ailmentMistake(name string, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: ailingPair, play: play, edits: []edit{{file, before, after}}}
}
