package postgresql

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/internal/unit"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/internal/host/systemctl"
	"github.com/solevip/solevip/internal/problem"
)

// others lists the machine's further clusters.
func (pg *instance) others(context.Context) ([]locate.Other, error) {
	if pg.o.Control != "" || !systemctl.Booted() {
		return nil, nil
	}
	return locate.Others(unit.Named(pg.o.Unit).Name), nil
}

// conflicts reports the clusters that compete for this server's port, or have replaced the server.
func (pg *instance) conflicts(others []locate.Other, up bool) (out []dbstate.Problem) {
	u := unit.Named(pg.o.Unit)
	for _, o := range others {
		if p, matters := o.Problem(locate.Place{Unit: u.Name, Port: pg.o.Port}, up, u.Missing(u.DropIn()) == nil); matters {
			out = append(out, p)
		}
	}
	return out
}

// withConflicts completes the problems of a check. A cluster that runs in this server's place explains
// more than the failed login does.
func (p *probe) withConflicts(ctx context.Context, state dbstate.State) []dbstate.Problem {
	q := runner.Query{Name: "other clusters", Every: 10 * time.Second, Limit: time.Minute}
	if !state.Up {
		q.Every = 2 * time.Second
	}
	found := p.pg.conflicts(p.others.Get(ctx, p.reads, q, p.pg.others), state.Up || p.pg.postmaster().Runs())
	if slices.ContainsFunc(found, func(one dbstate.Problem) bool { return one.Code != problem.DatabaseUnit }) {
		return found
	}
	return slices.Concat(state.Problems, found)
}
