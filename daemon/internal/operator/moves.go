package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/api/verdict"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/host/sleep"
	"github.com/solevip/solevip/internal/problem"
)

// Moves serves the requests that move groups between healthy nodes.
type Moves struct {
	Self   string
	Loop   Loop
	Client *ledger.Client
	Log    *slog.Logger

	views views
}

// switchoverTime is how long a switchover may take besides the hooks.
const switchoverTime = 15 * time.Second

// Switchover requests a planned move, and waits until a node has the group up again. It is an error
// if that node is not the target.
func (q *Moves) Switchover(ctx context.Context, req api.SwitchoverRequest) (api.SwitchoverAnswer, error) {
	if req.ResumeFailback {
		return resumeFailback(ctx, q, req)
	}
	return q.switchover(ctx, req, terms{mayLoseSlots: req.Force})
}

// switchover lets a drain accept the loss of replication slots, and force nothing else. It begins
// again if the primary has called the move off for a comparison that the plan didn't know of.
func (q *Moves) switchover(ctx context.Context, req api.SwitchoverRequest, t terms) (api.SwitchoverAnswer, error) {
	for attempt := 1; ; attempt++ {
		a, err := q.attemptSwitchover(ctx, req, t)
		if _, again := errors.AsType[keptForComparison](err); !again || attempt == comparisonAttempts {
			return a, err
		}
	}
}

func (q *Moves) attemptSwitchover(
	ctx context.Context, req api.SwitchoverRequest, t terms,
) (api.SwitchoverAnswer, error) {
	var request uint64
	if !t.mayLoseSlots { // the plan reports a loop that doesn't answer
		request, _ = awaitSlotCopies(ctx, q, req.Group, req.To, copyTime)
	}
	p, err := q.planWhenProved(ctx, req)
	if err == nil && !req.Force {
		err = q.checkServices(ctx, req, p)
	}
	if err == nil && t.unattended {
		err = p.refuseUnattended(req.Group)
	}
	if err == nil && !t.mayLoseSlots {
		err = refuseSlotLoss(ctx, q, req.Group, p.to, request)
	}
	if err == nil && p.replaces && !req.DryRun {
		req.To = p.to
		if p, err = q.replaceStandby(ctx, req, p); err == nil && t.unattended {
			err = p.refuseUnattended(req.Group)
		}
	}
	if req.DryRun && err == nil {
		err = q.rehearse(ctx, req.Group, p)
	}
	if req.DryRun {
		return api.SwitchoverAnswer{
			Group: req.Group, From: p.from.Holder.Node, To: p.to, Epoch: p.from.Epoch,
			Warning: p.warning, HandoverCost: p.cost.Problem, Pinned: p.pin.Node != "",
		}, err
	}
	if a, contested, err := q.claimContested(ctx, req); contested || err != nil {
		return a, err
	}
	if err != nil {
		return api.SwitchoverAnswer{}, err
	}
	if p.to == p.from.Holder.Node {
		return q.stays(ctx, req.Group, p)
	}
	return q.carryOut(ctx, req.Group, p)
}

// replaceStandby makes the target of a move the synchronous standby, and plans the move again.
func (q *Moves) replaceStandby(ctx context.Context, req api.SwitchoverRequest, p move) (move, error) {
	if err := makeStandby(ctx, q.Loop, req.Group, p); err != nil {
		return p, err
	}
	req.To = p.to
	return q.planWhenProved(ctx, req)
}

