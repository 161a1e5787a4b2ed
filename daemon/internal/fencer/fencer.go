// Package fencer works the fence devices outside of the event loop: for a group's machine, for a
// power cycle, and on an operator's order. It also checks the devices, and keeps the results.
//
// It never decides that a node is to be fenced. Right before each irreversible command, it verifies
// that the right to give it still stands.
package fencer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/sysclock"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// Listener learns of a fencer's results.
type Listener interface {
	// FenceEnded is called outside of the loop after each attempt to cut the power.
	FenceEnded(target string, r fence.Result, took time.Duration)
	// PathChanged is called in the loop after a check or a fence has updated a path.
	PathChanged(byCheck bool)
}

// Permission is called in the loop right before a command, and says whether it may still be given.
type Permission func(now time.Duration) bool

// Done is called in the loop with the result of an action.
type Done func(now time.Duration, e claim.Event)

// Fencer runs fences as tasks. Its methods are for the event loop, unless they say otherwise.
type Fencer struct {
	checkRequests chan func() // see [Fencer.RequestChecks]

	boot           arbiter.Boot
	journal        journal
	devices        *Devices
	mailbox        *mailbox.Mailbox
	listener       Listener
	log, deviceLog *slog.Logger

	// These belong to the loop.
	tracker   *ledger.Tracker
	paths     map[string]snapshot.FencePath // replaced and never changed, so snapshots can share it
	orders    map[arbiter.Boot]bool         // the targets of operators' orders that are under way
	readAhead map[string]uint64             // by node: the renewal after which an early reading was last considered
	rereadAt  map[string]time.Duration      // see [AwaitedReader]
	tests     Tests
}

// New returns a fencer that acts as boot.
func New(
	boot arbiter.Boot, d *Devices, t *ledger.Tracker, m *mailbox.Mailbox, l Listener, log *slog.Logger,
) *Fencer {
	return &Fencer{
		journal: journal{boot, d.Client},
		boot:    boot, devices: d, tracker: t, mailbox: m, listener: l,
		log: log.With("component", "daemon"), deviceLog: log.With("component", "fence"),
		paths: map[string]snapshot.FencePath{}, orders: map[arbiter.Boot]bool{}, readAhead: map[string]uint64{},
		rereadAt: map[string]time.Duration{}, tests: Tests{}, checkRequests: make(chan func(), 1),
	}
}

// Devices returns the fencer's devices. Any goroutine may call it.
func (f *Fencer) Devices() *Devices { return f.devices }

// Awaited returns the reader of the nodes that have time to reconnect.
func (f *Fencer) Awaited() AwaitedReader { return AwaitedReader{f, f.rereadAt} }

// Tests returns the fence tests that are under way.
func (f *Fencer) Tests() Tests { return f.tests }

// request is [Devices.Request] for a fence, which also looks for signs of life.
func (f *Fencer) request(s fence.Shot, r arbiter.Record) fence.Shot {
	return f.devices.Request(s, r).WithLife(lifeProbe{s.Target, f.devices, f.mailbox, f.tracker}.run)
}

// Attempt is a group's fence that is under way.
type Attempt struct {
	Stop        context.CancelCauseFunc
	EndCommands context.CancelCauseFunc // the readings go on
}

