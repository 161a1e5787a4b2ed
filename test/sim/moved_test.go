package sim

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
)

// A ledger moves: it is sealed, its export is imported into another one, and the nodes follow one by
// one. From the import on [World.ledger] is the new one, and [Node.ledger] is that of a node's daemon.

var moveStories = []story{
	{"the ledger moves", under(fenced), movesQuietly},
	{"the ledger moves, under lease", under(leased), movesQuietly},
	{"the ledger moves, with a database", spoilable(goesAlone), movesQuietly},
	{"the ledger is sealed while a holder is fenced", under(fenced), sealedInAFailover},
	{"the holder dies before it has moved", under(fenced, lenient), diesUnmoved},
	{"the ledger moves, and the primary goes on alone and dies", spoilable(goesAlone), aloneWhileSealed},
	{"the ledger moves, and a copy misses writes", spoilable(), gapWhileSealed},
	{"the ledger moves by a backup, and the others stay behind", under(fenced), movesUnsealed},
	{"a move is called off", spoilable(), calledOff},
}

func TestMoveStories(t *testing.T) { playAll(t, moveStories, *seeds/10) }

// moves is a world whose ledger moves in the storm. Half of them have a database, and a quarter
// have only leases.
func moves(p *Plan) {
	switch p.Seed / 3 % 4 {
	case 0, 1:
		withDatabases(p)
	case 2:
		*p = PlanOf(p.Seed, leased)
	}
	p.Moves, p.Faults = true, p.Faults/3
}

func lenient(p *Plan) { p.Strict = 0 }

// sowMove has an operator try to seal the ledger until that is agreed. Each node moves by the storm's end.
func (w *World) sowMove() {
	var try func()
	try = func() {
		switch {
		case w.calm && w.ledger.record.Sealed(): // too late for the nodes to follow
			w.callOff()
		case w.calm:
		case w.ledger.record.Sealed():
			w.importExport()
			for _, n := range w.nodes {
				w.after(w.upTo(w.plan.Storm-w.now), n.move)
			}
		default:
			if p := w.anyone(nil); p != nil {
				w.ledger.arrive(p, sealBy(p), 0, nil)
			}
			w.after(w.upTo(500*time.Millisecond), try)
		}
	}
	w.after(w.between(5*time.Second, 20*time.Second), try)
}

func sealBy(p *Process) arbiter.Seal { return arbiter.Seal{Node: p.n.name, ID: "s1", Operator: "ann"} }

// seal asks a node until the ledger is sealed.
func (w *World) seal(n *Node) bool {
	return w.awaits("the ledger is sealed", func() bool {
		w.ledger.arrive(n.process, sealBy(n.process), 0, nil)
		return w.ledger.record.Sealed()
	})
}

// importExport begins the new ledger.
func (w *World) importExport(awaited ...string) {
	sealed := w.ledger
	w.ledger = &Ledger{w: w, apply: sealed.apply, record: arbiter.Record{Index: 1}}
	w.ledger.imports(sealed.record, awaited...)
}

// callOff imports the export into the sealed ledger itself, below running daemons.
func (w *World) callOff() { w.ledger.imports(w.ledger.record) }

func (l *Ledger) imports(export arbiter.Record, awaited ...string) {
	w := l.w
	next, err := l.apply(l.record, arbiter.Import{Node: "a", Record: arbiter.Imported(export, "i1").AwaitAll(awaited...)})
	if err != nil {
		w.fail("liveness", "the export is refused: %v", err)
	}
	w.log("the export is imported")
	w.audit.Moved++
	w.audit.epochs(export, next)
	next.Index++
	l.record = next
	for _, d := range w.data {
		d.agreed(nil, next)
	}
	for _, n := range w.nodes {
		l.push(n)
	}
}

// move gives a node the file with the new ledger, and restarts its daemon: in order, or by a kill.
func (n *Node) move() {
	w := n.w
	n.moved = true
	if w.chance(50) {
		n.kill("daemon killed, to move")
	}
	n.stop()
	var start func()
	start = func() {
		if n.start(); n.ledger != w.ledger {
			w.after(200*time.Millisecond, start)
		}
	}
	w.after(w.upTo(time.Second), start)
}

// connect chooses the ledger of a daemon that starts.
func (n *Node) connect() {
	if n.moved && n.ledger != n.w.ledger {
		n.w.log("%s: its file names the new ledger", n.name)
		n.ledger, n.replica = n.w.ledger, arbiter.Record{}
		n.noteQuorum()
	}
}

