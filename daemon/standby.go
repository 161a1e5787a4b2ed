package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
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
				Code: problem.NodeOnStandby, Node: n.Name, What: why + v.keptOn(n.Name), Remedy: "it takes nothing until", Command: problem.Solevip("node", "online", n.Name),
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
	served, _ := decide(ctx, q.withView, func(v *view) ([]servedGroup, error) { return v.servedBy(req.Node), nil }) // without it nothing is waited for
	if err := q.client.agree(ctx, c); err != nil {
		return disagreement(err)
	}
	for _, g := range served {
		if !req.On {
			break
		}
		if why := q.awaitRefusal(ctx, g.name, g.writer, g.lookTime); why != "" {
			return &api.Error{
				What: fmt.Sprintf("%s is on standby, and still serves %s: %s", req.Node, g.name, why),
				Hint: "it hands the group over as soon as it can; to call that off: " + problem.Solevip("node", "online", req.Node),
			}
		}
	}
	return nil
}

// servedGroup is a group whose database is open, and has a partner.
type servedGroup struct {
	name     string
	writer   proof.Side
	lookTime time.Duration // until its writer has reported a refusal
}

func (v *view) servedBy(node string) (out []servedGroup) {
	for _, g := range v.groups {
		in, writer := v.record.Groups[g.nameIn(v.record)], v.proofOf(g).Side(node)
		if in.Holder.Node == node && in.Data.Partner != "" && writer.Fresh && writer.Open {
			out = append(out, servedGroup{g.o.Name, writer, g.o.handOverTime()})
		}
	}
	return out
}

// keptOn ends the sentence about a node on standby that could not hand a database over yet.
func (v *view) keptOn(node string) string {
	for _, g := range v.servedBy(node) {
		if g.writer.Refused != "" {
			return fmt.Sprintf(", and still serves %s: %s", g.name, g.writer.Refused)
		}
	}
	return ""
}