// Fence powers a group's suspect off. Right before each irreversible command it reads the ledger, and
// then asks permitted.
func (f *Fencer) Fence(a claim.Fence, permitted Permission, done Done) Attempt {
	plan := f.devices.Plans[a.Suspect.Node]
	req := f.request(fence.Shot{
		Target: a.Suspect.Node, Boot: a.Suspect.String(), Node: f.devices.Self, Epoch: a.Epoch, Group: a.Group,
	}, f.tracker.Record()).SilentSince(f.tracker.Record().Nodes[a.Suspect.Node].Renewals)
	if a.IfOff {
		req = req.IfOff()
	}
	ctx, stop := context.WithCancelCause(f.mailbox.Context())
	intent := arbiter.Intent{Group: a.Group, Boot: f.boot, Epoch: a.Epoch, Suspect: a.Suspect}
	right, endCommands := context.WithCancelCause(ctx)
	req = req.WithRight(right)
	authorize := func() error {
		r, err := f.devices.Client.Read(right)
		switch {
		case err != nil:
			return err
		case !intent.Stands(r):
			return fmt.Errorf("%v no longer needs fencing for epoch %d of %s", a.Suspect, a.Epoch, a.Group)
		}
		may, err := mailbox.Ask(right, f.mailbox, permitted)
		switch {
		case err != nil:
			return err
		case !may:
			return fmt.Errorf("the fencing node no longer has the lease for epoch %d of %s", a.Epoch, a.Group)
		}
		return nil
	}
	f.mailbox.Go(func(context.Context) {
		defer stop(nil)
		e := claim.Fenced{
			Suspect: a.Suspect, Outcome: fence.Unknown.String(),
			Detail: "no fence device is configured for " + a.Suspect.Node,
		}
		e.Causes = problem.ListFenceCauses(problem.FenceCause{Code: problem.NoFenceDevice, What: e.Detail})
		if plan != nil {
			began := time.Now()
			cut := arbiter.PowerCut{Target: a.Suspect, Group: a.Group, Epoch: a.Epoch, Then: f.then(a)}
			r := fence.Run(ctx, plan, f.journal.attach(req, plan, cut), authorize, f.deviceLog)
			f.recordResult(req.Target, r, time.Since(began))
			e = fencedEvent(a.Suspect, r)
		}
		f.mailbox.Post(func(now time.Duration) { done(now, e) })
	})
	return Attempt{stop, endCommands}
}

// then says what becomes of a machine after a group's fence.
func (f *Fencer) then(a claim.Fence) arbiter.Then {
	switch {
	case a.Restore:
		return arbiter.ThenRestore
	case slices.Contains(f.devices.ThenOn, a.Suspect.Node):
		return arbiter.ThenOn
	}
	return arbiter.ThenOff
}

// ReadPower reads whether the target of a power cycle is off.
func (f *Fencer) ReadPower(a claim.ReadPower, done Done) {
	f.start(a.Target, done, func(ctx context.Context, plan *fence.Plan, req fence.Shot) claim.Event {
		return fencedEvent(a.Target, fence.ReadOff(ctx, plan, req))
	})
}

// CutPower performs the first half of a power cycle.
func (f *Fencer) CutPower(a claim.CutPower, permitted Permission, done Done) {
	f.log.Warn(
		"power-cycling the last primary after its reboot, as a precaution: a second copy of that virtual machine "+
			"could still be running",
		"target", a.Cycle.Target.Node,
	)
	f.start(a.Cycle.Target, done, func(ctx context.Context, plan *fence.Plan, req fence.Shot) claim.Event {
		began := time.Now()
		cut := fence.Cut(ctx, plan, req, func() error { return f.mayCut(ctx, a.Cycle, permitted) }, f.deviceLog)
		f.recordResult(req.Target, cut, time.Since(began))
		return fencedEvent(a.Cycle.Target, cut)
	})
}

// RestorePower makes one attempt to switch a node on. It asks permitted right before each command.
func (f *Fencer) RestorePower(a claim.RestorePower, permitted Permission, done Done) {
	f.start(a.Target, done, func(ctx context.Context, plan *fence.Plan, req fence.Shot) claim.Event {
		// This node may have been cut off while an operator ordered the target off. The quorum may also
		// need the target, so the attempt goes on if the read fails.
		f.devices.Client.TryRead(ctx)
		req.Group, req.Epoch = a.Cut.Group, a.Cut.Epoch
		guard := func() error { return f.mayRestore(ctx, req.Target, permitted) }
		var r fence.PowerOnResult
		if a.Cut.IsZero() {
			r = fence.SwitchOn(ctx, plan, req, guard, f.deviceLog)
		} else {
			r = fence.Restore(ctx, plan, req, fence.DeviceSet(a.Cut.Devices), a.Force, guard, f.deviceLog)
		}
		return claim.PowerOnResult{
			Suspect: a.Target, On: r.On, Commanded: r.Commanded, Method: r.Method, Detail: r.Detail,
		}
	})
}