// carryOut requests a move that has been planned, and waits for its end.
func (q *Moves) carryOut(ctx context.Context, group string, p move) (api.SwitchoverAnswer, error) {
	began := time.Now()
	m := arbiter.Move{Node: q.Self, Group: group, Epoch: p.from.Epoch, To: p.to, Pin: p.pin, Failback: p.failback}
	withdraw := func(ctx context.Context) { q.withdraw(ctx, m) } // also when the operator has gone
	if err := q.Client.Agree(ctx, m); err != nil {
		if arbiter.RefusedAs(err) == "" { // it may yet be agreed
			q.Loop.Go(withdraw)
		}
		return api.SwitchoverAnswer{}, ledger.Explain(err)
	}
	seen := progress{move: p, group: group}
	target := targetServices{loop: q.Loop, group: group, move: p}
	r, err := q.waitMoved(ctx, group, p.from.Epoch, p.limit, func(r arbiter.Record) error {
		return cmp.Or(seen.note(r), target.failure(ctx, r), refuseStopped(r, group))
	})
	answer := seen.answer(r, time.Since(began))
	if err == nil && answer.To == p.to {
		target.awaitReport(ctx)
		answer.Pinned, answer.HandoverCost = r.Groups[group].Failback.Pin.Node == p.to, p.cost.Problem
		return answer, nil
	}
	if g := r.Groups[group]; g.Epoch <= p.from.Epoch {
		q.Loop.Go(withdraw)
	}
	if errors.Is(err, errKept) && p.from.Data.Known() {
		if why := q.awaitRefusal(ctx, group, p.primary, proof.Fresh+proof.Every); why != "" {
			if isNewlyInDoubt(ctx, q.Loop, group, p.to, p.cleared) {
				return answer, keptForComparison{refusedMove(group, p, why)}
			}
			return answer, refusedMove(group, p, why)
		}
	}
	if snap, err := q.Loop.Snapshot(ctx); err == nil { // without it, the error has what the records said
		seen.complete(snap)
	}
	return answer, seen.failure(r, answer, err)
}

// move is a planned move that can be asked for.
type move struct {
	from  arbiter.Group
	to    string
	limit time.Duration
	// unproved says that it is refused for want of a proof that may yet come.
	unproved bool
	compared bool        // that proof is a comparison of the target's data
	cleared  uint64      // see [clearedBy]
	replaces bool        // the target must first become the synchronous standby
	primary  proof.Side  // the holder's database server, when the move was planned
	services bool        // the group has some
	warning  api.Problem // an obstacle that does not refuse the move
	// worseChecks is [verdict.Forecast.WorseChecks]. It is also the warning, unless there is another.
	worseChecks api.Problem
	cost        verdict.Cause // see [verdict.Cluster.Cost]
	pin         arbiter.Pin
	failback    arbiter.FailbackRequest // zero for an operator's move
}

// warningBesideChecks is the warning, unless that is only about the target's health checks.
func (m move) warningBesideChecks() api.Problem {
	if m.warning == m.worseChecks {
		return api.Problem{}
	}
	return m.warning
}

// planWith checks a request, and chooses its target.
func planWith(forecaster status.ForecastFunc, snap *snapshot.Snapshot, g *snapshot.Group, req api.SwitchoverRequest) (move, error) {
	cl := snap.Cluster
	if g.Config.Protection != arbiter.ProtectVRRP {
		in := cl.Record.Groups[g.LedgerName]
		if err := refuseIfCutOff(cl, in.Holder.Node, req.To); err != nil {
			return move{from: in}, err
		}
	}
	forecast := forecaster(g)
	from, to, err := chooseTarget(cl, g, forecast, req.To)
	m := move{
		from: from, to: to, limit: switchoverTime + g.Config.PromoteTime + g.Config.HandOverTime,
		primary: fitness.Proof(cl, g).Side(from.Holder.Node), services: len(g.Config.Services) > 0,
		cost: forecast[to].Cost,
	}
	if !req.NoPin {
		m.pin = pinFor(cl, g, to, req.Force)
	}
	if err != nil || to == from.Holder.Node {
		return m, err
	}
	if cl.Record.Nodes[to].Drain.State.Disrupts() && !req.Force && !req.NoPin { // a stop can't wait
		return m, &api.Error{
			What: fmt.Sprintf("%s can't take over %s: %[1]s is being drained, and may reboot", to, g.Name),
			Hint: "wait until solevip status shows no drain lock" + orForce,
		}
	}
	// The holder would stop the services, and no member would start them. So --force does not apply.
	if err := refuseStopped(cl.Record, g.LedgerName); err != nil {
		return m, err
	}
	if why := status.StartBlocked(cl, g); !why.IsZero() {
		m.unproved = why.Passing
		return m, &api.Error{What: fmt.Sprintf("%s can't move: %s", g.Name, why.What), Hint: why.Advice()}
	}
	// Only an operator's request is refused for the target's checks. The other callers get the warning.
	var worse error
	if m.worseChecks = forecast[to].WorseChecks; !m.worseChecks.IsZero() && !req.Force && !req.NoPin {
		worse = &api.Error{
			What: fmt.Sprintf("%s can't take over %s: %s", to, g.Name, m.worseChecks.What),
			Hint: "fix that first" + orForce,
		}
	}
	if known := fitness.Proof(cl, g); needsReplacement(known, to) {
		if why := whyNoReplacement(known, to, req.Force); why != "" {
			m.unproved = known.Obstacle(to) == "" && !cl.Record.Maintenance.On
			return m, &api.Error{What: fmt.Sprintf("%s can't take over %s: %s", to, g.Name, why), Hint: askAgain(g.Name)}
		}
		if why := status.Unrehearsed(cl, g, to); !why.IsZero() && !req.Force {
			m.unproved = why.Passing
			return m, refusedTarget(g.Name, to, why)
		}
		m.replaces, m.warning = true, m.worseChecks
		return m, worse
	}
	m.cleared = clearedBy(fitness.Proof(cl, g), to)
	why := forecast[to].Refusal
	if req.Force { // the primary would wait for the comparison all the same
		why = status.BeingVerified(cl, g, to)
	}
	if !why.IsZero() {
		m.unproved, m.compared = why.Passing, why.Code == problem.BeingVerified
		return m, refusedTarget(g.Name, to, why)
	}
	m.warning = forecast[to].HandoverObstacle
	if m.warning.Code == problem.StoppedInMaintenance {
		m.warning = api.Problem{} // it is no obstacle to a switchover
	}
	return m, worse
}

