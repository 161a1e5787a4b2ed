package operator

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
)

// Clients serves the requests about a database's clients.
type Clients struct {
	Loop Loop
	Log  *slog.Logger
}

// dismissTime is how long the primary may take to report that it waits no longer.
const dismissTime = 15 * time.Second

// Dismiss asks the primary, with this node's beats, to stop waiting for the clients of its last move.
func (q *Clients) Dismiss(ctx context.Context, req api.DismissRequest) (api.DismissAnswer, error) {
	a := api.DismissAnswer{Group: req.Group}
	cl, g, err := q.Loop.Group(ctx, req.Group)
	switch {
	case err != nil:
		return a, err
	case g == nil:
		return a, noSuchGroup(req.Group)
	case !g.HasDatabase:
		return a, &api.Error{What: "group " + req.Group + " has no database", Hint: "see solevip db status"}
	case !cl.Health.Quorum:
		return a, &api.Error{What: cl.Self + " has no quorum", Hint: "run the command on a node that has one"}
	}
	was := status.DatabaseCase(cl, g).Clients()
	if was.State == "" {
		return a, nil
	}
	if err := q.Loop.DismissClients(ctx, req.Group, was.Epoch); err != nil {
		return a, err
	}
	defer q.Loop.Go(func(ctx context.Context) { _ = q.Loop.DismissClients(ctx, req.Group, 0) })
	confirmed := func(cl *snapshot.Cluster, g *snapshot.Group) (_, final bool) {
		is := status.DatabaseCase(cl, g).Clients()
		hasEnded := is.Epoch == was.Epoch && is.State == ""
		return hasEnded, hasEnded
	}
	a.Dismissed, err = poll(ctx, q.Loop, req.Group, dismissTime, confirmed)
	if err == nil && !a.Dismissed {
		err = &api.Error{
			What: fmt.Sprintf("the primary of %s has not confirmed the request", req.Group),
			Hint: "see solevip status, and run the command again",
		}
	}
	if err == nil {
		q.Log.Warn("an operator has dismissed the wait for the clients", "group", req.Group, "operator", req.Operator)
	}
	return a, err
}