// mayRestore asks the loop right before a command to switch on.
func (f *Fencer) mayRestore(ctx context.Context, node string, permitted Permission) error {
	may, err := mailbox.Ask(ctx, f.mailbox, permitted)
	if err == nil && !may {
		err = fmt.Errorf("%s is being fenced, or is no longer to be powered on", node)
	}
	return err
}

// start runs one step of a power cycle as a task.
func (f *Fencer) start(
	target arbiter.Boot, done Done, step func(context.Context, *fence.Plan, fence.Shot) claim.Event,
) {
	req := f.request(fence.Shot{Target: target.Node, Boot: target.String(), Node: f.devices.Self}, f.tracker.Record())
	f.mailbox.Go(func(ctx context.Context) {
		e := step(ctx, f.devices.Plans[target.Node], req)
		f.mailbox.Post(func(now time.Duration) { done(now, e) })
	})
}

// mayCut reads the ledger afresh, and then asks the loop, right before a command to cut the power.
func (f *Fencer) mayCut(ctx context.Context, cycle arbiter.Cycle, permitted Permission) error {
	r, err := f.devices.Client.Read(ctx)
	if err != nil {
		return err
	}
	if !cycle.Stands(r) {
		return fmt.Errorf("the power cycle of %s is not needed or not allowed any more", cycle.Target.Node)
	}
	may, err := mailbox.Ask(ctx, f.mailbox, permitted)
	if err == nil && !may {
		err = errors.New("the fencing node can't renew its lease")
	}
	return err
}

func fencedEvent(target arbiter.Boot, r fence.Result) claim.Fenced {
	return claim.Fenced{
		Suspect: target, Off: r.Outcome == fence.Off, Commanded: r.Commanded, Outcome: r.Outcome.String(),
		Method: r.Method, Detail: r.Detail, Causes: r.Causes,
	}
}

// readAheadAt is when a node's power is to be read unless it renews its lease. That is not before
// it has missed two renewals.
func (f *Fencer) readAheadAt(cl *snapshot.Cluster, node string) time.Duration {
	plan := f.devices.Plans[node]
	if plan == nil || node == cl.Self {
		return sysclock.Never
	}
	p := cl.Pulses[node]
	if p.Node.Fenced || f.readAhead[node] == p.Node.Renewals {
		return sysclock.Never
	}
	return max(p.ExpiresAt(cl.TTL, cl.Margin)-plan.Lead(), max(p.At, p.PromisedAt)+cl.TTL/2)
}

// NextReadAhead is when [Fencer.ReadAhead] has work next.
func (f *Fencer) NextReadAhead(cl *snapshot.Cluster) time.Duration {
	next := sysclock.Never
	for _, n := range cl.Nodes {
		next = min(next, f.readAheadAt(cl, n.Name))
	}
	return next
}

// ReadAhead reads the power of a silent holder shortly before it may be fenced; see
// [fence.ReadAhead]. It skips a boot that this node would not fence.
func (f *Fencer) ReadAhead(cl *snapshot.Cluster, wouldFence func(arbiter.Boot) bool) {
	for _, n := range cl.Nodes {
		if cl.Now < f.readAheadAt(cl, n.Name) {
			continue
		}
		silent := cl.Pulses[n.Name].Node
		f.readAhead[n.Name] = silent.Renewals
		if !wouldFence(silent.Boot) {
			continue
		}
		req := f.request(fence.Shot{Target: n.Name, Boot: silent.Boot.String(), Node: f.devices.Self}, cl.Record)
		req = req.SilentSince(silent.Renewals)
		f.mailbox.Go(func(ctx context.Context) {
			if fence.ReadAhead(ctx, f.devices.Plans[req.Target], req) {
				f.deviceLog.Debug(
					"the holder is not responding, and its fence device reports off; fencing will check again",
					"target", req.Target,
				)
			}
		})
	}
}