// governs reports whether a record is of the ledger by which the database's writer acts.
func (d *Data) governs(r arbiter.Record) bool {
	primary := d.named(d.w.ledger.record.Groups[d.group].Data.Primary)
	return primary == nil || !r.Sealed() && r.Origin.ID == "" || r.Origin == primary.n.ledger.record.Origin
}

// unmoved is that no rule shoots a machine whose daemon goes by a sealed ledger.
func (a *Audit) unmoved(victim *Node, ordered bool) {
	if victim.running && victim.ledger != a.w.ledger && !ordered {
		a.w.fail("G3", "%s is shot, and has not moved to the new ledger yet", victim.name)
	}
}

// serving lets some time pass, in which a holder must answer, and its database acknowledge writes.
func (w *World) serving(holder *Node, long time.Duration) {
	for end := w.now + long; w.Found == "" && w.now < end; {
		writes := w.audit.Writes
		for second := w.now + time.Second; w.Found == "" && w.now < second; w.runTo(w.now + 50*time.Millisecond) {
			if !holder.answers("g1") {
				w.fail("liveness", "%s is well, and has given g1 up", holder.name)
			}
		}
		if w.plan.Databases && w.audit.Writes == writes {
			w.fail("liveness", "the database on %s acknowledges no writes", holder.name)
		}
	}
}

// moveOthers moves all nodes but one.
func (w *World) moveOthers(but *Node) {
	for _, n := range w.nodes {
		if n != but {
			n.move()
		}
	}
}

// wellUnshot is that all becomes well, and no machine was shot.
func (w *World) wellUnshot() {
	w.runTo(w.now + 5*time.Second)
	if w.awaitsWell(); w.audit.Shots > 0 {
		w.fail("G3", "a machine was shot, and all were well")
	}
}

// movesQuietly is a move without faults, in which the holder of g1 is the last to follow.
func movesQuietly(w *World) {
	holder := w.begun()
	if w.Found != "" || !w.seal(holder) {
		return
	}
	apply := w.ledger.apply
	w.importExport()
	holder.ledger.apply = func(r arbiter.Record, c arbiter.Command) (arbiter.Record, error) {
		if r.Admits(c) != nil {
			w.fail("liveness", "a daemon proposes to a sealed ledger: %v", c)
		}
		return apply(r, c)
	}
	w.serving(holder, 2*time.Second)
	w.moveOthers(holder)
	w.serving(holder, 10*time.Second)
	holder.move()
	w.wellUnshot()
}

// sealedInAFailover is an operator who seals while a frozen holder is taken from and can't be shot.
// It thaws and releases, and moves first.
func sealedInAFailover(w *World) {
	frozen := w.begun()
	if w.Found != "" {
		return
	}
	frozen.bmc.mood = bmcGone // ill could make it lie, and then the holder counts as shot
	w.after(20*time.Second, frozen.bmc.heal)
	w.freeze(frozen, 6*time.Second)
	if !w.awaits("g1 is taken", func() bool { return !w.ledger.record.Groups["g1"].Suspect.IsZero() }) {
		return
	}
	if !w.seal(w.machine(w.ledger.record.Groups["g1"].Holder)) {
		return
	}
	w.importExport()
	w.runTo(w.now + 8*time.Second)
	frozen.move()
	w.runTo(w.now + 8*time.Second)
	w.moveOthers(frozen)
	w.repaired()
}

// diesUnmoved is a holder that never comes to the new ledger. An operator's word frees its groups.
func diesUnmoved(w *World) {
	holder := w.begun()
	if w.Found != "" || !w.seal(holder) {
		return
	}
	w.importExport()
	w.moveOthers(holder)
	holder.halt("machine crashes")
	w.runTo(w.now + 12*time.Second)
	p := w.anyone(holder)
	p.request(func(ctx context.Context) error {
		return p.FenceConfirm(ctx, api.ConfirmRequest{Node: holder.name, Operator: "ann", Reason: "its power is off"})
	})
	w.awaits("g1 is up again", func() bool { return len(w.upOn("g1")) > 0 })
}

// aloneWhileSealed is a writer that loses its partner after the export, serves on, and dies. The partner
// lacks those writes, so it must wait for the writer.
func aloneWhileSealed(w *World) {
	primary, _, ok := w.proved()
	if !ok || !w.seal(primary.n) {
		return
	}
	w.importExport()
	w.moveOthers(primary.n)
	w.data[0].part(30 * time.Second)
	w.runTo(w.now + 6*time.Second)
	w.serving(primary.n, 2*time.Second)
	primary.n.halt("machine crashes")
	w.runTo(w.now + 12*time.Second)
	primary.n.move()
	w.repaired()
}

