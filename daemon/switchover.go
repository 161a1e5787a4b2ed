package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
)

// switchoverTime is how long a switchover may take besides the hooks.
const switchoverTime = 15 * time.Second

// Switchover asks for a planned move, and waits until a node has the group up again: the new one, or
// another one if the new node can't take it, which is an error.
func (d *Daemon) Switchover(ctx context.Context, req api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	p, err := d.planWhenProved(ctx, req)
	if req.DryRun && err == nil {
		err = d.rehearse(ctx, req.Group, p)
	}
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
			d.mailbox.GoLater(takeBack)
		}
		return api.SwitchoverAnswer{}, disagreement(err)
	}
	seen := progress{move: p, group: req.Group}
	r, err := d.client.waitMoved(ctx, req.Group, p.from.Epoch, p.limit, seen.note)
	answer := seen.answer(r, time.Since(began))
	if err == nil && answer.To == p.to {
		return answer, nil
	}
	if g := r.Groups[req.Group]; g.Epoch <= p.from.Epoch {
		d.mailbox.GoLater(takeBack)
	}
	if errors.Is(err, errKept) && p.from.Data.Known() {
		if why := d.awaitRefusal(ctx, req.Group, p.writer, proof.Fresh+proof.Every); why != "" {
			return answer, refusedMove(req.Group, p, why)
		}
	}
	_ = d.withView(ctx, seen.complete) // without it, the error has what the records said
	return answer, seen.failure(r, answer, err)
}

// progress is what the records have said of a planned move. Later attempts overwrite it there.
type progress struct {
	move
	group    string
	unclean  string           // what failed when the former holder stopped the group
	released bool             // it made a release for this move, perhaps a dirty one
	evidence arbiter.Evidence // why it is harmless
	endedAt  time.Time        // when the target was seen not to get the group
	declined string           // why not
}

// fallbackTime is how long a switchover whose target has failed waits to tell who has the group.
const fallbackTime = 2 * time.Second

var (
	errDeclined = errors.New("its target did not take it")
	errKept     = errors.New("its service could not be demoted in time")
)

// note takes the newest record. It ends the wait soon after the target has failed.
func (p *progress) note(r arbiter.Record) error {
	g, from := r.Groups[p.group], p.from.Holder
	left := g.Epoch > p.from.Epoch || g.Holder.IsZero()
	if !left {
		return nil
	}
	movedTo, unclean := plannedMove(g)
	if p.evidence == "" {
		earlier, _ := plannedMove(p.from)
		p.released = p.released || movedTo == p.to && earlier != p.to
		p.unclean = cmp.Or(p.unclean, g.Unclean.Of(from.Node), unclean)
		if g.Suspect != from {
			p.evidence = g.Evidence
		}
	}
	switch {
	case !p.endedAt.IsZero() && time.Since(p.endedAt) >= fallbackTime:
		return errDeclined
	case !p.endedAt.IsZero() || g.Holder.Node == p.to || g.Next == p.to:
		return nil
	case g.Epoch == p.from.Epoch || g.Previous != p.to: // it never had the group
	case movedTo == p.to: // it made no release
		p.declined = "it stopped responding"
	default:
		p.declined = g.Why
	}
	p.endedAt = time.Now()
	return nil
}

// complete adds what only the nodes' findings and beats tell.
func (p *progress) complete(v *view) {
	p.unclean = cmp.Or(p.unclean, v.failuresOn(p.from.Holder.Node)[p.group].Stop.Past())
	g := v.byName[p.group]
	switch {
	case p.declined != "" || g == nil:
	case v.now >= v.silentAt(p.to):
		p.declined = "it stopped responding"
	case v.record.Groups[p.group].Epoch > p.from.Epoch+1:
		p.declined = cmp.Or(v.failedStep(p.group, p.to).Past(), v.whyUnfit(g, p.to))
	default:
		p.declined = v.whyUnfit(g, p.to)
	}
}

