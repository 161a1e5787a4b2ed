package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/drain"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/drainproof"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Drains takes and ends this node's drain lock. The client runs the command in between. All that
// must outlast a reboot is in the ledger.
type Drains struct {
	*Moves
	SoftReboots SoftReboots
	status      func(context.Context) (api.Status, error)

	// busy admits one request or check at a time, and guards the fields below.
	busy chan struct{}
	// These count the checks, which come once a second: since a waiting client last asked, and those
	// that found the node healthy or faulty after its command.
	unasked, healthy, faulty int
	work                     drainWork
}

const (
	// lapseChecks ends the request of a client that has stopped asking.
	lapseChecks = 15
	// healthyChecks must pass without a fault between them, so that a server which crashes soon after
	// its start keeps the lock.
	healthyChecks = 10
	// faultyChecks raise the alert.
	faultyChecks = 60
	// pollPause is the time between two readings of the status during a hand-over.
	pollPause = 200 * time.Millisecond
)

// NewDrains returns the handler of the node whose moves and status these are.
func NewDrains(moves *Moves, status func(context.Context) (api.Status, error)) *Drains {
	return &Drains{Moves: moves, status: status, busy: make(chan struct{}, 1)}
}

// Drain takes one step of a drain.
func (q *Drains) Drain(ctx context.Context, req api.DrainRequest) (api.DrainAnswer, error) {
	if !q.Client.HasLedger() {
		return api.DrainAnswer{Refusal: &api.Error{
			What: "no group of this cluster has a ledger, so there is no drain lock",
			Hint: "update one node at a time, or give a group protection: lease",
		}}, nil
	}
	select {
	case q.busy <- struct{}{}:
		defer func() { <-q.busy }()
	case <-ctx.Done():
		return api.DrainAnswer{}, context.Cause(ctx)
	}
	r, err := q.Client.Read(ctx)
	if err != nil {
		return api.DrainAnswer{}, ledger.Explain(fmt.Errorf("%w: %w", arbiter.ErrNotProposed, err))
	}
	switch own := r.Nodes[q.Self].Drain; {
	case req.Step == api.DrainAcquire:
		q.unasked = 0
		return q.acquire(ctx, own, req)
	case req.Step == api.DrainRelease:
		return q.release(ctx, r, req)
	case req.Step == api.DrainWithdraw && own.State == arbiter.DrainWaiting:
		err = q.set(ctx, &own, "")
	case req.Step == api.DrainFinish && own.State == arbiter.DrainRunning: // unless an operator has released it
		own.Failure = req.Failure
		err = q.set(ctx, &own, stateAfter(req))
	case req.Step != api.DrainWithdraw && req.Step != api.DrainFinish:
		err = &api.Error{What: fmt.Sprintf("a drain has no step %q", req.Step)}
	}
	return api.DrainAnswer{}, err
}

// stateAfter is the state after the command has ended.
func stateAfter(req api.DrainRequest) arbiter.DrainState {
	switch {
	case req.Failure != "":
		return arbiter.DrainFailed
	case req.Reboots:
		return arbiter.DrainRebooting
	}
	return arbiter.DrainRecovering
}

// set proposes the next state of this node's drain, and updates own if that is agreed.
func (q *Drains) set(ctx context.Context, own *arbiter.Drain, state arbiter.DrainState) error {
	c := arbiter.SetDrain{
		Node: q.Self, Target: q.Self, Seen: own.Serial, State: state,
		Operator: own.Operator, Reason: own.Reason, Failure: own.Failure,
	}
	if err := q.Client.Agree(ctx, c); err != nil {
		return ledger.Explain(err)
	}
	q.Log.Info("the drain of this node has a new state", "state", cmp.Or(state, "ended"), "operator", own.Operator,
		"reason", own.Reason)
	own.Serial, own.State, q.healthy, q.faulty = own.Serial+1, state, 0, 0
	return nil
}

