package wire

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/failsafe"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/ledgers"
	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup"
	"github.com/solevip/solevip/internal/problem"
)

// nextConfiguration implements [daemon.NextConfiguration] with the operator's file.
type nextConfiguration struct{ env *startup.Env }

func (n nextConfiguration) TryLedger(ctx context.Context, accept func(arbiter.Record) error) error {
	return ledgers.TryNext(ctx, n.env, accept)
}

func (n nextConfiguration) CheckLinks(ctx context.Context, quorum bool, holders []string) (none problem.Problem) {
	// A node that the shared arbiters refuse would also be refused by the holder, and end its failsafe mode.
	shared := quorum && len(n.env.Conf.Ledger.Arbiters) > 0
	if !shared && len(holders) == 0 {
		return none
	}
	next, err := n.env.Source().ReadNext(n.env.Conf)
	if err != nil || !next.Changed { // only a newer release may be able to read the file
		return none
	}
	for _, holder := range holders {
		if failure, _, err := failsafe.Try(ctx, next.Conf, n.env.Node, holder); err == nil && !failure.IsZero() {
			return problem.Problem{
				Code: problem.FileCannotReload,
				What: fmt.Sprintf("%s keeps its groups only while this node responds (failsafe mode), "+
					"and the two can't connect with the new certificates", holder),
				Remedy: fmt.Sprintf("give %s its new certificates and reload it first", holder),
			}
		}
	}
	if !shared {
		return none
	}
	if _, err := ledgers.Try(ctx, n.env, next.Conf); err != nil {
		return problem.Problem{
			Code:   problem.FileCannotReload,
			What:   fmt.Sprintf("the new settings under ledger don't reach the shared arbiters: %v", err),
			Remedy: `nothing has changed; correct them, or see "Replacing the CA" in docs/operation.md`,
		}
	}
	return none
}