// refusedTarget is the error of a switchover to a member that the forecast rules out.
func refusedTarget(group, to string, why verdict.Cause) error {
	hint := why.Advice()
	switch {
	case why.Code == problem.SlotNotCopied:
		hint = askAgain(group) + orForce
	case why.Passing:
		hint = askAgain(group)
	case why.Code == problem.NodeIneligible:
		hint = "fix that first, or add --force: if the target still can't take over, another node does"
	case why.Code.Row().RefusesSwitchover:
		hint += orForce
	}
	return &api.Error{What: fmt.Sprintf("%s can't take over %s: %s", to, group, why.What), Hint: hint}
}

// preference orders the targets of a switchover before their priorities do: the higher, the better.
func preference(f verdict.Forecast) int {
	switch {
	case f.Refusal.IsZero() && f.Handover == api.HandoverPossible:
		return 4
	case f.Refusal.IsZero() && f.WorseChecks.IsZero():
		return 3
	case f.Refusal.IsZero():
		return 2
	case f.Handover == api.HandoverDelayed:
		return 1
	}
	return 0
}

// chooseTarget returns the named node, or else the other living member with the highest priority.
// Members that can't take the group come last, after those on which it would lose its failover.
func chooseTarget(cl *snapshot.Cluster, g *snapshot.Group, forecast map[string]verdict.Forecast, to string) (arbiter.Group, string, error) {
	from := cl.Record.Groups[g.Name]
	alive := func(name string) bool {
		p, ok := cl.Pulses[name]
		return ok && !p.Node.Fenced && !cl.Silent(name)
	}
	switch {
	case g.Config.Protection == arbiter.ProtectVRRP:
		return from, "", &api.Error{What: fmt.Sprintf("group %s has no ledger (protection: vrrp)", g.Name), Hint: "lower the active router's priority, or stop its daemon"}
	case !cl.Known:
		return from, "", errUnread
	case from.Holder.IsZero() || !from.Suspect.IsZero():
		return from, "", &api.Error{What: fmt.Sprintf("no node holds group %s, so no switchover is possible", g.Name), Hint: "see the reason in solevip status " + g.Name}
	}
	if to == "" {
		best := -1
		for _, n := range cl.Nodes {
			_, member := g.Config.Priority[n.Name]
			rank := preference(forecast[n.Name])<<8 + weightedPriority(cl, g, n.Name)
			if n.Name == from.Data.Standby { // another member would have to replace it first
				rank |= 0xff
			}
			if cl.Record.Nodes[n.Name].Drain.State.Disrupts() {
				rank = 0
			}
			if member && n.Name != from.Holder.Node && alive(n.Name) && !cl.Passive(g, n.Name) && rank > best {
				to, best = n.Name, rank
			}
		}
		if to == "" && len(g.Config.Async) > 0 {
			return from, "", &api.Error{What: fmt.Sprintf("the other members of group %s are down or asynchronous by configuration", g.Name), Hint: "see solevip status"}
		}
		if to == "" {
			return from, "", &api.Error{What: fmt.Sprintf("no other member of group %s is alive", g.Name), Hint: "see solevip status"}
		}
		return from, keepingFailover(cl, g, forecast, to), nil
	}
	switch _, member := g.Config.Priority[to]; {
	case !member:
		return from, "", &api.Error{What: fmt.Sprintf("%q is not a member of group %s", to, g.Name), Hint: "the configuration lists the members"}
	case to == from.Holder.Node && from.Next != "":
		return from, "", &api.Error{What: fmt.Sprintf("a switchover of group %s from %s to %s is in progress", g.Name, to, from.Next), Hint: "try again when the switchover has finished"}
	case to == from.Holder.Node:
		return from, to, nil
	case cl.Passive(g, to):
		return from, "", refusedTarget(g.Name, to, verdict.AlwaysAsynchronous(cmp.Or(g.Config.Reads, g.Name), to))
	case cl.Record.Nodes[to].Fenced:
		return from, "", &api.Error{What: fmt.Sprintf("%s was fenced, or confirmed dead, and can't hold a group until it reboots", to), Hint: "reboot " + to + " first"}
	case !alive(to):
		return from, "", &api.Error{What: fmt.Sprintf("%s is not responding", to), Hint: "start its daemon first; see solevip status"}
	}
	return from, to, nil
}

