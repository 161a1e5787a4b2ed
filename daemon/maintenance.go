package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/problem"
)

// maintenance is the ledger's, as this node saw it: the ledger has no clock, so its time is counted
// here.
type maintenance struct {
	arbiter.Maintenance
	until  time.Duration
	ending bool // its end is being proposed
}

// see starts the count when the ledger has a new one, or the end of one. It reports whether it has.
func (m *maintenance) see(now time.Duration, is arbiter.Maintenance, log *slog.Logger) (news bool) {
	if is.Serial == m.Serial {
		return false
	}
	switch {
	case is.On:
		log.Warn("maintenance: nobody is fenced", "operator", is.Operator, "reason", is.Reason, "for", is.For())
	case m.Serial != 0: // else it ended before this daemon began
		log.Warn("the maintenance is over", "operator", is.Operator)
	}
	*m = maintenance{Maintenance: is, until: now + is.For()}
	return true
}

// overdue reports whether the ledger is to forget a maintenance whose time is up, so that a node
// which is started later doesn't count it anew.
func (m *maintenance) overdue(now time.Duration) bool { return m.On && now >= m.until && !m.ending }

// status is what is held back now, or nil.
func (m *maintenance) status(now time.Duration) *api.Maintenance {
	if !m.On || now >= m.until {
		return nil
	}
	return &api.Maintenance{
		Operator: m.Operator, Reason: m.Reason, By: m.By, LeftMS: (m.until - now).Milliseconds(), At: wallTime(m.At),
	}
}

// problem is zero unless something is held back now.
func (m *maintenance) problem(now time.Duration) api.Problem {
	if !m.On || now >= m.until {
		return api.Problem{}
	}
	return api.Problem{
		Code: problem.Maintenance, What: fmt.Sprintf("maintenance by %s (%s): nobody is fenced, and nothing that needs a fence is taken over", m.Operator, m.Reason),
		Remedy: "to end it sooner", Command: problem.Solevip("maintenance", "off"),
	}
}

// Maintenance begins or ends a time in which nobody is fenced automatically.
func (q *requests) Maintenance(ctx context.Context, req api.MaintenanceRequest) (api.MaintenanceAnswer, error) {
	var none api.MaintenanceAnswer
	if q.o.Ledger == nil {
		return none, &api.Error{What: "no group of this cluster has a ledger: nobody is fenced anyway"}
	}
	if len(q.o.Groups) == 0 { // arbiters: those that they serve wouldn't hear of it
		return none, &api.Error{
			What: "this cluster has no group: nobody is fenced in it",
			Hint: "a maintenance applies to one cluster: run the command on a node of that cluster; solevip status lists the clusters served here",
		}
	}
	err := q.client.agree(ctx, arbiter.Maintain{
		Node: q.o.Node, On: req.On, Seen: q.client.newest().Maintenance.Serial, ForMS: req.ForMS, Operator: req.Operator, Reason: req.Reason,
	})
	switch {
	case !req.On && req.Operator != "" && arbiter.RefusedAs(err) == arbiter.Unacceptable: // there is none to end
		return none, nil
	case err != nil:
		return none, disagreement(err)
	}
	a := api.MaintenanceAnswer{Changed: true}
	if req.On { // it has begun, whether or not the loop answers
		a.Warning, _ = decide(ctx, q.withView, func(v *view) (api.Problem, error) { return v.heldBack(), nil })
	}
	return a, nil
}

// heldBack names a node whose groups wait for its fence, or will do so when its lease ends. It is
// zero if there is none.
func (v *view) heldBack() api.Problem {
	for _, n := range v.o.Nodes {
		var names []string
		late := n.Name != v.o.Node && v.now > v.pulses[n.Name].At+v.ttl/2
		for _, g := range v.groups {
			in := v.record.Groups[g.nameIn(v.record)]
			if in.Protection == arbiter.ProtectFence && (in.Suspect.Node == n.Name || in.Holder.Node == n.Name && late) {
				names = append(names, g.o.Name)
			}
		}
		if len(names) == 0 {
			continue
		}
		p := api.Problem{
			Code: problem.Maintenance, Node: n.Name, Group: names[0], Remedy: "to let it be fenced", Command: problem.Solevip("maintenance", "off"),
			What: n.Name + " has not released " + names[0],
		}
		if late {
			p.What = n.Name + " does not beat, and had " + names[0]
		}
		if len(names) > 1 {
			p.Group, p.What = "", fmt.Sprintf("%s and %d more", p.What, len(names)-1)
		}
		p.What += ", which no other node takes over during the maintenance"
		return p
	}
	return api.Problem{}
}
