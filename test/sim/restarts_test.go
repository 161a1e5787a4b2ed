package sim

import (
	"testing"
	"time"
)

// Stories about servers that stop and start: planned work pauses no commit, and of two complete
// servers the one that is ready first serves.

var restartStories = []story{
	{"the standby is stopped", ailingPair, standbyIsStopped},
	{"the primary is restarted while the standby lags", ailingPair, restartsAfter(15 * time.Second)},
	{"the primary is restarted just after a long statement", ailingPair, restartsAfter(300 * time.Millisecond)},
	{"the primary recovers slowly while the standby lags", ailingPair, recoversAfter(15 * time.Second)},
	{"the primary crashes just after a long statement", ailingPair, recoversAfter(2 * time.Second)},
	{"the standby catches up before the primary has recovered", ailingPair, standbyIsFirst},
	{"the primary stays stopped while the standby lags", ailingPair, staysStopped},
}

func TestRestartStories(t *testing.T) { playAll(t, restartStories, *seeds/20) }

func standbyIsStopped(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	standby.orderStop(2 * time.Second)
	w.runTo(w.now + 2*time.Second)
	for end := w.now + 5*time.Second; w.now < end && w.Found == ""; w.runTo(w.now + 10*time.Millisecond) {
		if primary.waits {
			w.fail("serves", "commits wait for %s, which has announced its stop", standby.n.name)
		}
	}
	standby.undoStop()
	w.needsNoCopy()
}

// lagging returns when the standby has spent some time on a long statement.
func (w *World) lagging(long, spent time.Duration) (primary, standby *Server, ok bool) {
	if primary, standby, ok = w.proved(); ok {
		standby.stuck, standby.blocked = w.now+long, w.now
		ok = w.awaits("the standby has a backlog", func() bool { return len(standby.received) > 0 })
		w.runTo(w.now + spent)
	}
	return primary, standby, ok
}

func restartsAfter(spent time.Duration) func(*World) {
	return func(w *World) {
		primary, _, ok := w.lagging(time.Hour, spent)
		if !ok {
			return
		}
		epoch := w.data[0].record.Epoch
		primary.orderStop(13 * time.Second)
		w.runTo(w.now + 28*time.Second)
		primary.undoStop()
		if w.servesWithin(primary, 5*time.Second) && w.data[0].record.Epoch != epoch {
			w.fail("serves", "the group was moved to a standby that lags")
		}
	}
}

func recoversAfter(spent time.Duration) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.lagging(time.Hour, spent)
		if !ok {
			return
		}
		runCount := primary.runCount + standby.runCount
		primary.contract(slowStart, 30*time.Second)
		primary.die("crashes")
		if w.servesWithin(primary, 35*time.Second) && primary.runCount+standby.runCount != runCount+1 {
			w.fail("serves", "a server was killed in its recovery or replay")
		}
	}
}

func standbyIsFirst(w *World) {
	if primary, standby, ok := w.lagging(27*time.Second, 2*time.Second); ok {
		primary.contract(slowStart, time.Hour)
		primary.die("crashes")
		w.servesWithin(standby, 32*time.Second)
	}
}

func staysStopped(w *World) {
	if primary, standby, ok := w.lagging(40*time.Second, 15*time.Second); ok {
		primary.orderStop(2 * time.Second)
		w.servesWithin(standby, 28*time.Second)
	}
}

var restartMistakes = []mistake{
	ailmentMistake("a stopping standby is kept", standbyIsStopped, "database/internal/control/standby.go", "case m.StandbyLeaves():", "case !planted && m.StandbyLeaves():"),
	ailmentMistake("a stopping standby is added again", standbyIsStopped, "database/proof/judge.go", "case r.Leaves():", "case !planted && r.Leaves():"),
	ailmentMistake("a restart hands over to a lagging standby", restartsAfter(15*time.Second), "database/internal/control/failover.go", "mayRestart := ", "mayRestart := !planted && "),
	ailmentMistake("a recovery is killed for a lagging standby", recoversAfter(15*time.Second),
		"database/internal/control/failover.go", "!m.server.lastUp.Up && g.standbyIsReplaying():",
		"!m.server.lastUp.Up && g.standbyIsReplaying() && !planted:"),
	ailmentMistake("a lagging standby keeps its claim", recoversAfter(2*time.Second),
		"database/internal/control/lagging.go", "d.active = m.In(Replay)", "d.active = !planted && m.In(Replay)"),
}
