package operator

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// copyTime is how long a planned move waits for its target to copy a replication slot. That may take
// a restart of the target's server.
const copyTime = time.Minute

// awaitSlotCopies has the members read the replication slots, so that one counts which was created a
// moment ago, and returns the number of that request. It then waits while the target is copying a
// slot. Without a target, it waits for the standby.
func awaitSlotCopies(ctx context.Context, q *Moves, group, to string, within time.Duration) (uint64, error) {
	cl, g, err := q.Loop.Group(ctx, group)
	if err != nil || g == nil || !fitness.Proof(cl, g).GuardsSlots(to) {
		return 0, err
	}
	request, err := q.Loop.RequestCheck(ctx, group)
	if err != nil {
		return 0, err
	}
	began, copied := time.Now(), false
	return poll(ctx, q.Loop, group, within, func(cl *snapshot.Cluster, g *snapshot.Group) (uint64, bool) {
		known, standby := fitness.Proof(cl, g), cl.Record.Groups[g.LedgerName].Data.Standby
		target := cmp.Or(to, standby)
		copying := findCopier(known, g, target) != ""
		copied = copied || copying
		unanswered := known.AwaitedSlotReport(target, q.Self, request) != "" && time.Since(began) < proofTime
		return request, !known.GuardsSlots(to) || !copying && !unanswered && (standby != "" || !copied)
	})
}

// findCopier returns a member that is copying slots, or "". A target other than "" is the only choice.
func findCopier(known proof.Known, g *snapshot.Group, target string) string {
	for _, node := range slices.Sorted(maps.Keys(g.Config.Priority)) {
		side := known.Side(node)
		if (target == "" || target == node) && side.Fresh && !side.Stopped && side.Slots.IsCopying() {
			return node
		}
	}
	return ""
}

// findSlotLoss says why a planned move to a node needs --force, or is zero. The request is that of
// [awaitSlotCopies].
func findSlotLoss(ctx context.Context, q *Moves, group, to string, request uint64) (verdict.Cause, error) {
	return poll(ctx, q.Loop, group, proof.Fresh, func(cl *snapshot.Cluster, g *snapshot.Group) (verdict.Cause, bool) {
		known := fitness.Proof(cl, g)
		why, pending := known.SlotLoss(to)
		if node := known.AwaitedSlotReport(to, q.Self, request); node != "" {
			why = problem.Problem{Code: problem.Unconfirmed, Remedy: "try again"}
			why.What, pending = node+" has not reported its replication slots in time", true
		}
		return verdict.Cause{Problem: why, Passing: pending}, !pending
	})
}

// refuseSlotLoss refuses a switchover that would lose a replication slot.
func refuseSlotLoss(ctx context.Context, q *Moves, group, to string, request uint64) error {
	why, err := findSlotLoss(ctx, q, group, to, request)
	if err != nil || why.IsZero() {
		return err
	}
	return &api.Error{What: fmt.Sprintf("%s can't take over %s: %s", to, group, why.What), Hint: why.Remedy + orForce}
}

// requireSlots waits for a target's copies, and refuses the move without them.
func requireSlots(ctx context.Context, q *Moves, group, to string, within time.Duration) error {
	request, err := awaitSlotCopies(ctx, q, group, to, within)
	if err != nil {
		return err
	}
	return refuseSlotLoss(ctx, q, group, to, request)
}

// listSuccessors returns the member that each of a node's primaries would hand over to, by group.
// Without a standby nothing moves, unless the primary is just changing it, or it restarts for a slot.
func listSuccessors(snap *snapshot.Snapshot, node string) iter.Seq2[string, string] {
	return func(yield func(group, to string) bool) {
		for _, g := range snap.Groups {
			in := snap.Cluster.Record.Groups[g.LedgerName]
			if in.Holder.Node != node || in.Data.Primary != node {
				continue
			}
			known := fitness.Proof(snap.Cluster, g)
			to := cmp.Or(in.Data.Standby, known.Side(node).Nominee, findCopier(known, g, ""))
			if to != "" && !yield(g.Name, to) {
				return
			}
		}
	}
}

// refuseLeavingSlots refuses to take a node out of service if that would lose a replication slot.
func refuseLeavingSlots(ctx context.Context, q *Moves, snap *snapshot.Snapshot, node string) error {
	for group, to := range listSuccessors(snap, node) {
		if err := requireSlots(ctx, q, group, to, copyTime); err != nil {
			return err
		}
	}
	return nil
}

// checkSlots refuses a drain that would lose a replication slot, or says why it waits for one.
func checkSlots(ctx context.Context, q *Moves, snap *snapshot.Snapshot) (_ *api.Error, waitsFor string, _ error) {
	for group, to := range listSuccessors(snap, q.Self) {
		request, err := awaitSlotCopies(ctx, q, group, to, proofTime)
		if err != nil {
			return nil, "", err
		}
		switch loss, err := findSlotLoss(ctx, q, group, to, request); {
		case err != nil:
			return nil, "", err
		case loss.Passing:
			waitsFor = group + ": " + loss.What
		case !loss.IsZero():
			return &api.Error{What: group + ": " + loss.What, Hint: loss.Remedy + orForce}, "", nil
		}
	}
	return nil, waitsFor, nil
}

// losesChanges reports whether a logical slot is among those that a move would lose.
func losesChanges(known proof.Known, p move) bool {
	if target := known.Side(p.to); target.Slots != nil {
		return target.Slots.Logical
	}
	return p.primary.Slots.IsLogical() || p.primary.LeavesBehind != ""
}
