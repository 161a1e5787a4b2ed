package sim

import (
	"context"
	"testing"
	"time"
)

// Stories in which no step may wait for a tick, and the statements that they need.

func (d *statements) AwaitExit(ctx context.Context) error {
	var unseen error
	err := d.p.wait(ctx, "database", d.s.data.group+" await exit", func(answer func()) {
		if d.s.up {
			d.s.exits = append(d.s.exits, answer)
		} else {
			unseen = errDown
			answer()
		}
	})
	if err != nil {
		return err
	}
	return unseen
}

// StepDown and PrepareSwap let the roles swap. As with MySQL, commits no longer wait.
func (d *statements) StepDown(context.Context) { d.p.tell("steps down", d.s.unwait) }

func (d *statements) PrepareSwap(ctx context.Context) error {
	return d.now(ctx, "prepare swap", func() error { return nil })
}

// quickPair has hooks that take no time, and holds answers back as by default.
var quickPair = spoilable(goesAlone, func(p *Plan) { p.Members, p.Prompt, p.Rewinds, p.TimeOuts, p.HookTime = 2, true, false, true, 0 })

var speedStories = []story{
	{"a switchover leaves no write alone", quickPair, swapsBy(switchOver)},
	{"a standby leaves no write alone", quickPair, swapsBy(rest)},
	{"a passing fault of the former primary leaves no write alone", quickPair, swapsBy(switchOverWithPassingFault)},
	{"a passing fault of the new primary leaves no write alone", quickPair, swapsBy(switchOverToLaxPrimary)},
	{"the former primary can't follow after a switchover", quickPair, swapsInVain},
	{"a killed server is replaced at once", quickPair, killedAndReplaced},
	{"a server that hangs is replaced after down_after", quickPair, hangsAndIsReplaced},
}

func TestSpeedStories(t *testing.T) { playAll(t, speedStories, *seeds/10) }

func switchOver(primary, standby *Server) { primary.n.w.switchover(primary.n, standby.n, "g1") }

// switchOverWithPassingFault has the former primary report a full disk while the new one waits for it.
func switchOverWithPassingFault(primary, standby *Server) {
	w := primary.n.w
	switchOver(primary, standby)
	for end := w.now + time.Second; !standby.writable && w.now < end && w.Found == ""; {
		w.runTo(w.now + 50*time.Microsecond)
	}
	primary.contract(diskFull, 100*time.Millisecond)
}

// switchOverToLaxPrimary has the new primary show an unsafe setting from the moment of its
// promotion. It gets no standby until that is over.
func switchOverToLaxPrimary(primary, standby *Server) {
	w := primary.n.w
	switchOver(primary, standby)
	for end := w.now + time.Second; !standby.writable && w.now < end && w.Found == ""; {
		w.runTo(w.now + 10*time.Microsecond)
	}
	standby.misconfigure(lax, 0)
	if w.runTo(w.now + 100*time.Millisecond); standby.n.answers("g1") {
		w.fail("planned move", "%s serves with a lax setting", standby.n.name)
	}
	standby.endBlunders(lax)
	w.runTo(w.now + 400*time.Millisecond) // for the next beat
}

// swapsBy is a planned move after which the former primary could take over from the first write on.
func swapsBy(ask func(primary, standby *Server)) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.proved()
		if !ok {
			return
		}
		before := w.data[0].withoutStandby
		ask(primary, standby)
		w.answersAfter(standby, 500*time.Millisecond)
		if w.runTo(w.now + 3*time.Second); w.data[0].withoutStandby > before {
			w.fail("planned move", "%s acknowledged %d writes without a standby", standby.n.name,
				w.data[0].withoutStandby-before)
		}
	}
}

// answersAfter lets some time pass, after which a server must be open behind the address.
func (w *World) answersAfter(s *Server, limit time.Duration) {
	if w.runTo(w.now + limit); !s.writable || !s.n.answers("g1") {
		w.fail("serves", "%s doesn't serve after %v", s.n.name, limit)
	}
}

func swapsInVain(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	switchOver(primary, standby)
	for end := w.now + time.Second; primary.waits && w.now < end && w.Found == ""; { // until it has stepped down
		w.runTo(w.now + time.Millisecond)
	}
	primary.hangs = w.now + 10*time.Second
	w.answersAfter(standby, 1500*time.Millisecond)
	if w.runTo(w.now + w.plan.aloneAfter() - time.Second); standby.waits {
		w.fail("serves", "commits on %s wait for longer than alone_after", standby.n.name)
	}
	w.repaired()
}

func killedAndReplaced(w *World) {
	if primary, standby, ok := w.proved(); ok {
		w.runTo(w.now + w.between(0, time.Second))
		primary.die("crashes")
		w.answersAfter(standby, 120*time.Millisecond)
	}
}

func hangsAndIsReplaced(w *World) {
	if primary, standby, ok := w.proved(); ok {
		w.runTo(w.now + w.between(0, time.Second))
		primary.hangs = w.now + time.Hour
		w.undisturbed(primary, downAfter-100*time.Millisecond)
		w.answersAfter(standby, 1100*time.Millisecond)
	}
}

var speedMistakes = []mistake{
	speedMistake("a primary steps down before it is closed", swapsBy(switchOver), "database/switchover.go",
		"\terr := s.drainAndDemote(ctx)\n",
		"if planted {\n k.o.Server.StepDown(ctx)\n}\n\terr := s.drainAndDemote(ctx)\n"),
	speedMistake("commits don't wait during a swap", swapsBy(switchOver), "database/promote.go",
		"k.o.Never || len(followers) > 0", "k.o.Never || !planted && len(followers) > 0"),
	speedMistake("the address comes before the standby", swapsBy(switchOver), "database/promote.go",
		"previous)\n\tif err == nil {", "previous)\n\tif err == nil && !planted {"),
	speedMistake("a passing fault ends the wait for the standby", swapsBy(switchOverWithPassingFault),
		"database/internal/control/promote.go", "; !member.Alive ||",
		"; planted && !g.canFollowAtOnce(previous) || !member.Alive ||"),
	speedMistake("a new primary pairs without a look", swapsBy(switchOverToLaxPrimary), "database/promote.go",
		"\tk.check(ctx) // a primary", "if !planted {\n k.check(ctx)\n} // a primary"),
	speedMistake("a new primary doesn't look again", swapsBy(switchOverToLaxPrimary), "database/promote.go",
		"case recheck:", "case !planted && recheck:"),
	speedMistake("a death is found by the next look", killedAndReplaced, "database/run.go", "AwaitExit(ctx) == nil {", "AwaitExit(ctx) == nil && !planted {"),
}

func speedMistake(name string, play func(*World), file, before, after string) mistake {
	return mistake{name: name, in: quickPair, play: play, edits: []edit{{file, before, after}}}
}