// Paths returns the last check of each node's devices. The caller must not modify the map.
func (f *Fencer) Paths() map[string]snapshot.FencePath { return f.paths }

// RecordChecks stores the result of a check. It drops one that a fence has cut short, because the
// fence's own result says more. It must be called outside of the loop.
func (f *Fencer) RecordChecks(node string, checks []fence.Health) {
	if Busy(checks) || f.mailbox.Context().Err() != nil {
		return
	}
	f.mailbox.Post(func(now time.Duration) {
		f.setPath(node, newPath(now, checks))
		f.listener.PathChanged(true)
	})
}

// Monitor checks the devices until ctx ends. It runs outside of the loop.
func (f *Fencer) Monitor(ctx context.Context) {
	f.devices.Monitor(ctx, f.checkRequests, f.RecordChecks)
}

// RequestChecks has all devices checked once more. The loop then calls done. Requests that wait for
// the same round share it.
func (f *Fencer) RequestChecks(done func()) {
	earlier := func() {}
	select {
	case earlier = <-f.checkRequests:
	default:
	}
	f.checkRequests <- func() {
		earlier()
		f.mailbox.Post(func(time.Duration) { done() })
	}
}

// recordResult counts a fence, and stores what it showed of the devices. It runs outside of the
// loop.
func (f *Fencer) recordResult(target string, r fence.Result, took time.Duration) {
	f.listener.FenceEnded(target, r, took)
	if r.Outcome == fence.Off {
		level := r.Steps[len(r.Steps)-1].Level
		f.mailbox.Post(func(now time.Duration) {
			f.setPath(target, proved(f.paths[target], now, level))
			f.listener.PathChanged(false)
		})
	}
}

// setPath replaces a node's path, and logs when it breaks or works again.
func (f *Fencer) setPath(node string, is snapshot.FencePath) {
	was := f.paths[node]
	f.paths = maps.Clone(f.paths)
	f.paths[node] = is
	switch {
	case is.Fault != nil && was.Fault == nil:
		f.log.Error("can't fence a node: none of its fence devices works", "target", node, "reason", is.Fault)
	case is.Fault == nil && was.Fault != nil:
		f.log.Info("a fence device works again", "target", node)
	case is.Lock.Code != "" && is.Lock != was.Lock:
		f.log.Info("can't fence a node while its machine is locked", "target", node, "reason", is.Lock.String())
	case is.Lock.Code == "" && was.Lock.Code != "" && is.Fault == nil:
		f.log.Info("a node's machine is no longer locked", "target", node)
	}
}

func newPath(now time.Duration, checks []fence.Health) snapshot.FencePath {
	p := snapshot.FencePath{
		Fault: fence.Fault(checks), Causes: fence.FaultCauses(checks), Lock: fence.LockCause(checks),
	}
	for _, h := range checks {
		p.Checks = append(p.Checks, snapshot.DeviceCheck{Health: h, At: now})
	}
	return p
}

// proved returns a path after a successful fence, which counts as a check of the level that it
// used.
func proved(p snapshot.FencePath, now time.Duration, level int) snapshot.FencePath {
	p = snapshot.FencePath{Checks: slices.Clone(p.Checks)}
	for i, c := range p.Checks {
		if c.Health.Level == level {
			c.Health.Power, c.Health.Err, c.At = fence.PowerOff, nil, now
			p.Checks[i] = c
		}
	}
	return p
}