// proofTime is how long a switchover waits for the proof that the partner is complete. A busy
// server may be late with a heartbeat, and a new partner has yet to confirm.
const proofTime = 5 * time.Second

// planWhenProved plans a move. It waits up to [proofTime] if only the proof of the target's data is
// missing, or a member's first probe of the services. It also waits out a pause of the target's replay,
// and a comparison of its data.
func (q *Moves) planWhenProved(ctx context.Context, req api.SwitchoverRequest) (move, error) {
	comparison := comparisonWait{dryRun: req.DryRun}
	for began, limit := time.Now(), proofTime; ; {
		v, err := q.views.take(ctx, q.Loop, req.DryRun)
		if err != nil {
			return move{}, err
		}
		snap := v.snap
		g := snap.Group(req.Group)
		if g == nil {
			return move{}, noSuchGroup(req.Group)
		}
		p, err := planWith(v.forecast, snap, g, req)
		side := fitness.Proof(snap.Cluster, g).Side(p.to)
		if side.ReplayBlocked != "" && !side.Applying {
			limit = proofTime + proof.PauseTime
		}
		pause := 50 * time.Millisecond
		if p.compared {
			if why := comparison.whyGiveUp(side.Verification); why != "" {
				return p, refusedForComparison(req.Group, err, why, side.Verification)
			}
			began, pause = time.Now(), 250*time.Millisecond // any other proof has its full time afterwards
		}
		if !p.unproved || time.Since(began) > limit {
			return p, err
		}
		if !sleep.For(ctx, pause) {
			return p, err
		}
	}
}

// rehearse makes the check that the holder would make before it closes its database, but from the
// daemons' reports. The target must apply a heartbeat that is yet to be written.
func (q *Moves) rehearse(ctx context.Context, group string, p move) error {
	if !p.primary.Reports {
		return nil
	}
	cl, g, err := q.Loop.Group(ctx, group)
	if err != nil {
		return err
	}
	if g == nil {
		return noSuchGroup(group)
	}
	number := fitness.Proof(cl, g).Upcoming(p.to)
	if number == 0 {
		return nil
	}
	why, err := poll(ctx, q.Loop, group, 2*proofTime, func(cl *snapshot.Cluster, g *snapshot.Group) (string, bool) {
		data, side := fitness.DataForMove(cl, g, p.to), fitness.Proof(cl, g).Side(p.to)
		switch {
		case !data.Whole() && !p.replaces:
			return data.Why, false
		case side.Applied < number:
			return p.to + " has not replayed the latest writes in time: " + side.WhyBehind(), false
		}
		return "", true
	})
	if why == "" {
		return err
	}
	return &api.Error{What: fmt.Sprintf("%s can't take over %s: %s", p.to, group, why), Hint: askAgain(group)}
}