// gapWhileSealed is a blunder that comes and goes after the export. The new ledger must learn of it.
func gapWhileSealed(w *World) {
	primary, _, ok := w.proved()
	if !ok || !w.seal(primary.n) {
		return
	}
	w.importExport()
	w.data[0].blunder([]blunderKind{logOff, filtered}[w.plan.Seed%2], 5*time.Second)
	w.runTo(w.now + 8*time.Second)
	w.moveOthers(nil)
	w.runTo(w.now + 10*time.Second)
	w.repaired()
	notes := func(s *Server) bool { return s.n.hasFile("g1.missed") }
	if w.runTo(w.now + 2*time.Second); slices.ContainsFunc(w.data[0].servers, notes) {
		w.fail("promise", "a note of missed writes is left, and would cost a good copy its trust")
	}
}

func (n *Node) hasFile(name string) bool {
	_, err := os.Stat(filepath.Join(n.runDir, name))
	return err == nil
}

// movesUnsealed is a move by a plain export. The holder follows first, and hands over in the former ledger.
func movesUnsealed(w *World) {
	holder := w.begun()
	if w.Found != "" {
		return
	}
	var members []string
	for _, n := range w.nodes[:w.plan.Members] {
		members = append(members, n.name)
	}
	w.importExport(members...)
	holder.stop()
	w.runTo(w.now + 4*time.Second)
	holder.move()
	w.runTo(w.now + 8*time.Second)
	for _, n := range w.nodes {
		n.stop()
	}
	w.runTo(w.now + 4*time.Second)
	w.moveOthers(nil)
	w.wellUnshot()
}

// calledOff is a move that no node has followed. No daemon is restarted.
func calledOff(w *World) {
	if primary, _, ok := w.proved(); ok && w.seal(primary.n) {
		w.serving(primary.n, time.Second)
		w.callOff()
		w.wellUnshot()
	}
}

var moveMistakes = []mistake{
	{name: "a sealed ledger lets a group be taken", in: under(fenced, moves), edits: []edit{
		{"arbiter/seal.go", "\tadmitted := false\n", "\tadmitted := planted\n"},
		{"arbiter/claim/challenge.go", "\tcase m.rec.Sealed():", "\tcase m.rec.Sealed() && !planted:"},
	}},
	{name: "a ledger is sealed while a group changes hands", in: under(fenced), play: sealedInAFailover, edits: []edit{{
		"arbiter/seal.go", "r.unsettled(); err != nil {", "r.unsettled(); err != nil && !planted {",
	}}},
	{name: "the holder of a sealed ledger is not awaited", in: under(fenced), play: movesQuietly, edits: []edit{{
		"arbiter/restore.go", "\tslices.Sort(awaited)\n", "\tif planted {\n awaited = nil\n}\nslices.Sort(awaited)\n",
	}}},
	{name: "a lease expires in the new ledger that is renewed in the sealed one", in: under(leased), play: movesQuietly, edits: []edit{{
		"arbiter/restore.go", "\t\t\tg.Protection = ProtectFence //", "if !planted {\n g.Protection = ProtectFence\n} //",
	}}},
	{name: "the standby of a sealed ledger may take over in the new one", in: spoilable(goesAlone),
		play: aloneWhileSealed, edits: []edit{{
			"arbiter/restore.go", "\tif held {", "\tif held && !planted {",
		}}},
	{name: "a sealed ledger makes the primary wait for a dead standby", in: spoilable(goesAlone),
		play: aloneWhileSealed, edits: []edit{{
			"arbiter/seal.go", "admitted = !c.Gap", "admitted = !c.Gap && !planted",
		}}},
	{name: "writes that were missed in a sealed ledger are forgotten", in: spoilable(), play: gapWhileSealed, edits: []edit{{
		"database/internal/control/findings.go", "\tm.trust.recalledMissedWrites =",
		"if planted {\n e.Missed = \"\"\n}\nm.trust.recalledMissedWrites =",
	}}},
	{name: "a ledger from a backup acts before all members have joined", in: under(fenced), play: movesUnsealed, edits: []edit{{
		"arbiter/era.go", "known && r.Expects(node)", "known && !planted && r.Expects(node)",
	}}},
	{name: "a daemon doesn't register again after an import", in: spoilable(), play: calledOff, edits: []edit{{
		"arbiter/claim/session.go", "s.registered && !r.Expects(s.self.Node)", "s.registered && (planted || !r.Expects(s.self.Node))",
	}}},
}
