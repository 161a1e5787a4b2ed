package daemon

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/problem"
)

// Detach has the ledger agree that this node's server is an ordinary one, or is so no more.
func (q *requests) Detach(ctx context.Context, req api.DetachRequest) error {
	p, err := decide(ctx, q.withView, func(v *view) (detachment, error) { return v.detach(req) })
	if err != nil || req.DryRun {
		return err
	}
	note := rundir.Detached(q.o.RunDir, req.Group)
	if req.Undo {
		if err := note.Remove(); err != nil {
			return err
		}
	}
	if err := q.client.agree(ctx, p.command); err != nil {
		return disagreement(err)
	}
	if req.Undo || req.Forget {
		return nil
	}
	if err := p.keeper.AwaitDetached(ctx); err != nil {
		return err
	}
	return note.Write("")
}

// agreeForKeeper has the ledger agree to the commands of a group's keeper. The note of a detach goes
// before the server opens: another node may have ended that detach, and the note would keep it open.
func (d *Daemon) agreeForKeeper(g *group) func(context.Context, arbiter.Command) error {
	note := rundir.Detached(d.o.RunDir, g.o.Name)
	return func(ctx context.Context, c arbiter.Command) error {
		if _, opens := c.(arbiter.Open); opens {
			if err := note.Remove(); err != nil {
				return err
			}
		}
		return d.client.agree(ctx, c)
	}
}

// keeperToMove is the keeper that opens or closes the server when a group moves, or nil. It must
// know of a detach before it is asked.
func (d *Daemon) keeperToMove(now time.Duration, g *group) *database.Keeper {
	if g.keeper == nil {
		return d.keeperFor(g)
	}
	v := d.view(now)
	if !v.known {
		if rundir.Detached(d.o.RunDir, g.o.Name).Exists() {
			return nil
		}
	}
	g.keeper.Tell(v.standing(g))
	return g.keeper
}

// detachment is a command that the ledger would take as it stands, and the keeper that it concerns.
type detachment struct {
	command arbiter.Command
	keeper  *database.Keeper
}

func (v *view) detach(req api.DetachRequest) (detachment, error) {
	g := v.byName[req.Group]
	if g == nil || !g.o.Member {
		return detachment{}, &api.Error{What: fmt.Sprintf("%s is no member of a group %q", v.o.Node, req.Group), Hint: "run it on a member; see solevip status"}
	}
	name := g.nameIn(v.record)
	in := v.record.Groups[name]
	var c arbiter.Command = arbiter.Detach{Node: v.o.Node, Group: name, Epoch: in.Epoch, Operator: req.Operator, Undo: req.Undo, Seen: in.Data.Serial}
	switch {
	case !req.Forget && g.keeper == nil:
		return detachment{}, &api.Error{What: fmt.Sprintf("group %s has no database in the file", req.Group), Hint: "put database: back into the group, then: solevip reload"}
	case req.Writer != "" && req.Writer != in.Data.Writer:
		return detachment{}, &api.Error{What: fmt.Sprintf("%s is not the writer of %s any more", req.Writer, req.Group), Hint: "run it again"}
	case !req.Forget:
	case in.Data.Writer != "" && !in.Data.IsDetached():
		return detachment{}, &api.Error{What: fmt.Sprintf("the database of %s is not detached", req.Group), Hint: "on every member: solevip db detach " + req.Group}
	case g.o.Database != nil:
		return detachment{}, &api.Error{What: fmt.Sprintf("group %s still has a database in the file", req.Group), Hint: "take database: out of every node's file, then: solevip reload"}
	default:
		c = arbiter.Entrust{Node: v.o.Node, Group: name, Epoch: in.Epoch, Operator: req.Operator, Reason: "db detach --forget"}
	}
	if err := v.record.Readable(c); err != nil {
		return detachment{}, &api.Error{What: err.Error(), Hint: "solevip doctor names the nodes that it waits for"}
	}
	if _, err := arbiter.Apply(v.record, c); err != nil {
		return detachment{}, &api.Error{What: err.Error(), Hint: "nothing was changed; solevip status says what the group waits for"}
	}
	return detachment{c, g.keeper}, nil
}

// halfDetached names what a detach that was left half done does to this node's servers.
func (v *view) halfDetached() (out []api.Problem) {
	for _, g := range v.groups {
		data := v.record.Groups[g.nameIn(v.record)].Data
		if !data.IsDetached() || !g.o.Member {
			continue
		}
		var r database.Report
		if g.keeper != nil {
			r = g.keeper.Report()
		}
		var why, remedy string
		switch writer := data.Writer == v.o.Node; {
		case g.keeper == nil && !data.IsOrdinary(v.o.Node):
			why, remedy = "still needs solevip to start", "put database: back into the file, run solevip reload, then"
		case r.At == 0:
		case writer && !r.Writable:
			why, remedy = "takes no writes, and solevip doesn't open it", "start it if it is down, then"
		case !writer && r.Writable:
			why, remedy = "takes writes, although "+data.Writer+" is the writer", "make it read-only, then"
		}
		if why != "" {
			out = append(out, api.Problem{
				Code: problem.DetachUnfinished, Group: g.o.Name, Node: v.o.Node,
				What:   fmt.Sprintf("the database of %s is detached, and the server on %s %s", g.o.Name, v.o.Node, why),
				Remedy: remedy, Command: problem.Solevip("db", "detach", g.o.Name), RunOn: v.o.Node,
			})
		}
	}
	return out
}