// claimContested serves a forced switchover of a group whose first claim waits because of an
// address conflict. contested reports whether the request was of that kind.
func (q *Moves) claimContested(ctx context.Context, req api.SwitchoverRequest) (a api.SwitchoverAnswer, contested bool, err error) {
	_, local, err := q.Loop.Group(ctx, req.Group)
	switch {
	case err != nil || !req.Force || local == nil || !local.HeldOffByConflict():
		return a, false, err
	case req.To != "" && req.To != q.Self:
		return a, true, &api.Error{
			What: fmt.Sprintf("another host has the VIPs of %s; --force works only on the node that is to take the group", req.Group),
			Hint: fmt.Sprintf("on %s: solevip switchover %s --force", req.To, req.Group),
		}
	}
	limit := switchoverTime + local.Config.PromoteTime
	if forced, err := q.Loop.ForceClaim(ctx, req.Group, limit); err != nil || !forced {
		return a, false, err
	}
	began := time.Now()
	r, err := q.waitMoved(ctx, req.Group, 0, limit, func(arbiter.Record) error { return nil })
	if err != nil {
		return a, true, &api.Error{What: fmt.Sprintf("the takeover of %s did not finish: %v", req.Group, err), Hint: "see the reason in solevip status " + req.Group}
	}
	g := r.Groups[req.Group]
	return api.SwitchoverAnswer{Group: req.Group, To: g.Holder.Node, Epoch: g.Epoch, TookMS: time.Since(began).Milliseconds()}, true, nil
}

// stays answers a switchover to the present holder, after a fresh read has confirmed that holder. It
// pins the group as a move would.
func (q *Moves) stays(ctx context.Context, group string, p move) (api.SwitchoverAnswer, error) {
	seen := p.from
	r, err := q.Client.Read(ctx)
	switch {
	case err != nil:
		return api.SwitchoverAnswer{}, ledger.Explain(err)
	case r.Groups[group] != seen:
		return api.SwitchoverAnswer{}, &api.Error{What: fmt.Sprintf("group %s has just changed", group), Hint: "check solevip status, and try again"}
	case p.pin != seen.Failback.Pin:
		pin := arbiter.SetPin{Node: q.Self, Group: group, Epoch: seen.Epoch, Seen: seen.Failback.Serial, Pin: p.pin}
		if err := q.Client.Agree(ctx, pin); err != nil {
			return api.SwitchoverAnswer{}, ledger.Explain(err)
		}
	}
	return api.SwitchoverAnswer{Group: group, From: p.to, To: p.to, Epoch: seen.Epoch, Pinned: p.pin.Node != ""}, nil
}

// waitMoved waits until a node has the group up at a newer epoch, and returns what the ledger said
// last. Each record that it looks at goes to note, whose error ends the wait.
func (q *Moves) waitMoved(ctx context.Context, group string, epoch uint64, limit time.Duration, note func(arbiter.Record) error) (arbiter.Record, error) {
	began, allowed := time.Now(), limit
	// A move waits for hooks and for the ledger, so nobody notices the delay of polling.
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		r := q.Client.Newest()
		g := r.Groups[group]
		err := note(r)
		if g.Epoch > epoch && r.Up(group) {
			return r, nil
		}
		if err != nil {
			return r, err
		}
		if g.Epoch == epoch && !g.Holder.IsZero() && g.Next == "" {
			return r, fmt.Errorf("%s keeps the group, because %w", g.Holder.Node, errKept)
		}
		if allowed = max(allowed, limit+extraTime(r, group)); time.Since(began) >= allowed {
			return r, fmt.Errorf("not done after %v", allowed)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return r, context.Cause(ctx)
		case <-q.Client.Done():
			return r, mailbox.ErrStopped
		}
	}
}

