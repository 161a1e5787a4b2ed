package daemon

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/alert"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
)

// proposer sends the machines' commands to the ledger, and stores the records that come back. It
// steps no machine.
type proposer struct {
	o        *Options
	log      *slog.Logger
	mailbox  *mailbox.Mailbox
	client   *ledger.Client
	ledger   *ledger.Tracker
	session  *claim.Session  // nil without a ledger
	notifier *alert.Notifier // nil without notifications

	// This is its own state.
	maintenance ledger.MaintenanceTimer
}

// errMute answers a proposal that [claim.Session.Mute] holds back. That is normal just after a
// start. A second daemon with this boot is reported separately, once it is proven.
var errMute = fmt.Errorf("this daemon is not registered with the cluster: %w", arbiter.ErrNotProposed)

// propose sends a command to the ledger as a task, and calls done in the loop. The clock is read
// before the command is sent, because a grant counts from then.
func (pr *proposer) propose(c arbiter.Command, done func(time.Duration, claim.Proposed)) {
	pr.session.Made(c)
	allowed, refused := pr.ledger.Record().Restrict(c)
	if pr.session.Mute(c) {
		refused = errMute
	}
	pr.mailbox.Go(func(ctx context.Context) {
		limit := pr.o.timeoutOf(c)
		ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the ledger did not respond within %v", limit))
		defer cancel()
		sent := pr.o.Clock()
		r, err := arbiter.Record{}, refused
		if refused == nil {
			r, err = pr.o.Ledger.Propose(ctx, ledger.Stamp(allowed))
		}
		pr.mailbox.Post(func(now time.Duration) {
			pr.session.Answered(c)
			if err == nil {
				pr.ledger.Agreed(now, sent, connectionOf(pr.o.Ledger, pr.o.ReconnectGrace))
			}
			if r.Index > 0 { // an answer came
				pr.learn(now, r)
			}
			done(now, claim.Proposed{Command: c, Sent: sent, Record: r, Err: err})
		})
	})
}

// learn stores a record. The machines get only the newest one of a turn, from deliver.
func (pr *proposer) learn(now time.Duration, r arbiter.Record) {
	if !pr.ledger.Learn(now, r) {
		return
	}
	pr.client.SetNewest(r)
	if pr.maintenance.See(now, r.Maintenance, pr.log) {
		pr.notifier.Maintenance(pr.o.Node, r.Maintenance)
	}
	pr.notifier.Fences(r)
}

// expireMaintenance proposes the end of a maintenance whose time is up.
func (pr *proposer) expireMaintenance(now time.Duration) {
	if end, due := pr.maintenance.Expire(now, pr.o.Node); due {
		pr.propose(end, func(time.Duration, claim.Proposed) { pr.maintenance.Answered() })
	}
}
