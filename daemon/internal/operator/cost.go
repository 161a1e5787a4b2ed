package operator

import (
	"cmp"
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
)

// terms say what a switchover may put up with.
type terms struct {
	mayLoseSlots bool
	unattended   bool // nobody reads a warning; see [move.whyWait]
}

// whyWait is why a planned move must not be made unattended, or zero. Drains and failback ask it
// while they wait, and again just before the move. A move that leaves a dead service doesn't ask.
func (m move) whyWait() verdict.Cause { return m.cost }

// refuseUnattended is [move.whyWait] as an error, or nil.
func (m move) refuseUnattended(group string) error {
	why := m.whyWait()
	if why.IsZero() {
		return nil
	}
	return &api.Error{What: fmt.Sprintf("%s stays on %s: %s", group, m.from.Holder.Node, why.What), Hint: why.Advice()}
}

// keepingFailover returns the first choice for a move, unless that would cost the group its failover
// and another member is ready that wouldn't.
func keepingFailover(
	cl *snapshot.Cluster, g *snapshot.Group, forecast map[string]verdict.Forecast, first string,
) string {
	if forecast[first].Cost.IsZero() {
		return first
	}
	known, best, highest := fitness.Proof(cl, g), first, -1
	for _, name := range g.Config.Members {
		f := forecast[name]
		ready := f.Refusal.IsZero() && f.Handover == api.HandoverPossible
		if needsReplacement(known, name) {
			ready = f.IsSpare && whyNoReplacement(known, name, false) == "" && status.Unrehearsed(cl, g, name).IsZero()
		}
		isOther := name != cl.Record.Groups[g.Name].Holder.Node && !cl.Record.Nodes[name].Drain.State.Disrupts()
		if p := weightedPriority(cl, g, name); ready && isOther && f.Cost.IsZero() && p > highest {
			best, highest = name, p
		}
	}
	return best
}

// weightedPriority is a member's priority with the weights of its checks.
func weightedPriority(cl *snapshot.Cluster, g *snapshot.Group, member string) int {
	weighted, _ := cl.Record.Nodes[member].Rank(g.Name)
	return int(cmp.Or(weighted.Priority, g.Config.Priority[member]))
}

// steerHandOvers prepares for a node to go out of service. Its groups would go to the synchronous
// standby, or by priority. Where that may cost a failover, this names the target of a switchover instead.
func steerHandOvers(ctx context.Context, q *Moves, snap *snapshot.Snapshot, req api.OutOfServiceRequest) error {
	forecaster := status.Forecaster(snap)
	var moves []arbiter.Move
	for _, g := range snap.Groups {
		in := snap.Cluster.Record.Groups[g.LedgerName]
		if in.Holder.Node != req.Node || in.Next != "" || !anyCosts(forecaster(g)) {
			continue
		}
		p, err := planWith(forecaster, snap, g, api.SwitchoverRequest{Group: g.Name, NoPin: true})
		switch {
		case err != nil || !p.cost.IsZero() || !p.warning.IsZero(): // there is no better target
		case p.replaces:
			if !req.Force {
				err = requireSlots(ctx, q, g.Name, p.to, copyTime)
			}
			if err == nil {
				err = makeStandby(ctx, q.Loop, g.Name, p)
			}
			if err != nil {
				return err
			}
		case !in.Data.Known():
			moves = append(moves, arbiter.Move{Node: q.Self, Group: g.Name, Epoch: in.Epoch, To: p.to})
		}
	}
	for _, m := range moves { // these come last, so that no failback undoes them before the node is marked
		if err := q.Client.Agree(ctx, m); err != nil {
			return ledger.Explain(err)
		}
	}
	return nil
}

func anyCosts(forecast map[string]verdict.Forecast) bool {
	for _, f := range forecast {
		if !f.Cost.IsZero() {
			return true
		}
	}
	return false
}