// acquire asks for the lock, takes it if the cluster can spare this node, and hands over. A node that
// has the lock already, as after a failed command, goes on under it.
func (q *Drains) acquire(ctx context.Context, own arbiter.Drain, req api.DrainRequest) (a api.DrainAnswer, err error) {
	snap, err := q.Loop.Snapshot(ctx)
	if err != nil {
		return a, err
	}
	if a.Refusal = refuseDrain(snap); a.Refusal != nil {
		return a, nil
	}
	if own.State == "" {
		own.Operator, own.Reason = req.Operator, req.Reason
		q.work = drainWork{}
		if err := q.set(ctx, &own, arbiter.DrainWaiting); err != nil {
			return a, err
		}
	}
	// After an aborted drain it is another node that needs the repair, so nothing is excused.
	before, repeats := own, own.State.Locked() && own.State != arbiter.DrainAborted
	s, err := q.status(ctx)
	if err != nil {
		return a, err
	}
	if a.Refusal = refuseHolder(s); a.Refusal != nil {
		return a, nil
	}
	if !req.Force {
		if a.Refusal, a.Why, err = checkSlots(ctx, q.Moves, snap); a.Refusal != nil || a.Why != "" || err != nil {
			return a, err
		}
	}
	if a.Why, a.AwaitsWork = q.work.whyAwaits(ctx, q.Moves, s, req.Force), isAnyWorkAwaited(s); a.Why != "" {
		return a, nil
	}
	if a.Why = whyNotSpared(snap, s, repeats); a.Why == "" && !own.State.Locked() {
		a.Why = drain.Yields(s, req.Yield)
	}
	if a.Why != "" {
		return a, nil
	}
	own.Operator, own.Reason, own.Failure = req.Operator, req.Reason, ""
	if err := q.set(ctx, &own, arbiter.DrainSwitching); err != nil {
		return a, err
	}
	h := &handover{Drains: q, own: &own, had: drain.Held(s, q.Self), mayLoseSlots: req.Force}
	err = q.confirm(ctx, func(s api.Status) string { return drain.Obstacle(s, repeats) })
	if err == nil && !isBeyondHarm(s, before) {
		err = h.confirmMembers(ctx)
		a.Attempted = err != nil && slices.ContainsFunc(h.had, func(g api.Group) bool { return !switchesOver(g) })
	}
	if err == nil {
		err = q.work.await(ctx, q.Moves, req.Force) // some may have begun meanwhile
	}
	if err == nil {
		err = q.handOver(ctx, h)
		a.Moves, a.Attempted = h.moves, err != nil
	}
	if cause, is := errors.AsType[unserved](err); is {
		back, refusal := h.abort(context.WithoutCancel(ctx), cause)
		return api.DrainAnswer{Why: cause.why, Moves: append(h.moves, back...), Refusal: refusal}, nil
	}
	if err == nil { // a hand-over can take minutes, in which another voter may have failed
		err = q.confirm(ctx, drain.StopCost)
		a.Attempted = err != nil && len(a.Moves) > 0
	}
	if err == nil {
		err = q.work.await(ctx, q.Moves, req.Force) // last, because the command follows at once
	}
	if err = cmp.Or(err, context.Cause(ctx)); err != nil { // no command has run, so the lock goes back
		before.Serial, a.Why = own.Serial, err.Error()
		if missing, is := errors.AsType[clientsMissing](err); is {
			a.Refusal = missing.refusal
		}
		return a, q.set(context.WithoutCancel(ctx), &before, before.State)
	}
	if err := q.SoftReboots.noteStart(ctx, own.Serial+1); err != nil {
		q.Log.Warn("a soft reboot would not end the drain lock", "error", err)
	}
	err = q.set(ctx, &own, arbiter.DrainRunning)
	a.Ready, q.work = err == nil, drainWork{}
	return a, err
}

// isBeyondHarm reports whether the node of a status holds nothing, and is known to be broken or out of
// service. Its repair must not wait for the other members' proof.
func isBeyondHarm(s api.Status, own arbiter.Drain) bool {
	isOut := slices.ContainsFunc(s.Nodes, func(n api.Machine) bool { return n.Name == s.Node && n.OutOfService != "" })
	isBroken := own.State == arbiter.DrainFailed || own.State == arbiter.DrainUnhealthy
	return (isOut || isBroken) && len(drain.Held(s, s.Node)) == 0
}

