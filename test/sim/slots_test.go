package sim

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database/dbstate"
)

// A planned move loses a replication slot only by force. Only the stories below give servers slots.

// slotted has the slots of a server, or nil for a kind of server without any.
type slotted struct{ slots *dbstate.Slots }

var withSlots = under(fenced, withDatabases, observed, two)

var slotStories = []story{
	{"a switchover needs force", withSlots, losesSlotOnlyByForce(askSwitchover)},
	{"taking the primary out of service needs force", withSlots, losesSlotOnlyByForce(askStandby)},
	{"a slot that the standby has blocks nothing", withSlots, movesWithSlot},
	{"a failover goes ahead", withSlots, failsOverWithoutSlot},
}

func TestReplicationSlots(t *testing.T) { playAll(t, slotStories, storySeeds(1)) }

var slotMistakes = []mistake{
	{name: "a switchover trusts an old list of slots", in: withSlots, play: losesSlotOnlyByForce(askSwitchover),
		edits: []edit{{"database/proof/slots.go", "return r == nil ||", "return planted || r == nil ||"}}},
	{name: "a node leaves service with its slots", in: withSlots, play: losesSlotOnlyByForce(askStandby),
		edits: []edit{{"daemon/internal/operator/slots.go", `if to != "" &&`, `if !planted && to != "" &&`}}},
}

var barman = &dbstate.Slots{List: []dbstate.Slot{{Name: "barman"}}}

// pairWithSlots returns a pair of servers that report their slots, and have none yet.
func (w *World) pairWithSlots() (primary, standby *Server, ok bool) {
	holder, ok := w.paired()
	if !ok {
		return nil, nil, false
	}
	for _, n := range w.members() {
		if w.serverOf(n, "g1").slots = new(dbstate.Slots); n.name == w.ledger.record.Groups["g1"].Data.Standby {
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
		primary.slots = barman // no check has seen it when the request comes
		for _, force := range []bool{false, true} {
			ask(primary.n, force)
			if w.runTo(w.now + 30*time.Second); standby.writable != force {
				w.fail("slots", "with force %v, the standby was promoted: %v", force, standby.writable)
			}
		}
	}
}

func movesWithSlot(w *World) {
	primary, standby, ok := w.pairWithSlots()
	if !ok {
		return
	}
	primary.slots = barman
	w.runTo(w.now + 10*time.Second)
	standby.slots = barman
	askSwitchover(primary.n, false)
	if w.runTo(w.now + 30*time.Second); !standby.writable {
		w.fail("slots", "the standby has the slot, and was not promoted")
	}
}

func failsOverWithoutSlot(w *World) {
	primary, _, ok := w.pairWithSlots()
	if !ok {
		return
	}
	primary.slots = barman
	if w.runTo(w.now + 10*time.Second); !w.survivesCrash("g1") {
		w.fail("slots", "the standby did not take over")
	}
}
