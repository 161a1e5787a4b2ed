package daemon

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/internal/proof"
)

// switchoverTime is how long a switchover may take besides the hooks.
const switchoverTime = 15 * time.Second

// Switchover asks for a planned move, and waits until a node has the group up again: the new one, or
// another one if the new node can't take it, which is an error.
func (d *Daemon) Switchover(ctx context.Context, req api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	p, err := d.planWhenProved(ctx, req)
	if req.DryRun {
		return api.SwitchoverAnswer{Group: req.Group, From: p.from.Holder.Node, To: p.to, Epoch: p.from.Epoch}, err
	}
	if a, contested, err := d.claimContested(ctx, req); contested || err != nil {
		return a, err
	}
	if err != nil {
		return api.SwitchoverAnswer{}, err
	}
	if p.to == p.from.Holder.Node {
		return d.client.stays(ctx, req.Group, p.from)
	}
	began := time.Now()
	m := arbiter.Move{Node: d.o.Node, Group: req.Group, Epoch: p.from.Epoch, To: p.to}
	takeBack := func(ctx context.Context) { d.client.takeBack(ctx, m) } // also when the operator has gone
	if err := d.client.agree(ctx, m); err != nil {
		if arbiter.RefusedAs(err) == "" { // it may yet be agreed
			d.later(takeBack)
		}
		return api.SwitchoverAnswer{}, disagreement(err)
	}
	r, err := d.client.waitMoved(ctx, req.Group, p.from.Epoch, p.limit)
	g := r.Groups[req.Group]
	answer := api.SwitchoverAnswer{
		Group: req.Group, From: p.from.Holder.Node, To: g.Holder.Node, Epoch: g.Epoch, TookMS: time.Since(began).Milliseconds(),
	}
	switch {
	case err == nil && g.Holder.Node == p.to:
		return answer, nil
	case err == nil:
		return answer, &api.Error{
			What: fmt.Sprintf("%s did not take %s: %s; %s has it now, at epoch %d", p.to, req.Group, declined(r, req.Group, p.to), g.Holder.Node, g.Epoch),
			Hint: "fix that first; the log of " + p.to + " has the details",
		}
	case g.Epoch <= p.from.Epoch:
		d.later(takeBack)
		return answer, &api.Error{
			What: fmt.Sprintf("the switchover of %s to %s was not done: %v", req.Group, p.to, err),
			Hint: "see the reasons in solevip status on both nodes; the request is being cancelled",
		}
	}
	return answer, &api.Error{
		What: fmt.Sprintf("%s left %s, and no node has it up yet: %v; last report of %s: %s", req.Group, p.from.Holder.Node, err, p.to, declined(r, req.Group, p.to)),
		Hint: "see the reasons in solevip status on both nodes",
	}
}

// declined is why a node didn't take a group that was moved to it, as far as the ledger knows.
func declined(r arbiter.Record, group, node string) string {
	if g := r.Groups[group]; g.Previous == node && g.Why != "" {
		return g.Why
	}
	return cmp.Or(r.Nodes[node].WhyUnfit(group), "it gave no reason")
}

// move is a planned move that can be asked for.
type move struct {
	from  arbiter.Group
	to    string
	limit time.Duration
	// unproved says that it is refused for want of a proof that may yet come.
	unproved bool
}

func (v *view) plan(req api.SwitchoverRequest) (move, error) {
	g := v.byName[req.Group]
	if g == nil {
		return move{}, &api.Error{What: fmt.Sprintf("no group is called %q", req.Group), Hint: "see solevip status"}
	}
	from, to, err := v.target(g, req.To)
	unproved := err == nil && v.forMove(g, to).Level == proof.Unproved
	if why := v.whyUnfit(g, to); err == nil && why != "" && !req.Force && to != from.Holder.Node {
		err = &api.Error{
			What: fmt.Sprintf("%s can't take %s: %s", to, g.o.Name, why),
			Hint: "fix that first, or add --force: if it still can't, another node takes the group",
		}
	}
	return move{from, to, switchoverTime + g.o.Promote.Timeout + g.o.demoteTime(), unproved}, err
}

// whyUnfit is why a node can't take a group, as far as this one knows.
func (v *view) whyUnfit(g *group, node string) string {
	if why := standbyOf(v.record, node); why != "" {
		return why
	}
	if v.record.Nodes[node].Barred {
		return "it was not unfenced yet: solevip fence unfence " + node
	}
	if verdict := v.forMove(g, node); !verdict.Whole() {
		return verdict.Why
	}
	if node == v.o.Node {
		return g.unfit
	}
	return v.record.Nodes[node].WhyUnfit(g.o.Name)
}

// forMove is the verdict on a node's data for a planned move.
func (v *view) forMove(g *group, node string) proof.Verdict {
	if g.o.Database == nil && !v.record.Groups[g.nameIn(v.record)].Data.Known() {
		return proof.Verdict{Level: proof.Proved}
	}
	return v.proofOf(g).ForMove(node)
}

