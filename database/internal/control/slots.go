package control

import (
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
)

// When may a replica restart to get its copy of a replication slot?
//
// It stops as for an operator, so no commit waits for it. The primary never restarts for a slot. The
// standby goes last, so that another member can take its place and has the copy by then.

// slotTurnTime is how long the standby waits for the other replicas' restarts.
const slotTurnTime = 20 * time.Second

// shouldRestartForSlots reports whether the server needs that restart, and it harms nothing now.
func (m *Machine) shouldRestartForSlots(now time.Duration) bool {
	g, s := m.ledger, m.server
	if s.Slots == nil || !s.Slots.NeedsRestart || !s.Connected || now-s.checkedAt > maxCheckAge {
		return false
	}
	if m.steps.last == RestartForSlots && now < m.steps.endedAt+minorPause || m.steps.isBackingOff(now) {
		return false
	}
	primary := g.serverOf(g.Data.Primary)
	isSettled := primary.HasHeartbeat && primary.Nominee == "" && (g.Data.Standby != "" || !primary.Waits)
	othersCopy := slices.ContainsFunc(g.Members, func(o dbstate.Member) bool {
		side := g.serverOf(o.Node)
		return o.Node != g.Self && o.Node != primary.Node && side.Fresh && side.Slots.IsCopying()
	})
	othersGoFirst := othersCopy && now-s.needsRestartSince < slotTurnTime
	if g.isStandby() && (othersGoFirst || m.Never && primary.Spare == "") {
		return false
	}
	return isSettled && m.mayLeaveForSlots()
}

// mayLeaveForSlots reports whether the primary is well, and nobody else is working on the cluster.
func (m *Machine) mayLeaveForSlots() bool {
	g := m.ledger
	primary := g.serverOf(g.Data.Primary)
	ledgerAllows := !g.Maintenance && !g.CutOff && !g.Sealed && !g.Data.IsDetached() && g.Holds
	return ledgerAllows && !g.isPrimary() && primary.Fresh && primary.Writable && !primary.Leaves() && !primary.Ails()
}

// SlotRestartMustWait reports whether a replica that has announced its restart must call it off.
func (m *Machine) SlotRestartMustWait() bool {
	g := m.ledger
	commitsMayWait := g.isStandby() || g.serverOf(g.Data.Primary).Nominee == g.Self
	return commitsMayWait || !m.mayLeaveForSlots()
}

// recordSlots keeps the last report while the server is down.
func (o *observation) recordSlots(now time.Duration, e Observed) {
	s := e.State.Slots
	if s == nil {
		return
	}
	if !o.slots.IsCopying() || o.needsRestartSince == 0 || s.NeedsRestart {
		trackDuration(&o.needsRestartSince, now, s.NeedsRestart)
	}
	var requests map[string]uint64
	if s.Current && e.State.Unsure == "" { // a slow server's check may repeat an earlier answer
		requests = e.ledger.CheckRequests
	} else if o.slots != nil {
		requests = o.slots.Requests
	}
	o.slots = proof.NewSlotReport(*s, requests)
}
