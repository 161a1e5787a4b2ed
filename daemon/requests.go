package daemon

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/internal/proof"
)

// requests answers the operator's commands that change nothing in the loop. They run on the caller's
// goroutine, and see the loop's state only as a view.
type requests struct {
	o        Options
	log      *slog.Logger
	client   *client // the ledger, for all that runs beside the loop
	withView viewer
}

// viewer has the loop call a function with its view. After an error it may still do so.
type viewer func(context.Context, func(*view)) error

// decide has an operator's request judged by what the loop knows now.
func decide[T any](ctx context.Context, withView viewer, f func(*view) (T, error)) (T, error) {
	var out, none T
	var refused error
	if err := withView(ctx, func(v *view) { out, refused = f(v) }); err != nil {
		return none, err
	}
	return out, refused
}

// poll asks the loop's view until the answer is final or the time is over, and returns the last one.
func poll[T any](ctx context.Context, withView viewer, within time.Duration, ask func(*view) (answer T, final bool)) (T, error) {
	type reply struct {
		answer T
		final  bool
	}
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(within); ; {
		r, err := decide(ctx, withView, func(v *view) (r reply, _ error) { r.answer, r.final = ask(v); return r, nil })
		if r.final || err != nil || time.Now().After(end) {
			return r.answer, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return r.answer, nil
		}
	}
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
	type plan struct {
		move
		refused error
	}
	p, err := poll(ctx, d.withView, proofTime, func(v *view) (plan, bool) {
		p, err := v.plan(req)
		return plan{p, err}, err == nil || !p.unproved
	})
	return p.move, cmp.Or(err, p.refused)
}

// rehearse looks as the holder would before it closes, by the daemons' reports: the target must
// apply a heartbeat that is yet to come.
func (q *requests) rehearse(ctx context.Context, group string, p move) error {
	if !p.writer.Reports {
		return nil
	}
	number, err := decide(ctx, q.withView, func(v *view) (uint64, error) { return v.proofOf(v.byName[group]).Upcoming(p.to), nil })
	if number == 0 {
		return err
	}
	why, err := poll(ctx, q.withView, 2*proofTime, func(v *view) (string, bool) {
		g := v.byName[group]
		verdict, side := v.forMove(g, p.to), v.proofOf(g).Side(p.to)
		switch {
		case !verdict.Whole():
			return verdict.Why, false
		case side.Applied < number:
			return p.to + " has not applied the newest writes in time: " + side.WhyBehind(), false
		}
		return "", true
	})
	if why == "" {
		return err
	}
	return &api.Error{What: fmt.Sprintf("%s can't take %s: %s", p.to, group, why), Hint: askAgain(group)}
}

// awaitRefusal waits until a writer reports that it has refused one more move, and returns why. That
// is "" once it has given the group up.
func (q *requests) awaitRefusal(ctx context.Context, group string, before proof.Side, within time.Duration) string {
	why, _ := poll(ctx, q.withView, within, func(v *view) (string, bool) { // an error leaves the reason unknown
		known := v.proofOf(v.byName[group])
		if is := known.Side(before.Node); is.Refusals != before.Refusals {
			return is.Refused, true
		}
		return "", known.Record.Groups[known.Group].Holder.Node != before.Node
	})
	return why
}

// refusedMove is the error of a switchover that the holder has called off.
func refusedMove(group string, p move, why string) error {
	return &api.Error{
		What: fmt.Sprintf("the switchover of %s to %s was not done: %s keeps it, because %s", group, p.to, p.from.Holder.Node, why),
		Hint: askAgain(group),
	}
}

func askAgain(group string) string {
	return "nothing has moved; wait until that is over, or end it, and ask again; see " + problem.Solevip("db", "status", group)
}
