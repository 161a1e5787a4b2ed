package sim

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
)

// The statements of a switchover, and stories about planned moves. Its
// clients have no transactions.

func (d *statements) Unfinished(ctx context.Context) ([]database.Work, error) {
	return nil, d.now(ctx, "list transactions", func() error { return nil })
}

func (d *statements) OpenStandbyWatch(ctx context.Context, standby dbstate.Peer) (database.StandbyWatch, error) {
	d.p.tell("watch standby", func() { d.s.watchedAt = d.s.n.w.now })
	return standbyWatch{d, standby.Node}, ctx.Err()
}

type standbyWatch struct {
	*statements
	node string
}

func (standbyWatch) Close() {}

func (p standbyWatch) AwaitApplied(ctx context.Context) error {
	written := -1
	return p.until(ctx, "await "+p.node, func() (bool, error) {
		if written < 0 {
			written = p.s.ended
		}
		standby := p.s.data.named(p.node)
		if !standby.up || !standby.n.running || p.s.data.parted {
			return false, errDown
		}
		return standby.works() && len(standby.log) >= written, nil
	})
}

// Drain checks that a move that can be refused closes no writer whose partner has stood still since
// before the writer looked.
func (d *statements) Drain(ctx context.Context) error {
	err := d.now(ctx, "drain", func() error {
		s, w := d.s, d.s.n.w
		checked, standby := cmp.Or(s.watchedAt, w.now), s.data.named(s.data.record.Data.Standby)
		if s.watchedAt = 0; s.drainFails {
			s.drainFails = false
			return errDown
		}
		if s.onDrain != nil {
			s.onDrain()
		}
		refusable := s.writable && !d.p.stopping && !d.Stopped().Ordered
		if refusable && standby != nil && standby.blocked != 0 && standby.blocked < checked && w.now < standby.stuck {
			w.fail("planned move", "%s closes its server, and the applier of %s has been blocked for %v", s.n.name, standby.n.name, w.now-standby.blocked)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err = d.readOnly(ctx, "drain"); err == nil {
		d.p.tell("drained", func() { d.s.noteDrained(d.p) })
	}
	return err
}

var handOverStories = []story{
	{"the standby catches up right after it is dropped", pairOnly, droppedAndCatchesUp},
	{"a lock stops the applier right before a switchover", spoilable(), blockedThenMoves},
	{"a lock stops the applier right before a standby", spoilable(), blockedThenRests},
	{"the standby of an out-of-service primary goes away", spoilable(), restsAndLosesStandby},
	{"an out-of-service primary is reloaded without a standby", spoilable(), restsThroughReload},
	{"a sound switchover waits for no heartbeat's turn", spoilable(), movesAtOnce},
	{"a switchover is cancelled in its drain", spoilable(), drainFails},
}

func TestHandOverStories(t *testing.T) { playAll(t, handOverStories, *seeds/10) }

// With these seeds, the standby is dropped between two polls of the switchover that waits for it.
func TestSwitchoverNoticesADroppedStandby(t *testing.T) {
	for _, seed := range []uint64{10100050, 10100095, 10100130} {
		if w := run(t, spoilable().mixed(seed), tracer(), restsAndLosesStandby); w.Found != "" {
			t.Error(w.report(t))
		}
	}
}

// staysWhileBlocked asks for a move before any report shows a lock on the standby.
func (w *World) staysWhileBlocked(ask func(primary, standby *Server)) (primary, standby *Server, ok bool) {
	if primary, standby, ok = w.proved(); !ok {
		return nil, nil, false
	}
	w.data[0].blunder(blocked, 10*time.Second)
	w.runTo(w.now + 100*time.Millisecond)
	ask(primary, standby)
	w.runTo(w.now + 9*time.Second)
	if !primary.writable {
		w.fail("planned move", "%s has closed its server for a standby that applies nothing", primary.n.name)
	}
	return primary, standby, w.Found == ""
}

func movesAtOnce(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	w.switchover(primary.n, standby.n, "g1")
	asked := w.now
	if w.awaits("the primary closes", func() bool { return !primary.writable }) && w.now-asked > 200*time.Millisecond {
		w.fail("planned move", "%s looked for %v", primary.n.name, w.now-asked)
	}
}

func blockedThenMoves(w *World) {
	if _, _, ok := w.staysWhileBlocked(func(primary, standby *Server) {
		w.switchover(primary.n, standby.n, "g1")
	}); ok {
		w.repaired()
	}
}

func blockedThenRests(w *World) {
	if _, standby, ok := w.staysWhileBlocked(rest); ok {
		w.awaits("the standby opens when its lock has ended", func() bool { return standby.writable })
	}
}

func rest(primary, _ *Server) {
	primary.n.operate(func(ctx context.Context, p *Process) error {
		return p.OutOfService(ctx,
			api.OutOfServiceRequest{Node: primary.n.name, On: true, Operator: "ann", Reason: "patches"})
	})
}

// restsAndLosesStandby has the primary serve alone, and hand over when it has a standby again.
func restsAndLosesStandby(w *World) { w.restsAlone(func(*Node) {}) }

// restsThroughReload has the reload refused, since a new process would not know what the standby waits for.
func restsThroughReload(w *World) {
	w.restsAlone(func(primary *Node) {
		was := primary.process
		primary.reload()
		w.after(12*time.Second, func() {
			if primary.process != was {
				w.fail("planned move", "%s was reloaded while it waited for a standby", primary.name)
			}
		})
	})
}

func (w *World) restsAlone(meanwhile func(primary *Node)) {
	primary, _, ok := w.staysWhileBlocked(rest)
	if !ok {
		return
	}
	w.data[0].part(30 * time.Second)
	w.runTo(w.now + 15*time.Second)
	meanwhile(primary.n)
	if w.runTo(w.now + 14*time.Second); !primary.writable {
		w.fail("planned move", "%s has closed its server, and has no standby", primary.n.name)
	}
	// With three members, either replica may reconnect first and become the synchronous standby.
	w.awaits("a replica takes over when replication resumes", func() bool {
		n := w.servingNode("g1")
		return n != nil && n != primary.n && !primary.writable
	})
}

var pairOnly = spoilable(func(p *Plan) { p.Members, p.Arbiter, p.Never = 2, true, false })

// droppedAndCatchesUp lets a switchover wait for a standby that catches up right after it is dropped.
func droppedAndCatchesUp(w *World) {
	primary, standby, ok := w.proved()
	if !ok {
		return
	}
	d := w.data[0]
	d.blunder(blocked, time.Minute)
	w.runTo(w.now + 100*time.Millisecond)
	rest(primary, standby)
	w.runTo(w.now + w.between(100*time.Millisecond, 600*time.Millisecond))
	d.blunder(filtered, time.Minute)
	if !(trio{World: w}).reach("the standby is dropped", func() bool { return d.record.Data.Standby == "" }) {
		return
	}
	standby.stuck, standby.blocked = 0, 0
	if w.runTo(w.now + 2*time.Second); !primary.writable {
		w.fail("planned move", "%s was demoted without a standby", primary.n.name)
	}
}

var handOverMistakes = []mistake{
	{name: "a switchover doesn't look at the standby", in: spoilable(), play: blockedThenMoves, edits: []edit{{
		"database/switchover_prepare.go", "\treturn s.awaitStandby(ctx)\n", "if planted {\n return nil\n}\n\treturn s.awaitStandby(ctx)\n",
	}}},
	{name: "a switchover waits for the next heartbeat", in: spoilable(), play: movesAtOnce, edits: []edit{{
		"database/switchover_prepare.go", "if !running &&", "if !planted && !running &&",
	}}},
	{name: "an out-of-service primary is demoted when it is alone", in: spoilable(), play: restsAndLosesStandby,
		edits: []edit{{
			"database/internal/control/demote.go", "case !hasStandby && needsStandby",
			"case !planted && !hasStandby && needsStandby",
		}}},
	{name: "the standby is not checked again before the demotion", in: pairOnly, play: droppedAndCatchesUp, edits: []edit{{
		"database/switchover.go", "if s.forced() || s.Standby", "if planted || s.forced() || s.Standby",
	}}},
	{name: "a standby closes the primary at once", in: spoilable(), play: blockedThenRests, edits: []edit{{
		"daemon/database.go", "\t\treturn resting\n", "if planted {\n return failing\n}\n\t\treturn resting\n",
	}}},
}
