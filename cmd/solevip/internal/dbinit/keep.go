package dbinit

import (
	"cmp"
	"context"
	"fmt"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/database"
)

const keepHint = "the data are unchanged; fix the cause, or leave out --keep-data to rebuild the server from the primary"

// checkOwnReplication refuses --keep-data where waiting for the server to replicate is pointless.
func (i Init) checkOwnReplication(ctx context.Context, d *api.Database) error {
	p := i.For
	if i.Vouch == nil || d.Primary == "" || d.Primary == p.Node || d.DetachedBy != "" || i.hasCopy(d) {
		return nil
	}
	p.Managed, p.Kept = true, true
	return i.Runner.watch(ctx, "checking replication: ", database.Step{Do: func(ctx context.Context) error {
		if _, err := i.Server.Setup(ctx, p); err != nil {
			return hint.With(err, keepHint)
		}
		return nil
	}})
}

func notKept(d *api.Database) error {
	why := cmp.Or(d.Server.Errant, d.Server.Failed, d.Server.Doing)
	if d.Server.NotSetUp {
		why = "the existing replication has not connected; see the server's log"
	}
	return hint.With(fmt.Errorf("this server can't replicate from %s, so its data can't be kept: %s", d.Primary, why), keepHint)
}

// vouch is the step that has the ledger trust this replica's data. It waits for a server that an
// earlier step has restarted.
func (i Init) vouch(primary string) database.Step {
	text := fmt.Sprintf("keep the data of this server, on your word that it is identical to the data on %s; "+
		"solevip compares nothing, and a row that is missing here is lost at a failover", primary)
	return waiting(text, readyWithin, func(ctx context.Context) error {
		if _, g, err := i.status(ctx); err == nil && g.Database.Server.Errant != "" {
			return final{notKept(g.Database)}
		}
		return i.Vouch(ctx, api.VouchRequest{Group: i.For.Group, Operator: i.Operator})
	})
}
