package operator

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/problem"
)

// progress collects what the records say of a planned move, because later attempts overwrite that
// in the ledger.
type progress struct {
	move     move
	group    string
	unclean  string           // what failed when the former holder stopped the group
	released bool             // it made a release for this move, perhaps a dirty one
	evidence arbiter.Evidence // why it is harmless
	endedAt  time.Time        // when the target was seen not to get the group
	declined string           // why not
}

// fallbackTime is how long a switchover waits for another holder after its target has failed.
const fallbackTime = 2 * time.Second

var (
	errDeclined = errors.New("the target did not take over")
	errKept     = errors.New("the demotion did not finish in time")
)

// note takes the newest record. It ends the wait soon after the target has failed.
func (p *progress) note(r arbiter.Record) error {
	g, from := r.Groups[p.group], p.move.from.Holder
	left := g.Epoch > p.move.from.Epoch || g.Holder.IsZero()
	if !left {
		return nil
	}
	if p.evidence == "" {
		p.released = p.released || g.MovedTo == p.move.to && p.move.from.MovedTo != p.move.to
		p.unclean = cmp.Or(p.unclean, g.Unclean.Of(from.Node))
		if g.Suspect != from {
			p.evidence = g.Evidence
		}
	}
	switch {
	case !p.endedAt.IsZero() && time.Since(p.endedAt) >= fallbackTime:
		return errDeclined
	case !p.endedAt.IsZero() || g.Holder.Node == p.move.to || g.Next == p.move.to:
		return nil
	case g.Epoch == p.move.from.Epoch || g.Previous != p.move.to: // it never had the group
	case g.MovedTo == p.move.to: // it made no release
		p.declined = "the node stopped responding"
	default:
		p.declined = g.Why
	}
	p.endedAt = time.Now()
	return nil
}

// complete adds the reasons that only the nodes' findings and beats have.
func (p *progress) complete(snap *snapshot.Snapshot) {
	cl := snap.Cluster
	p.unclean = cmp.Or(p.unclean, snap.Failures[p.move.from.Holder.Node][p.group].Stop.Past())
	g := snap.Group(p.group)
	switch {
	case p.declined != "" || g == nil:
	case cl.Silent(p.move.to):
		p.declined = "the node stopped responding"
	case cl.Record.Groups[p.group].Epoch > p.move.from.Epoch+1:
		p.declined = cmp.Or(snap.Failures[p.move.to][p.group].First().Past(), status.Forecast(snap, g)[p.move.to].Refusal.What)
	default:
		p.declined = status.Forecast(snap, g)[p.move.to].Refusal.What
	}
}

func (p *progress) answer(r arbiter.Record, took time.Duration) api.SwitchoverAnswer {
	g := r.Groups[p.group]
	for _, f := range r.Fences {
		if f.Target == p.move.from.Holder && f.Group == p.group && f.Epoch > p.move.from.Epoch {
			p.unclean = cmp.Or(p.unclean, f.Reason)
		}
	}
	a := api.SwitchoverAnswer{
		Group: p.group, From: p.move.from.Holder.Node, To: g.Holder.Node, Epoch: g.Epoch, TookMS: took.Milliseconds(),
		Evidence: string(p.evidence), Unclean: p.unclean,
	}
	if p.released && p.evidence != "" && p.evidence != arbiter.Released {
		a.Unclean = cmp.Or(a.Unclean, "the group could not be stopped")
	}
	return a
}

// failure is the error of a move that did not end on its target. The wait ended with err.
func (p *progress) failure(r arbiter.Record, a api.SwitchoverAnswer, err error) error {
	g := r.Groups[p.group]
	declined := fmt.Sprintf("%s did not take over %s: %s", p.move.to, p.group, cmp.Or(p.declined, "no reason was reported"))
	e := &api.Error{Hint: "fix that first; the log of " + p.move.to + " has the details"}
	switch {
	case err == nil:
		e.What = fmt.Sprintf("%s; %s holds the group now, at epoch %d", declined, g.Holder.Node, g.Epoch)
	case errors.As(err, &e): // see [targetServices.failure]
	case !p.endedAt.IsZero():
		e.What = declined + "; the group is not up on any node yet"
		e.Hint = "the members keep trying; to see whether one succeeds: " + problem.Solevip("status", p.group)
	case g.Epoch <= p.move.from.Epoch:
		e.What = fmt.Sprintf("the switchover of %s to %s was not done: %v", p.group, p.move.to, err)
		e.Hint = "the request is being cancelled; see " + problem.Solevip("status", p.group)
	case !g.Suspect.IsZero():
		e.What = fmt.Sprintf("%s left %s, and the group is not up on any node yet: %v; %s is not confirmed stopped", p.group, a.From, err, g.Suspect.Node)
		e.Hint = "see " + problem.Solevip("status", p.group)
	default:
		e.What = fmt.Sprintf("%s left %s, and the group is not up on any node yet: %v; %s is still starting the group", p.group, a.From, err, p.move.to)
		e.Hint = "see " + problem.Solevip("status", p.group)
	}
	if a.Unclean = cmp.Or(p.unclean, a.Unclean); a.Cost() != "" {
		e.What += "; " + a.Cost()
	}
	return e
}
