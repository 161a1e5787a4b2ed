package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/private"
	"github.com/solevip/solevip/internal/problem"
)

// Copies gets a copy of a group's data from another node.
type Copies interface {
	Get(ctx context.Context, node, group string) (io.ReadCloser, error)
}

// describer is a [Copies] that also asks the writer what a backup must fit.
type describer interface {
	GetOrigin(ctx context.Context, node, group string, into any) error
}

// copyOf is how a group's keeper gets a copy by itself, or nil.
func (d *Daemon) copyOf(group string) func(context.Context, string) (io.ReadCloser, error) {
	copies := d.o.Copies
	if copies == nil {
		return nil
	}
	return func(ctx context.Context, node string) (io.ReadCloser, error) { return copies.Get(ctx, node, group) }
}

// Rebuild replaces this node's copy of a group's data by one of the writer's.
func (q *requests) Rebuild(ctx context.Context, req api.RebuildRequest) (api.RebuildAnswer, error) {
	type plan struct {
		keeper *database.Keeper
		from   string
		backup *database.RestoreCommand
	}
	p, err := decide(ctx, q.withView, func(v *view) (plan, error) {
		g := v.byName[req.Group]
		if g == nil || g.keeper == nil {
			return plan{}, &api.Error{What: fmt.Sprintf("%s has no database for a group %q", v.o.Node, req.Group), Hint: "see solevip db status"}
		}
		writer := v.record.Groups[g.nameIn(v.record)].Data.Writer
		switch writer {
		case "":
			return plan{}, &api.Error{What: "nobody said yet which node has the data of " + req.Group, Hint: "on that node: solevip db init " + req.Group}
		case v.o.Node:
			return plan{}, &api.Error{What: fmt.Sprintf("%s has the authoritative data, so it cannot be rebuilt", v.o.Node), Hint: "run it on the node that needs a copy"}
		}
		return plan{g.keeper, writer, g.o.Database.Rebuild}, nil
	})
	if err != nil {
		return api.RebuildAnswer{}, err
	}
	hint := "the old data is unchanged; fix the cause and run the command again"
	peers, can := q.o.Copies.(describer)
	a := api.RebuildAnswer{From: p.from, Backup: can && p.backup != nil && !req.FromWriter}
	if a.Backup {
		hint += ", or copy from the writer: " + problem.Solevip("db", "rebuild", req.Group, "--from-writer")
		err = p.keeper.Restore(ctx, *p.backup, func(ctx context.Context, node string, into any) error {
			return peers.GetOrigin(ctx, node, req.Group, into)
		})
	} else {
		err = p.keeper.RebuildFrom(ctx, func() (io.ReadCloser, error) { return q.o.Copies.Get(ctx, p.from, req.Group) })
	}
	if err != nil {
		q.o.Log.Warn("no new copy was made", "group", req.Group, "error", err)
	}
	switch {
	case errors.Is(err, database.ErrCopyNotTrusted):
		return api.RebuildAnswer{}, &api.Error{What: err.Error(), Hint: "see solevip db status, and run the command again"}
	case a.Backup && !private.Of(err).IsZero(): // only the control socket asks
		return api.RebuildAnswer{}, &api.Error{What: fmt.Sprintf("no new copy of %s: %v: %s", req.Group, err, private.Of(err).Reveal()), Hint: hint}
	case err != nil:
		return api.RebuildAnswer{}, &api.Error{What: fmt.Sprintf("no new copy of %s: %v", req.Group, err), Hint: hint}
	}
	return a, nil
}

func copyingStatus(c database.Copying) api.Copying {
	return api.Copying{Phase: c.Phase, Bytes: c.Bytes, TotalBytes: c.Total, BytesPerSecond: c.Rate, LeftMS: c.Left.Milliseconds()}
}

// Vouch has the ledger trust this node's copy of a group's data as it is.
func (q *requests) Vouch(ctx context.Context, req api.VouchRequest) error {
	keeper, err := q.keeperNamed(ctx, req.Group)
	if err != nil {
		return err
	}
	if err := keeper.Vouch(ctx); err != nil {
		return &api.Error{What: fmt.Sprintf("the copy of %s on %s is not trusted: %v", req.Group, q.o.Node, err), Hint: "without --keep-data it gets a new copy"}
	}
	q.o.Log.Warn("an operator vouched for this node's copy of the data", "group", req.Group, "operator", req.Operator)
	return nil
}

// describeExtra is what everybody may know of the transactions that the writer lacks.
func describeExtra(e *database.Extra, node, group string) string {
	if e.Rows.IsZero() {
		return placeExtra(e)
	}
	return fmt.Sprintf("%s; as root on %s, %s shows the rows", placeExtra(e), node, problem.Solevip("db", "extra", group))
}

func placeExtra(e *database.Extra) string {
	return fmt.Sprintf("%s (positions: %s)", e.Detail, e.Positions)
}

// Extra shows the rows and statements that the status leaves out. Only the control socket asks.
func (q *requests) Extra(ctx context.Context, req api.ExtraRequest) (a api.ExtraAnswer, err error) {
	keeper, err := q.keeperNamed(ctx, req.Group)
	if err != nil {
		return a, err
	}
	if extra := keeper.Report().Extra; extra != nil && !extra.Rows.IsZero() {
		a.Extra = placeExtra(extra) + ": " + extra.Rows.Reveal()
	}
	for _, quote := range keeper.Quotes() {
		a.Messages = append(a.Messages, quote.About+": "+quote.Message.Reveal())
	}
	return a, nil
}

func (q *requests) keeperNamed(ctx context.Context, group string) (*database.Keeper, error) {
	return decide(ctx, q.withView, func(v *view) (*database.Keeper, error) {
		if g := v.byName[group]; g != nil && g.keeper != nil {
			return g.keeper, nil
		}
		return nil, &api.Error{What: fmt.Sprintf("%s has no database for a group %q", v.o.Node, group), Hint: "see solevip db status"}
	})
}
