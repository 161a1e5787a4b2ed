package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/failback"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/vrrp"
)

// describeFailback adds what preempt and weights mean for a protected group.
func describeFailback(cl *snapshot.Cluster, g *snapshot.Group, s *api.Group) {
	if g.Config.Protection == arbiter.ProtectVRRP || g.Config.Reads != "" {
		return
	}
	s.Preempt, s.Failback = g.Config.Preempt, failbackStatus(cl, g, s)
	for i := 0; g.Config.Weighted && i < len(s.Candidates); i++ {
		c := &s.Candidates[i]
		rank, _ := cl.Record.Nodes[c.Node].Rank(g.LedgerName)
		c.Priority = cmp.Or(rank.Priority, g.Config.Priority[c.Node])
	}
}

// failbackStatus says why a group that is up is not on its preferred member, and when it moves
// there. It is nil if the group is on that member. s must have its candidates.
func failbackStatus(cl *snapshot.Cluster, g *snapshot.Group, s *api.Group) *api.Failback {
	if s.Verdict.UpOn == "" || s.KeptFor != "" || s.Failsafe {
		return nil
	}
	f := failback.FactsOf(cl, g.LedgerName, g.Config, time.Now())
	to := f.Preferred()
	if f.Holder == "" || to == "" {
		return nil
	}
	rank, ranked := f.Ranks[to]
	out := &api.Failback{Preferred: to, State: api.FailbackWaiting, DelayMS: f.Wait(to).Milliseconds()}
	out.Failover = g.Config.Preempt && f.IsFailover(to)
	var obstacle string
	if i := slices.IndexFunc(s.Candidates, func(c api.Candidate) bool { return c.Node == to }); i >= 0 {
		obstacle = s.Candidates[i].HandoverObstacle.What
	}
	// What lasts longest comes first.
	switch brake := f.Brake(to); {
	case !g.Config.Preempt:
		out.State, out.DelayMS = api.FailbackOff, 0
	case brake != "":
		out.State = brake
	case ranked && rank.Why != "":
		if out.Why = rank.Why; rank.Due != 0 && rank.Due <= f.Wall { // the delay has passed already
			out.DelayMS = 0
		}
	case ranked && rank.Due != 0 && f.Outranks(to, f.Holder):
		out.State, out.At, out.BackOff = api.FailbackScheduled, wallTime(rank.Due), f.BacksOff(to)
	case ranked && f.Ranks[f.Holder].Priority >= rank.Priority:
		out.Why = fmt.Sprintf("the checks' weights give %s priority %d, and %s priority %d", to, rank.Priority, f.Holder, f.Ranks[f.Holder].Priority)
	default:
		out.Why = cmp.Or(obstacle, to+" has not reported that it is ready")
	}
	return out
}

// failbackSuspended is the problem of a group that no longer moves by priority.
func failbackSuspended(cl *snapshot.Cluster, g *snapshot.Group) []api.Problem {
	failed := cl.Record.Groups[g.LedgerName].Failback.Suspended
	if !g.Config.Preempt || failed.Node == "" || g.Config.Protection == arbiter.ProtectVRRP {
		return nil
	}
	return []api.Problem{{
		Code: problem.FailbackSuspended, Group: g.Name,
		What:   fmt.Sprintf("group %s: priorities and weights no longer move the group, because %s could not stop it: %s", g.Name, failed.Node, failed.Why),
		Remedy: "fix that on " + failed.Node + ", then", Command: problem.Solevip("switchover", g.Name, "--resume-failback"),
	}}
}

// HearsHolder reports whether each virtual router of a backup hears an active one. missed says that
// one has waited for adverts in vain.
func HearsHolder(g *snapshot.Group) (heard, missed bool) {
	missed = slices.ContainsFunc(g.Routers, func(r snapshot.Router) bool { return r.State == vrrp.Waiting })
	return !missed && activeElsewhere(g), missed
}