// proofTime is how long a switchover waits for the proof that the partner is complete. A busy
// server may be late with a heartbeat, and a new partner has yet to confirm.
const proofTime = 5 * time.Second

// planWhenProved plans a move, and waits a while where only that proof is missing.
func (d *Daemon) planWhenProved(ctx context.Context, req api.SwitchoverRequest) (move, error) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(proofTime); ; {
		p, err := decide(ctx, d.withView, func(v *view) (move, error) { return v.plan(req) })
		if err == nil || !p.unproved || time.Now().After(end) {
			return p, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return p, err
		}
	}
}

// stays answers a switchover to who holds the group already, if a majority says so, too.
func (c *client) stays(ctx context.Context, group string, seen arbiter.Group) (api.SwitchoverAnswer, error) {
	r, err := c.readNow(ctx)
	switch {
	case err != nil:
		return api.SwitchoverAnswer{}, disagreement(err)
	case r.Groups[group] != seen:
		return api.SwitchoverAnswer{}, &api.Error{What: fmt.Sprintf("group %s has just changed", group), Hint: "look again with solevip status"}
	}
	return api.SwitchoverAnswer{Group: group, From: seen.Holder.Node, To: seen.Holder.Node, Epoch: seen.Epoch}, nil
}

// target is the node that a switchover goes to: the named one, or of the other members that are alive
// the one with the highest priority. One that can't take the group comes last.
func (v *view) target(g *group, to string) (arbiter.Group, string, error) {
	from := v.record.Groups[g.o.Name]
	alive := func(name string) bool {
		p, ok := v.pulses[name]
		return ok && !p.Node.Fenced && v.now < v.silentAt(name)
	}
	switch {
	case g.o.Protection == arbiter.ProtectVRRP:
		return from, "", &api.Error{What: fmt.Sprintf("group %s has no ledger (protection: vrrp)", g.o.Name), Hint: "lower the active router's priority, or stop its daemon"}
	case from.Holder.IsZero() || !from.Suspect.IsZero():
		return from, "", &api.Error{What: fmt.Sprintf("group %s is not held, so it can't be moved", g.o.Name), Hint: "see the reason in solevip status " + g.o.Name}
	}
	if to == "" {
		best := -1
		for _, n := range v.o.Nodes {
			p, member := g.o.Priority[n.Name]
			rank := int(p)
			if v.whyUnfit(g, n.Name) == "" {
				rank += 1 << 8
			}
			if member && n.Name != from.Holder.Node && alive(n.Name) && rank > best {
				to, best = n.Name, rank
			}
		}
		if to == "" {
			return from, "", &api.Error{What: fmt.Sprintf("no other member of group %s is alive", g.o.Name), Hint: "see solevip status"}
		}
		return from, to, nil
	}
	switch _, member := g.o.Priority[to]; {
	case !member:
		return from, "", &api.Error{What: fmt.Sprintf("%q is not a member of group %s", to, g.o.Name), Hint: "the file lists the members"}
	case to == from.Holder.Node && from.Next != "":
		return from, "", &api.Error{What: fmt.Sprintf("group %s is on its way from %s to %s", g.o.Name, to, from.Next), Hint: "ask again when it is there"}
	case to == from.Holder.Node:
		return from, to, nil
	case v.record.Nodes[to].Fenced:
		return from, "", &api.Error{What: fmt.Sprintf("this boot of %s was fenced, or confirmed dead: it may hold nothing", to), Hint: "reboot " + to + "; its new boot may"}
	case !alive(to):
		return from, "", &api.Error{What: fmt.Sprintf("%s does not beat", to), Hint: "start its daemon first; see solevip status"}
	}
	return from, to, nil
}

// waitMoved waits until a node has the group up at a newer epoch, and returns what the ledger said last.
func (c *client) waitMoved(ctx context.Context, group string, epoch uint64, limit time.Duration) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done after %v", limit))
	defer cancel()
	// It waits for hooks and for the ledger, so a short pause between looks costs nothing that a
	// person would notice.
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		r := c.newest()
		g := r.Groups[group]
		if g.Epoch > epoch && r.Up(group) {
			return r, nil
		}
		if g.Epoch == epoch && !g.Holder.IsZero() && g.Next == "" {
			return r, fmt.Errorf("%s keeps it, because its service could not be demoted in time", g.Holder.Node)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return r, context.Cause(ctx)
		case <-c.life.Done():
			return r, errStopped
		}
	}
}

// takeBack withdraws a move that did not happen, so that it doesn't happen later by surprise.
func (c *client) takeBack(ctx context.Context, m arbiter.Move) {
	m.To = ""
	if err := c.agree(ctx, m); err != nil && arbiter.RefusedAs(err) == "" {
		c.log.Warn("the switchover request could not be cancelled", "group", m.Group, "error", err)
	}
}