func (p *progress) answer(r arbiter.Record, took time.Duration) api.SwitchoverAnswer {
	g := r.Groups[p.group]
	for _, f := range r.Fences {
		if f.Target == p.from.Holder && f.Group == p.group && f.Epoch > p.from.Epoch {
			p.unclean = cmp.Or(p.unclean, f.Reason)
		}
	}
	a := api.SwitchoverAnswer{
		Group: p.group, From: p.from.Holder.Node, To: g.Holder.Node, Epoch: g.Epoch, TookMS: took.Milliseconds(),
		Evidence: string(p.evidence), Unclean: p.unclean,
	}
	if p.released && p.evidence != "" && p.evidence != arbiter.Released { // an older node gives no reason
		a.Unclean = cmp.Or(a.Unclean, "it could not stop the group")
	}
	return a
}

// failure is the error of a move that did not end on its target. The wait ended with err.
func (p *progress) failure(r arbiter.Record, a api.SwitchoverAnswer, err error) error {
	g := r.Groups[p.group]
	declined := fmt.Sprintf("%s did not take %s: %s", p.to, p.group, cmp.Or(p.declined, "it gave no reason"))
	e := &api.Error{Hint: "fix that first; the log of " + p.to + " has the details"}
	switch {
	case err == nil:
		e.What = fmt.Sprintf("%s; %s has it now, at epoch %d", declined, g.Holder.Node, g.Epoch)
	case !p.endedAt.IsZero():
		e.What = declined + "; no node has it up yet"
		e.Hint = "the members go on trying; to see whether one succeeds: " + problem.Solevip("status", p.group)
	case g.Epoch <= p.from.Epoch:
		e.What = fmt.Sprintf("the switchover of %s to %s was not done: %v", p.group, p.to, err)
		e.Hint = "the request is being cancelled; see " + problem.Solevip("status", p.group)
	case !g.Suspect.IsZero():
		e.What = fmt.Sprintf("%s left %s, and no node has it up yet: %v; %s is not proved harmless", p.group, a.From, err, g.Suspect.Node)
		e.Hint = "see " + problem.Solevip("status", p.group)
	default:
		e.What = fmt.Sprintf("%s left %s, and no node has it up yet: %v; %s is still starting it", p.group, a.From, err, p.to)
		e.Hint = "see " + problem.Solevip("status", p.group)
	}
	if a.Unclean = cmp.Or(p.unclean, a.Unclean); a.Cost() != "" {
		e.What += "; " + a.Cost()
	}
	return e
}

// move is a planned move that can be asked for.
type move struct {
	from  arbiter.Group
	to    string
	limit time.Duration
	// unproved says that it is refused for want of a proof that may yet come.
	unproved bool
	writer   proof.Side // the holder's database server, when the move was planned
}

func (v *view) plan(req api.SwitchoverRequest) (move, error) {
	g := v.byName[req.Group]
	if g == nil {
		return move{}, &api.Error{What: fmt.Sprintf("no group is called %q", req.Group), Hint: "see solevip status"}
	}
	from, to, err := v.target(g, req.To)
	unproved := err == nil && v.forMove(g, to).Level == proof.Unproved
	if why := v.whyUnfit(g, to); err == nil && why != "" && !req.Force && to != from.Holder.Node {
		refusal := &api.Error{
			What: fmt.Sprintf("%s can't take %s: %s", to, g.o.Name, why),
			Hint: "fix that first, or add --force: if it still can't, another node takes the group",
		}
		if err = refusal; unproved {
			refusal.Hint = askAgain(g.o.Name)
		}
	}
	return move{from, to, switchoverTime + g.o.Promote.Timeout + g.o.handOverTime(), unproved, v.proofOf(g).Side(from.Holder.Node)}, err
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
// Each record that it looks at goes to note, whose error ends the wait.
func (c *client) waitMoved(ctx context.Context, group string, epoch uint64, limit time.Duration, note func(arbiter.Record) error) (arbiter.Record, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not done after %v", limit))
	defer cancel()
	// It waits for hooks and for the ledger, so a short pause between looks costs nothing that a
	// person would notice.
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		r := c.newest()
		g := r.Groups[group]
		err := note(r)
		if g.Epoch > epoch && r.Up(group) {
			return r, nil
		}
		if err != nil {
			return r, err
		}
		if g.Epoch == epoch && !g.Holder.IsZero() && g.Next == "" {
			return r, fmt.Errorf("%s keeps it, because %w", g.Holder.Node, errKept)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return r, context.Cause(ctx)
		case <-c.life.Done():
			return r, mailbox.ErrStopped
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