// withdraw cancels a move that did not happen, so that it doesn't happen later by surprise.
func (q *Moves) withdraw(ctx context.Context, m arbiter.Move) {
	m = arbiter.Move{Node: m.Node, Group: m.Group, Epoch: m.Epoch}
	if err := q.Client.Agree(ctx, m); err != nil && arbiter.RefusedAs(err) == "" {
		q.Log.Warn("the switchover request could not be cancelled", "group", m.Group, "error", err)
	}
}

// awaitRefusal waits until a writer reports that it has refused one more move, and returns why.
// That is "" once it has given the group up.
func (q *Moves) awaitRefusal(ctx context.Context, group string, before proof.Side, within time.Duration) string {
	why, _ := poll(ctx, q.Loop, group, within, func(cl *snapshot.Cluster, g *snapshot.Group) (string, bool) { // an error leaves the reason unknown
		known := fitness.Proof(cl, g)
		if is := known.Side(before.Node); is.Refusals != before.Refusals {
			return is.Refused, true
		}
		return "", known.Record.Groups[known.Group].Holder.Node != before.Node
	})
	return why
}

// refusedMove is the error of a switchover that the holder has called off.
func refusedMove(group string, p move, why string) error {
	return &api.Error{
		What: fmt.Sprintf("the switchover of %s to %s was not done: %s stays the primary, because %s", group, p.to, p.from.Holder.Node, why),
		Hint: askAgain(group),
	}
}

func noSuchGroup(name string) error {
	return &api.Error{What: fmt.Sprintf("no group is called %q", name), Hint: "see solevip status"}
}

func askAgain(group string) string {
	return "nothing has moved; wait for the cause to clear, or fix it, and try again; see " + problem.Solevip("db", "status", group)
}

// OutOfService takes a node out of service, or puts it back in service.
func (q *Moves) OutOfService(ctx context.Context, req api.OutOfServiceRequest) error {
	if !q.Client.HasLedger() {
		return &api.Error{What: "no group of this cluster has a ledger, so a node can't be marked out of service", Hint: "stop the daemon on " + req.Node}
	}
	if !q.Client.HasRecord() {
		return errUnread
	}
	command := arbiter.OutOfService{
		Node: q.Self, Target: req.Node, On: req.On, Operator: req.Operator, Reason: req.Reason,
	}
	var served []status.ServedGroup
	snap, err := q.Loop.Snapshot(ctx)
	waits := err == nil && req.On // without a snapshot, nothing is waited for
	if waits {
		if err := cmp.Or(refuseIfCutOff(snap.Cluster, req.Node), refuseBlindStop(snap, req.Node, snap.Groups...)); err != nil {
			return err
		}
		if err := refuseUnrehearsed(ctx, q.Loop, snap, req); err != nil {
			return err
		}
		if !req.Force {
			if err := refuseLeavingSlots(ctx, q, snap, req.Node); err != nil {
				return err
			}
		}
		if err := steerHandOvers(ctx, q, snap, req); err != nil {
			return err
		}
		served = status.ServedBy(snap, req.Node)
	}
	if err := q.Client.Agree(ctx, command); err != nil {
		return ledger.Explain(err)
	}
	if waits {
		awaitReplaced(ctx, q.Loop, req.Node, snap)
	}
	for _, g := range served {
		if why := awaitHandOver(ctx, q, snap, g); why != "" {
			return &api.Error{
				What: fmt.Sprintf("%s is marked out of service, but still serves %s: %s", req.Node, g.Name, why),
				Hint: "the group switches over as soon as possible; to cancel that: " + problem.Solevip("node", "online", req.Node),
			}
		}
	}
	return nil
}

// RunningWork lists the work that an operator's step would cut off. The step itself doesn't wait for it.
func (q *Moves) RunningWork(ctx context.Context, req api.WorkRequest) ([]api.Work, error) {
	return findWork(ctx, q, func(group, primary string) proof.Step {
		if req.Group == "" {
			return proof.Step{Moves: primary == req.Node}
		}
		return proof.Step{Moves: group == req.Group && req.To != primary, To: req.To}
	})
}
