package dbinit

import (
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/sleep"
)

// mayAttach refuses a node that isn't the writer of a detached database.
func (i Init) mayAttach(d *api.Database) error {
	if d.DetachedBy == "" || d.Primary == i.For.Node {
		return nil
	}
	return hint.With(fmt.Errorf("the database of %s is detached, and %s was the last primary", i.For.Group, d.Primary),
		"run this on "+d.Primary+` first; to begin with this node's data instead, see "Leaving" in docs/databases.md`)
}

// attach is the step that tells the ledger that a detached server is set up again. As with
// [Init.record], earlier steps are taken back only when the ledger is seen without that.
func (i Init) attach() database.Step {
	return database.Step{
		Text:    fmt.Sprintf("record that the server of %s on %s is attached again; from then on solevip promotes and demotes that server", i.For.Group, i.For.Node),
		Settles: true,
		Do: func(ctx context.Context) error {
			return i.Attach(ctx, api.DetachRequest{Group: i.For.Group, Operator: i.Operator, Undo: true})
		},
		Undo: func(ctx context.Context) error {
			sleep.For(ctx, grace) // a proposal may still be on its way
			if s, g, err := i.status(ctx); err != nil || !s.Quorum || g.Database.DetachedBy == "" {
				return fmt.Errorf("%w, because the database may be attached", errKeep)
			}
			return nil
		},
	}
}
