package fencer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/fence"
)

// Restorer decides when machines are switched on again. It belongs to the loop.
type Restorer interface {
	// Remember takes a power-off that the ledger's version can't record.
	Remember(arbiter.Owe)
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

// withJournal makes a fence record each power-off before it sends the command, if the devices could
// undo it.
func (f *Fencer) withJournal(req fence.Shot, plan *fence.Plan, cut arbiter.PowerCut) fence.Shot {
	if plan.CanRevive() != nil {
		return req
	}
	return req.WithJournal(func(ctx context.Context, devices fence.DeviceSet) error {
		owe := arbiter.Owe{Boot: f.boot, Cut: cut}
		owe.Cut.Devices = uint64(devices)
		if f.devices.Client.Newest().KnowsOwe() {
			return f.devices.Client.Agree(ctx, owe)
		}
		_, err := mailbox.Ask(ctx, f.mailbox, func(time.Duration) bool {
			f.restorer.Remember(owe)
			return true
		})
		return err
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
		var r fence.Revived
		if a.Cut.IsZero() {
			r = fence.SwitchOn(ctx, plan, req, guard, f.deviceLog)
		} else {
			r = fence.Restore(ctx, plan, req, fence.DeviceSet(a.Cut.Devices), a.Force, guard, f.deviceLog)
		}
		return claim.Revived{Suspect: a.Target, On: r.On, Commanded: r.Commanded, Method: r.Method, Detail: r.Detail}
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

// TestTime is how long a fence test may watch for a late power-off, and try to undo one.
const TestTime = 90 * time.Second

// fenceTest is an operator's order after which the target is switched on again.
type fenceTest struct {
	restored chan<- claim.Revived // nil while the test needs the target off
	answered bool
}

// Ordered names the nodes that are being switched off for an operator.
func (f *Fencer) Ordered() (nodes []string) {
	for target := range f.orders {
		if t := f.tests[target.Node]; t == nil || t.restored == nil {
			nodes = append(nodes, target.Node)
		}
	}
	return nodes
}

// Testing reports whether a fence test has yet to get its target's power back.
func (f *Fencer) Testing() bool {
	for _, t := range f.tests {
		if !t.answered {
			return true
		}
	}
	return false
}

// AnswerTests lets each fence test go on for whose target there is a result.
func (f *Fencer) AnswerTests(restored func(node string) (claim.Revived, bool)) {
	for node, t := range f.tests {
		if t.restored == nil || t.answered {
			continue
		}
		if e, answer := restored(node); answer {
			t.restored <- e
			t.answered = true
		}
	}
}

// awaitPower lets the restorer switch the target of a fence test on, and returns the result. It is
// nil if the test has cut no power. It runs outside of the loop.
func (f *Fencer) awaitPower(ctx context.Context, trial orderTrial) *fence.Revived {
	restored, waits := make(chan claim.Revived, 1), trial.MayHaveCut()
	f.mailbox.Post(func(time.Duration) { *f.tests[trial.order.Target.Node] = fenceTest{restored, !waits} })
	if !waits {
		return nil
	}
	var e claim.Revived
	select {
	case e = <-restored:
	case <-ctx.Done():
	}
	on := fence.Revived{On: e.On, Method: e.Method, Detail: e.Detail}
	if e.Suspect.IsZero() {
		on.Detail = "this node made no attempt; see solevip fence history"
	}
	if !on.On {
		on.Err = errors.New(on.Detail)
	}
	return &on
}
