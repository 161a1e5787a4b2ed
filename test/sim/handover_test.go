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

func (d *statements) WatchPartner(ctx context.Context, partner dbstate.Peer) (database.PartnerWatch, error) {
	d.p.tell("watch partner", func() { d.s.watchedAt = d.s.n.w.now })
	return partnerWatch{d, partner.Node}, ctx.Err()
}

type partnerWatch struct {
	*statements
	node string
}

func (partnerWatch) Close() {}

func (p partnerWatch) AwaitApplied(ctx context.Context) error {
	written := -1
	return p.until(ctx, "await "+p.node, func() (bool, error) {
		if written < 0 {
			written = p.s.ended
		}
		partner := p.s.data.named(p.node)
		if !partner.up || !partner.n.running || p.s.data.parted {
			return false, errDown
		}
		return partner.works() && len(partner.log) >= written, nil
	})
}

// Drain checks that a move that can be refused closes no writer whose partner has stood still since
// before the writer looked.
func (d *statements) Drain(ctx context.Context) error {
	err := d.now(ctx, "drain", func() error {
		s, w := d.s, d.s.n.w
		looked, partner := cmp.Or(s.watchedAt, w.now), s.data.named(s.data.record.Data.Partner)
		if s.watchedAt = 0; s.drainFails {
			s.drainFails = false
			return errDown
		}
		refusable := s.writable && !d.p.stopping && !d.Stopped().Ordered
		if refusable && partner != nil && partner.blocked != 0 && partner.blocked < looked && w.now < partner.stuck {
			w.fail("planned move", "%s closes its server, and the applier of %s has been blocked for %v", s.n.name, partner.n.name, w.now-partner.blocked)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.readOnly(ctx, "drain")
}

var handOverStories = []story{
	{"the standby catches up right after it is dropped", pairOnly, droppedAndCatchesUp},
	{"a lock stops the applier right before a switchover", spoilable(), blockedThenMoves},
	{"a lock stops the applier right before a standby", spoilable(), blockedThenRests},
	{"the partner of a writer on standby goes away", spoilable(), restsAndLosesPartner},
	{"a writer on standby is reloaded without a partner", spoilable(), restsThroughReload},
	{"a sound switchover waits for no heartbeat's turn", spoilable(), movesAtOnce},
	{"a switchover is cancelled in its drain", spoilable(), drainFails},
}

func TestHandOverStories(t *testing.T) { playAll(t, handOverStories, *seeds/10) }

// With these seeds, the standby is dropped between two polls of the switchover that waits for it.
func TestSwitchoverNoticesADroppedStandby(t *testing.T) {
	for _, seed := range []uint64{10100050, 10100095, 10100130} {
		if w := run(t, spoilable().mixed(seed), tracer(), restsAndLosesPartner); w.Found != "" {
			t.Error(w.report(t))
		}
	}
}

// staysWhileBlocked asks for a move before any report shows a lock on the partner.
func (w *World) staysWhileBlocked(ask func(writer, partner *Server)) (writer, partner *Server, ok bool) {
	if writer, partner, ok = w.proved(); !ok {
		return nil, nil, false
	}
	w.data[0].blunder(blocked, 10*time.Second)
	w.runTo(w.now + 100*time.Millisecond)
	ask(writer, partner)
	w.runTo(w.now + 9*time.Second)
	if !writer.writable {
		w.fail("planned move", "%s has closed its server for a partner that applies nothing", writer.n.name)
	}
	return writer, partner, w.Found == ""
}

func movesAtOnce(w *World) {
	writer, partner, ok := w.proved()
	if !ok {
		return
	}
	w.switchover(writer.n, partner.n, "g1")
	asked := w.now
	if w.awaits("the writer closes", func() bool { return !writer.writable }) && w.now-asked > 200*time.Millisecond {
		w.fail("planned move", "%s looked for %v", writer.n.name, w.now-asked)
	}
}

func blockedThenMoves(w *World) {
	if _, _, ok := w.staysWhileBlocked(func(writer, partner *Server) { w.switchover(writer.n, partner.n, "g1") }); ok {
		w.repaired()
	}
}

func blockedThenRests(w *World) {
	if _, partner, ok := w.staysWhileBlocked(rest); ok {
		w.awaits("the partner opens when its lock has ended", func() bool { return partner.writable })
	}
}

func rest(writer, _ *Server) {
	writer.n.operate(func(ctx context.Context, p *Process) error {
		return p.Standby(ctx, api.StandbyRequest{Node: writer.n.name, On: true, Operator: "ann", Reason: "patches"})
	})
}

// restsAndLosesPartner has the writer serve alone, and hand over when it has a partner again.
func restsAndLosesPartner(w *World) { w.restsAlone(func(*Node) {}) }

// restsThroughReload has the reload refused, since a new process would not know what the standby waits for.
func restsThroughReload(w *World) {
	w.restsAlone(func(writer *Node) {
		was := writer.process
		writer.reload()
		w.after(12*time.Second, func() {
			if writer.process != was {
				w.fail("planned move", "%s was reloaded while it waited for a partner", writer.name)
			}
		})
	})
}

func (w *World) restsAlone(meanwhile func(writer *Node)) {
	writer, _, ok := w.staysWhileBlocked(rest)
	if !ok {
		return
	}
	w.data[0].part(30 * time.Second)
	w.runTo(w.now + 15*time.Second)
	meanwhile(writer.n)
	if w.runTo(w.now + 14*time.Second); !writer.writable {
		w.fail("planned move", "%s has closed its server, and has no partner", writer.n.name)
	}
	// With three members, either replica may reconnect first and become the synchronous standby.
	w.awaits("a replica takes over when replication resumes", func() bool {
		n := w.openOn("g1")
		return n != nil && n != writer.n && !writer.writable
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
	if !(trio{World: w}).reach("the standby is dropped", func() bool { return d.record.Data.Partner == "" }) {
		return
	}
	standby.stuck, standby.blocked = 0, 0
	if w.runTo(w.now + 2*time.Second); !primary.writable {
		w.fail("planned move", "%s was demoted without a standby", primary.n.name)
	}
}

var handOverMistakes = []mistake{
	{name: "a switchover doesn't look at the partner", in: spoilable(), play: blockedThenMoves, edits: []edit{{
		"database/switchover_prepare.go", "\treturn s.awaitStandby(ctx)\n", "if planted {\n return nil\n}\n\treturn s.awaitStandby(ctx)\n",
	}}},
	{name: "a switchover waits for the next heartbeat", in: spoilable(), play: movesAtOnce, edits: []edit{{
		"database/switchover_prepare.go", "if !running &&", "if !planted && !running &&",
	}}},
	{name: "a writer on standby closes when it is alone", in: spoilable(), play: restsAndLosesPartner, edits: []edit{{
		"database/internal/control/demote.go", "case !hasStandby && needsStandby", "case !planted && !hasStandby && needsStandby",
	}}},
	{name: "the standby is not checked again before the demotion", in: pairOnly, play: droppedAndCatchesUp, edits: []edit{{
		"database/switchover.go", "if s.forced() || s.Standby", "if planted || s.forced() || s.Standby",
	}}},
	{name: "a standby closes the writer at once", in: spoilable(), play: blockedThenRests, edits: []edit{{
		"daemon/database.go", "\t\treturn resting\n", "if planted {\n return failing\n}\n\t\treturn resting\n",
	}}},
}
