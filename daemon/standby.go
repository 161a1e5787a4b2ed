package daemon

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// standbyOf is why a node must not have any group, or "".
func standbyOf(r arbiter.Record, node string) string {
	if why := r.Nodes[node].Standby; why != "" {
		return fmt.Sprintf("%s is on standby (%s)", node, why)
	}
	return ""
}

// standby names the nodes that were taken out of service: a forgotten one is no backup.
func (v *view) standby() (out []api.Problem) {
	for _, n := range v.o.Nodes {
		if why := standbyOf(v.record, n.Name); why != "" {
			out = append(out, api.Problem{
				Code: problem.NodeOnStandby, Node: n.Name, What: why, Remedy: "it takes nothing until", Command: problem.Solevip("node", "online", n.Name),
			})
		}
	}
	return out
}

// Standby takes a node out of service, or back into it.
func (q *requests) Standby(ctx context.Context, req api.StandbyRequest) error {
	if q.o.Ledger == nil {
		return &api.Error{What: "no group of this cluster has a ledger, so a standby can't be recorded", Hint: "stop the daemon on " + req.Node}
	}
	c := arbiter.Standby{Node: q.o.Node, Target: req.Node, On: req.On, Operator: req.Operator, Reason: req.Reason}
	if err := q.client.newest().Readable(c); err != nil {
		return &api.Error{What: err.Error(), Hint: "solevip doctor names the nodes that it waits for"}
	}
	if err := q.client.agree(ctx, c); err != nil {
		return disagreement(err)
	}
	return nil
}
