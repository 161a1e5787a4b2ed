package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// A server that refuses new logins keeps its sessions, and those are the simulation's clients.

// refusalLimit is how long such a server is left alone.
const refusalLimit = 30 * time.Second

// refusing is how new logins to a server fail.
type refusing struct {
	logins       dbstate.LoginResult // zero while they work
	refusesSince time.Duration
	refusesIn    int  // the life with which a curable fault ends
	misjudged    bool // a restart doesn't cure it after all
	shutdowns    int
}

func (s *Server) refuse(how dbstate.LoginResult) {
	s.note("refuses new logins (%d)", how)
	s.logins, s.refusesSince, s.refusesIn = how, s.n.w.now, s.runCount
}

func (s *Server) loginResult() dbstate.LoginResult {
	if s.logins == 0 || s.logins == dbstate.RefusesUntilRestart && s.runCount != s.refusesIn && !s.misjudged {
		return dbstate.LoginWorks
	}
	return s.logins
}

// Shutdown ends the server in order. Commits that wait get no answer.
func (d *statements) Shutdown(ctx context.Context) error {
	return d.now(ctx, "shut down", func() error {
		d.s.n.w.audit.mayShutDown(d.p, d.s)
		d.s.shutdowns++
		d.s.hasSlot = d.s.hasSlot || d.s.fetchedSlot
		d.s.die("ends in order")
		return nil
	})
}

// mayShutDown is that only a lasting fault or a slot's copy gets a server restarted, and that nothing
// depends on a standby then.
func (a *Audit) mayShutDown(p *Process, s *Server) {
	w := a.w
	a.respectsStop(p, s, "restarts its server")
	switch {
	case s.fetchedSlot && !s.hasSlot && s.writable:
		w.fail("serves", "%s restarts the primary for a slot", s.n.name)
	case (!s.fetchedSlot || s.hasSlot) &&
		(s.loginResult() != dbstate.RefusesUntilRestart || w.now < s.refusesSince+refusalLimit):
		w.fail("serves", "%s restarts its server, although no restart is known to help yet", s.n.name)
	case w.ledger.record.Maintenance.On:
		w.fail("serves", "%s restarts its server during a maintenance", s.n.name)
	case s.data.record.Data.Standby == s.n.name:
		w.fail("serves", "%s restarts its server, for which commits wait", s.n.name)
	}
}

var refusalStories = []story{
	{"the primary refuses everybody", ailingPair, primaryRefuses},
	{"the standby refuses everybody", ailingPair, standbyRefuses},
	{"both refuse everybody", ailingPair, bothRefuse},
	{"both refuse everybody for good", ailingPair, bothRefuseForGood},
	{"the primary refuses everybody in a maintenance", ailingPair, refusesInMaintenance},
	{"no client is seen to be refused", ailingPair, onlySuspected},
	{"a restart doesn't help", ailingPair, restartsInVain},
	{"the primary dies while the standby refuses everybody", ailingPair, diesBesideRefusal},
}

func TestRefusals(t *testing.T) { playAll(t, refusalStories, *seeds/20) }

// cured is that the servers accept logins by now, and that all is well without a new copy.
func (w *World) cured(all ...*Server) {
	for _, s := range all {
		w.awaits(s.n.name+" accepts logins", func() bool { return s.up && s.loginResult() == dbstate.LoginWorks })
	}
	w.needsNoCopy()
}

func primaryRefuses(w *World) {
	if primary, standby, ok := w.proved(); ok {
		primary.refuse(dbstate.RefusesUntilRestart)
		w.undisturbed(primary, refusalLimit)
		w.servesWithin(standby, 10*time.Second)
		w.cured(primary)
	}
}

func standbyRefuses(w *World) {
	if primary, standby, ok := w.proved(); ok {
		standby.refuse(dbstate.RefusesUntilRestart)
		w.undisturbed(primary, refusalLimit)
		w.cured(standby)
		w.awaitsRoles(primary, standby)
	}
}

func bothRefuse(w *World) {
	if primary, standby, ok := w.proved(); ok {
		epoch := primary.data.record.Epoch
		standby.refuse(dbstate.RefusesUntilRestart)
		primary.refuse(dbstate.RefusesUntilRestart)
		if w.cured(primary, standby); primary.data.record.Epoch != epoch {
			w.fail("serves", "the group has moved to a server that refused everybody")
		}
	}
}

