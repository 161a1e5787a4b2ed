package sim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
)

// A planned move loses a replication slot only by force. Only the stories below give servers slots.

// slotted is a server's part in one replication slot, whose copy costs a replica a restart.
type slotted struct {
	knowsSlots, hasSlot bool
	cannotCopy          bool
	fetchedSlot         bool // its next orderly restart makes the copy
}

func (s *Server) showSlots() *dbstate.Slots {
	if !s.knowsSlots {
		return nil
	}
	out, w := &dbstate.Slots{Current: true}, s.n.w
	exists := slices.ContainsFunc(w.members(), func(n *Node) bool { return w.serverOf(n, "g1").hasSlot })
	switch {
	case s.writable && s.hasSlot:
		out.Names = []string{"cdc"}
	case !s.writable && exists && !s.hasSlot:
		s.fetchedSlot = !s.cannotCopy
		out.Names, out.Copying, out.NeedsRestart = []string{"cdc"}, s.fetchedSlot, s.fetchedSlot
	}
	return out
}

var withSlots = under(fenced, withDatabases, observed, two)

var slotStories = []story{
	{"a switchover needs force", withSlots, losesSlotOnlyByForce(askSwitchover)},
	{"taking the primary out of service needs force", withSlots, losesSlotOnlyByForce(askStandby)},
	{"a switchover waits for the copy", withSlots, movesWithSlot(askSwitchover)},
	{"taking the primary out of service waits for the copy", withSlots, movesWithSlot(askStandby)},
	{"a failover goes ahead", withSlots, failsOverWithoutSlot},
}

func TestReplicationSlots(t *testing.T) { playAll(t, slotStories, storySeeds(1)) }

var slotMistakes = []mistake{
	{name: "a switchover trusts an old list of slots", in: withSlots, play: losesSlotOnlyByForce(askSwitchover),
		edits: []edit{{"database/proof/slots.go", "return r == nil ||", "return planted || r == nil ||"}}},
	{name: "a node leaves service with its slots", in: withSlots, play: losesSlotOnlyByForce(askStandby),
		edits: []edit{{"daemon/internal/operator/slots.go", `if to != "" &&`, `if !planted && to != "" &&`}}},
	{name: "a standby restarts for a slot while commits wait for it", in: withSlots, play: movesWithSlot(askSwitchover),
		edits: []edit{{"database/restart.go", "if k.withdraw(ctx) != nil || k.view().SlotRestartMustWait() {",
			"if !planted && (k.withdraw(ctx) != nil || k.view().SlotRestartMustWait()) {"}}},
}

// pairWithSlots returns a pair of servers that report their slots, and have none yet.
func (w *World) pairWithSlots() (primary, standby *Server, ok bool) {
	holder, ok := w.paired()
	if !ok {
		return nil, nil, false
	}
	for _, n := range w.members() {
		if w.serverOf(n, "g1").knowsSlots = true; n.name == w.ledger.record.Groups["g1"].Data.Standby {
			standby = w.serverOf(n, "g1")
		}
	}
	w.runTo(w.now + 10*time.Second)
	return w.serverOf(holder, "g1"), standby, w.Found == ""
}

func askSwitchover(n *Node, force bool) {
	n.operate(func(ctx context.Context, p *Process) error {
		_, err := p.Switchover(ctx, api.SwitchoverRequest{Group: "g1", Force: force})
		return err
	})
}

func askStandby(n *Node, force bool) {
	n.operate(func(ctx context.Context, p *Process) error {
		return p.OutOfService(ctx,
			api.OutOfServiceRequest{Node: n.name, On: true, Operator: "ann", Reason: "disk", Force: force})
	})
}

func losesSlotOnlyByForce(ask func(n *Node, force bool)) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.pairWithSlots()
		if !ok {
			return
		}
		primary.hasSlot, standby.cannotCopy = true, true // no check has seen it when the request comes
		for _, force := range []bool{false, true} {
			ask(primary.n, force)
			if w.runTo(w.now + 30*time.Second); standby.writable != force {
				w.fail("slots", "with force %v, the standby was promoted: %v", force, standby.writable)
			}
		}
	}
}

func movesWithSlot(ask func(n *Node, force bool)) func(*World) {
	return func(w *World) {
		primary, standby, ok := w.pairWithSlots()
		if !ok {
			return
		}
		primary.hasSlot = true
		ask(primary.n, false)
		w.runTo(w.now + 90*time.Second)
		if !standby.writable || !standby.hasSlot || standby.shutdowns != 1 {
			w.fail("slots", "after %d restarts the standby has the slot: %v, and was promoted: %v",
				standby.shutdowns, standby.hasSlot, standby.writable)
		}
	}
}

func failsOverWithoutSlot(w *World) {
	primary, standby, ok := w.pairWithSlots()
	if !ok {
		return
	}
	primary.hasSlot, standby.cannotCopy = true, true
	if w.runTo(w.now + 10*time.Second); !w.survivesCrash("g1") {
		w.fail("slots", "the standby did not take over")
	}
}
