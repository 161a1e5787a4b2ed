package operator

import (
	"cmp"
	"context"
	"iter"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
)

// findSlotLoss says why a planned move to a node needs --force, or is zero. It has the members read
// their replication slots first, so that one counts which was created or dropped a moment ago.
func findSlotLoss(ctx context.Context, q *Moves, group, to string) (verdict.Cause, error) {
	cl, g, err := q.Loop.Group(ctx, group)
	if err != nil || g == nil {
		return verdict.Cause{}, err
	}
	var request uint64
	if known := fitness.Proof(cl, g); known.GuardsSlots(to) {
		if request, err = q.Loop.RequestCheck(ctx, group); err != nil {
			return verdict.Cause{}, err
		}
	}
	return poll(ctx, q.Loop, group, proofTime, func(cl *snapshot.Cluster, g *snapshot.Group) (verdict.Cause, bool) {
		known := fitness.Proof(cl, g)
		why, pending := known.SlotLoss(to)
		answered := func(node string) bool { return known.Side(node).Slots.Answers(q.Self, request) }
		if primary := cl.Record.Groups[g.LedgerName].Data.Primary; known.GuardsSlots(to) && !answered(primary) {
			why = problem.Problem{Code: problem.Unconfirmed, Remedy: "try again"}
			why.What, pending = primary+" has not reported its replication slots in time", true
		}
		return verdict.Cause{Problem: why, Passing: pending}, why.IsZero() || !pending && answered(to)
	})
}

// listSuccessors returns the member that each of a node's primaries would hand over to, by group.
// Without a standby nothing moves, unless the primary is just changing it.
func listSuccessors(snap *snapshot.Snapshot, node string) iter.Seq2[string, string] {
	return func(yield func(group, to string) bool) {
		for _, g := range snap.Groups {
			in := snap.Cluster.Record.Groups[g.LedgerName]
			if in.Holder.Node != node || in.Data.Primary != node {
				continue
			}
			to := cmp.Or(in.Data.Standby, fitness.Proof(snap.Cluster, g).Side(node).Nominee)
			if to != "" && !yield(g.Name, to) {
				return
			}
		}
	}
}

// refuseLeavingSlots refuses to take a node out of service if that would lose a replication slot.
func refuseLeavingSlots(ctx context.Context, q *Moves, snap *snapshot.Snapshot, node string) error {
	for group, to := range listSuccessors(snap, node) {
		if err := q.refuseSlotLoss(ctx, group, to); err != nil {
			return err
		}
	}
	return nil
}

// checkSlots refuses a drain that would lose a replication slot, or says why it waits for one.
func checkSlots(ctx context.Context, q *Moves, snap *snapshot.Snapshot) (_ *api.Error, waitsFor string, _ error) {
	for group, to := range listSuccessors(snap, q.Self) {
		switch loss, err := findSlotLoss(ctx, q, group, to); {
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
