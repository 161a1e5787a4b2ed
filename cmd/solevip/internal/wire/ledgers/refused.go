package ledgers

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/cmd/solevip/internal/lineage"
	"github.com/solevip/solevip/daemon"
	"github.com/solevip/solevip/internal/problem"
)

// refusedLedger stands in for a ledger that the state directory doesn't belong to. It shows no
// record and agrees to nothing, so the daemon takes no protected group and fences nobody.
type refusedLedger struct {
	node  string
	doubt *lineage.Doubt
	cause atomic.Pointer[error] // why the last attempt to join the configured ledger failed
}

func (l *refusedLedger) setCause(why error) { l.cause.Store(&why) }

func (l *refusedLedger) what() string {
	return fmt.Sprintf("%s. The configured ledger %v", l.doubt.What(), *l.cause.Load())
}

func (l *refusedLedger) Status() daemon.LedgerStatus {
	p := api.Problem{Code: problem.OtherLedger, Node: l.node, What: l.node + " has not joined the cluster: " + l.what(), Remedy: l.doubt.Remedy()}
	return daemon.LedgerStatus{Other: l.doubt.Certain(), Problems: []api.Problem{p}}
}

func (l *refusedLedger) err() error {
	return fmt.Errorf("%w: %s", arbiter.ErrNotProposed, l.doubt.What())
}

func (l *refusedLedger) Propose(context.Context, arbiter.Command) (arbiter.Record, error) {
	return arbiter.Record{}, l.err()
}

func (l *refusedLedger) Read(context.Context) (arbiter.Record, error) {
	return arbiter.Record{}, l.err()
}

func (l *refusedLedger) Watch(ctx context.Context) <-chan arbiter.Record {
	none := make(chan arbiter.Record)
	context.AfterFunc(ctx, func() { close(none) })
	return none
}

func (l *refusedLedger) Reconnection() (longest time.Duration, losses uint64) { return 0, 0 }

// Abilities answer an operator's attempts to repair the ledger with the reason for the refusal.
func (l *refusedLedger) Abilities() daemon.Abilities {
	return daemon.Abilities{
		Clean: func(context.Context, []string, []string) (removed, kept []string, err error) {
			return nil, nil, l.err()
		},
		Confirm: func(context.Context, string, string, []string) error { return l.err() },
	}
}
