package daemon

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
)

// failsafe asks this node's heirs for their promises while its beats get no answer, and answers the
// requests of other holders.
type failsafe struct {
	o       *Options
	log     *slog.Logger
	mailbox *mailbox.Mailbox
	ledger  *ledger.Tracker
	session *claim.Session // nil without a ledger
	groups  *groupTable
	stepper *stepper

	// This is its own state.
	logged         claim.FailsafeView
	loggedRenewals map[string]uint64 // by holder: its count of renewals when failsafe mode last began
}

// successorsOf names the other members that may take this node's protected groups, unless failsafe is off.
func successorsOf(o *Options, groups *groupTable, r arbiter.Record) arbiter.Successors {
	var names []string
	for _, g := range o.Groups {
		if o.AskSuccessor == nil || !g.Member || g.Protection == arbiter.ProtectVRRP {
			continue
		}
		name := cmp.Or(g.Reads, g.Name)
		if db := groups.byName[name]; db != nil && len(g.Async) > 0 {
			name = db.nameIn(r)
		}
		for node := range g.Priority {
			if node != o.Node && !slices.Contains(names, node) && !snapshot.Passive(g.Async, r.Groups[name].Data, node) {
				names = append(names, node)
			}
		}
	}
	return arbiter.SuccessorsNamed(names...)
}

// wake is when the next request may be due.
func (fs *failsafe) wake(now time.Duration) time.Duration {
	if at, some := fs.ledger.Failsafe().Wake(now); some && fs.session.Registered() {
		return at
	}
	return never
}

// tend sends the requests that are due.
func (fs *failsafe) tend(now time.Duration) {
	fs.report(now)
	if now < fs.wake(now) {
		return
	}
	holds, up := false, 0
	for _, m := range fs.groups.protectedMachines {
		holds = holds || m.Holds()
		if m.Serves(now) {
			up++
		}
	}
	for _, a := range fs.ledger.Failsafe().Requests(now, holds, up) {
		a.Request.Up -= countAiling(now, fs.groups)
		fs.mailbox.Go(func(ctx context.Context) {
			ctx, cancel := context.WithTimeout(ctx, fs.o.TTL)
			defer cancel()
			answer, err := fs.o.AskSuccessor(ctx, a.Node, a.Request)
			fs.mailbox.Post(func(now time.Duration) {
				if e, renewed := fs.ledger.Failsafe().Answered(now, a, answer, err); renewed {
					fs.stepper.extend(now, e)
				}
			})
		})
	}
}

// report logs when a hold begins and ends.
func (fs *failsafe) report(now time.Duration) {
	is, was := fs.ledger.Failsafe().View(now), fs.logged
	fs.logged = is
	switch {
	case is.Holds && !was.Holds:
		fs.log.Warn("failsafe mode: no quorum, but the groups stay up while all other members keep responding; no failover is possible")
	case !is.Asking && is.Missing != "" && (was.Asking || was.Missing == ""):
		fs.log.Error("lease expired, so the groups go down: there is no quorum, and failsafe mode needs a response from every member", "member", is.Missing,
			"next", "check that member and the network: solevip status")
	case was.Holds && !is.Holds:
		fs.log.Info("failsafe mode has ended")
	}
}

// reportPromise logs once in each hold that another node depends on this one.
func (fs *failsafe) reportPromise(now time.Duration, req claim.PromiseRequest) {
	cl, holder := fs.ledger.Snapshot(now), req.Boot.Node
	if fs.loggedRenewals[holder] == req.Renewals || cl.Known && !cl.Failsafe(holder) {
		return
	}
	if fs.loggedRenewals == nil {
		fs.loggedRenewals = map[string]uint64{}
	}
	fs.loggedRenewals[holder] = req.Renewals
	fs.log.Warn("another member has no quorum, and keeps its groups only while this node responds (failsafe mode); leave solevip running here", "member", holder)
}

// promise answers another holder's request.
func (fs *failsafe) promise(now time.Duration, req claim.PromiseRequest) claim.Promise {
	answer := claim.Promise{Boot: fs.o.Boot}
	switch {
	case fs.o.AskSuccessor == nil || fs.session == nil:
		answer.Refusal = "failsafe is off in the member's configuration"
	case fs.session.End() != "": // another daemon may act in its name
		answer.Refusal = fs.session.End()
	default:
		answer.Refusal = fs.ledger.Promise(now, req)
		fs.stepper.publisher.Hurry() // arbiters learn of the hold from the findings
		fs.reportPromise(now, req)
	}
	return answer
}