// release ends the lock on an operator's order.
func (q *Drains) release(ctx context.Context, r arbiter.Record, req api.DrainRequest) (a api.DrainAnswer, err error) {
	node, lock := r.DrainLock()
	if node == "" {
		return a, nil
	}
	snap, err := q.Loop.Snapshot(ctx)
	if err != nil {
		return a, err
	}
	seen := *snap.Cluster
	seen.Record = r
	if status.DrainMayDisrupt(&seen) && !req.Force { // it looks healthy, so the next node would go at once
		return api.DrainAnswer{Refusal: &api.Error{
			What: status.Drain(&seen).Text() + ", so two nodes could be down at once",
			Hint: "if the command has ended on " + node + ", and no reboot is pending there, add --force",
		}}, nil
	}
	if err := q.Client.Agree(ctx, arbiter.SetDrain{Node: q.Self, Target: node, Seen: lock.Serial}); err != nil {
		return a, ledger.Explain(err)
	}
	q.Log.Warn("an operator has released the drain lock", "holder", node, "state", lock.State, "operator", req.Operator)
	return api.DrainAnswer{Released: status.Drain(&seen)}, nil
}

// Check advances this node's drain where no client does. The daemon calls it once a second while the
// node has a drain. A proposal that fails is repeated by a later check.
func (q *Drains) Check(ctx context.Context) {
	select {
	case q.busy <- struct{}{}:
		defer func() { <-q.busy }()
	default:
		return
	}
	self := q.Client.Newest().Nodes[q.Self]
	own := self.Drain
	var err error
	// A lock outlasts its client. The wait must not, or the other nodes' drains never time out.
	if q.unasked++; q.unasked >= lapseChecks && q.work.isReported {
		err = q.work.endReport(ctx, q.Moves)
	}
	switch own.State {
	case arbiter.DrainWaiting:
		if q.unasked >= lapseChecks {
			err = q.set(ctx, &own, "")
		}
	case arbiter.DrainSwitching: // the request has ended with a former daemon, or without an answer
		err = q.set(ctx, &own, arbiter.DrainRecovering)
	case arbiter.DrainRunning, arbiter.DrainRebooting:
		rebooted := own.Kernel != self.Boot.Kernel
		if !rebooted {
			rebooted, err = q.SoftReboots.hasRebooted(ctx, own)
		}
		if rebooted {
			err = q.set(ctx, &own, arbiter.DrainRecovering)
		}
	case arbiter.DrainRecovering, arbiter.DrainUnhealthy:
		err = q.checkHealth(ctx, self)
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		q.Log.Debug("the drain of this node is not updated yet", "error", err)
	}
}

// checkHealth ends the lock of a node that has stayed healthy, and whose beats have brought the proof.
func (q *Drains) checkHealth(ctx context.Context, self arbiter.Node) error {
	s, err := q.status(ctx)
	if err != nil {
		return err
	}
	fault := drain.Health(s, q.Self)
	own := self.Drain
	proof := drainproof.Answer(self, drainproof.Request{Node: q.Self, Serial: own.Serial})
	if (fault.What == "" || fault.Passing) && proof.Result >= drainproof.Failing {
		fault = drain.Fault{What: proof.Text()}
	}
	switch {
	case fault.What == "":
		if q.healthy++; q.healthy >= healthyChecks && proof.Result == drainproof.Proved {
			return q.set(ctx, &own, "")
		}
	case !fault.Passing:
		if q.healthy, q.faulty = 0, q.faulty+1; q.faulty >= faultyChecks && own.State != arbiter.DrainUnhealthy {
			own.Failure = fault.What
			return q.set(ctx, &own, arbiter.DrainUnhealthy)
		}
	}
	return nil
}

// await checks the status until nothing is missing, and otherwise returns what was missing last.
func (q *Drains) await(ctx context.Context, within time.Duration, missing func(api.Status) string) error {
	for end := time.Now().Add(within); ; {
		s, err := q.status(ctx)
		if err != nil {
			return err
		}
		why := missing(s)
		if why == "" {
			return nil
		}
		if time.Now().After(end) {
			return errors.New(why)
		}
		if !sleep.For(ctx, pollPause) {
			return context.Cause(ctx)
		}
	}
}