func bothRefuseForGood(w *World) {
	if primary, standby, ok := w.proved(); ok {
		primary.refuse(dbstate.RefusesForGood)
		standby.refuse(dbstate.RefusesForGood)
		w.undisturbed(primary, 2*refusalLimit)
		standby.logins = 0
		w.servesWithin(standby, 20*time.Second) // the primary first waits for its own next test login
		primary.logins = 0
		w.needsNoCopy()
	}
}

func refusesInMaintenance(w *World) {
	if primary, _, ok := w.proved(); ok {
		w.suspend(primary.n)
		primary.refuse(dbstate.RefusesUntilRestart)
		w.undisturbed(primary, 2*refusalLimit)
	}
}

// onlySuspected is a fault that the clients may not meet, so the primary keeps its sessions.
func onlySuspected(w *World) {
	if primary, _, ok := w.proved(); ok {
		primary.refuse(dbstate.MayRefuse)
		w.undisturbed(primary, 3*refusalLimit)
		for _, s := range w.statuses() {
			if v := verdictOn(primary.data.group, s); v.UpOn != primary.n.name {
				w.fail("verdict", "%s says %q without evidence", s.Node, v.Text(primary.data.group, "is"))
			}
		}
	}
}

func restartsInVain(w *World) {
	if _, standby, ok := w.proved(); ok {
		standby.misjudged = true
		standby.refuse(dbstate.RefusesUntilRestart)
		if w.runTo(w.now + 3*refusalLimit); standby.shutdowns != 1 {
			w.fail("serves", "the server of %s was restarted %d times", standby.n.name, standby.shutdowns)
		}
		standby.logins = 0
		w.repaired()
	}
}

func diesBesideRefusal(w *World) {
	if primary, standby, ok := w.proved(); ok {
		standby.refuse(dbstate.RefusesUntilRestart)
		w.runTo(w.now + 5*time.Second)
		primary.die("crashes")
		w.servesWithin(standby, 5*time.Second)
		w.cured(standby)
	}
}

const refusalRules = "database/internal/control/login_refusal.go"

var refusalMistakes = []mistake{
	ailmentMistake("a primary that refuses logins is killed", primaryRefuses, "database/internal/control/demote.go", "case m.FailsOver():", "case m.FailsOver() || planted && m.failover.decided:"),
	ailmentMistake("a refusal of logins counts at once", standbyRefuses, refusalRules,
		"s.checkedAt-m.refusal.since >= limit", "(planted || s.checkedAt-m.refusal.since >= limit)"),
	{name: "the group moves to a standby that refuses logins", in: ailingPair, play: bothRefuseForGood, edits: []edit{
		{refusalRules, "standby.Logins.Work", "(planted || standby.Logins.Work)"},
		{refusalRules, "awaitsRetest := ", "awaitsRetest := !planted && "},
	}},
	ailmentMistake("a refusal of logins counts in a maintenance", refusesInMaintenance, refusalRules, "!g.Maintenance", "(planted || !g.Maintenance)"),
	ailmentMistake("a suspicion moves the group", onlySuspected, refusalRules,
		"l.Result >= dbstate.RefusesForGood)",
		"l.Result >= dbstate.RefusesForGood || planted && l.Result == dbstate.MayRefuse)"),
	ailmentMistake("a suspicion counts as an outage", onlySuspected, "database/dbstate/logins.go",
		"case l.Result >= Refuses:", "case l.Result >= Refuses || planted && l.Result == MayRefuse:"),
	ailmentMistake("a restart in vain is repeated", restartsInVain, refusalRules, "|| r.noLoginSinceRestart:",
		"|| r.noLoginSinceRestart && !planted:"),
	ailmentMistake("a standby restarts unannounced", standbyRefuses, "database/restart.go", "_ = k.withdraw(ctx)", "_ = planted || k.withdraw(ctx) == nil"),
	ailmentMistake("a restart in place counts as a crash", bothRefuse, "database/internal/control/stall.go", "m.In(Restarting)", "!planted && m.In(Restarting)"),
}
