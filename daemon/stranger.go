package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
)

// Neighbours is a [Kernel] that can also find other machines that have the addresses of groups.
type Neighbours interface {
	// Ask sends one question for each address.
	Ask(groups ...string) error
	// Strangers delivers each other machine that says it has one of them, until ctx ends.
	Strangers(ctx context.Context, deliver func(group string, s claim.Stranger)) error
}

// contested lists the strangers that have a group's addresses, for the status.
func (g *group) contested() []api.Stranger {
	var out []api.Stranger
	for _, s := range g.machine.Strangers() {
		out = append(out, api.Stranger{Address: s.Address, Interface: s.Interface, MAC: s.MAC})
	}
	return out
}

// contestedBy says what a stranger means for a group on this node.
func (v *view) contestedBy(g *group, s api.Stranger) api.Problem {
	p := api.Group{Name: g.o.Name, Up: g.machine.View().Up}.Contest(s)
	p.Node = v.o.Node
	return p
}

// contests are the problems that a group's strangers are.
func (v *view) contests(g *group) (out []api.Problem) {
	for _, s := range g.contested() {
		out = append(out, ofGroup(g.o.Name, "group "+g.o.Name+" is "+contestedKind, v.contestedBy(g, s)))
	}
	return out
}

const contestedKind = "contested"

// claimContested claims a group whose first claim ever waits for a stranger, as the operator has
// decided. It reports whether the group stands so.
func (d *Daemon) claimContested(ctx context.Context, req api.SwitchoverRequest) (a api.SwitchoverAnswer, contested bool, err error) {
	limit, err := mailbox.Ask(ctx, d.mailbox, func(now time.Duration) time.Duration {
		g := d.byName[req.Group]
		if !req.Force || g == nil || !g.protected() || g.machine.View().Up || len(g.machine.Strangers()) == 0 {
			return 0
		}
		limit := switchoverTime + g.o.Promote.Timeout
		if req.To == "" || req.To == d.o.Node {
			d.log.Warn("an operator forces the claim although another machine has its addresses", "group", req.Group, "strangers", fmt.Sprint(g.machine.Strangers()))
			d.step(now, g, claim.Insisted{Until: now + limit})
		}
		return limit
	})
	switch {
	case err != nil || limit == 0:
		return a, false, err
	case req.To != "" && req.To != d.o.Node:
		return a, true, &api.Error{
			What: fmt.Sprintf("another machine has the addresses of %s; --force works only on the node that is to claim it", req.Group),
			Hint: fmt.Sprintf("on %s: solevip switchover %s --force", req.To, req.Group),
		}
	}
	began := time.Now()
	r, err := d.client.waitMoved(ctx, req.Group, 0, limit, func(arbiter.Record) error { return nil })
	if err != nil {
		return a, true, &api.Error{What: fmt.Sprintf("%s was not claimed: %v", req.Group, err), Hint: "see the reason in solevip status " + req.Group}
	}
	g := r.Groups[req.Group]
	return api.SwitchoverAnswer{Group: req.Group, To: g.Holder.Node, Epoch: g.Epoch, TookMS: time.Since(began).Milliseconds()}, true, nil
}
