package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/solevip/solevip/api"
)

// Fault is something that happens to the holder of the VIP, and how it is mended.
type Fault struct {
	Name    string
	Inflict func(ctx context.Context, l *Lab, holder string) error
	Fix     func(ctx context.Context, l *Lab, holder string) error
	// Planned says that the holder is there to hand over.
	Planned bool
	// Stays says that nothing is wrong with the holder, so the VIP must not move.
	Stays bool
}

// Faults that tell managers of VIPs apart, in the order in which a story is told.
var (
	Crash = Fault{Name: "machine powered off",
		Inflict: func(_ context.Context, l *Lab, holder string) error { return l.PowerOff(holder) }, Fix: restart}
	Killed = Fault{Name: "daemon killed (-9)",
		Inflict: func(_ context.Context, l *Lab, holder string) error { return l.Kill(holder) }, Fix: restart}
	Frozen = Fault{Name: "daemon frozen (SIGSTOP)",
		Inflict: func(_ context.Context, l *Lab, holder string) error { return l.Freeze(holder) }, Fix: thaw}
	Firewalled = Fault{Name: "VRRP firewalled", Stays: true,
		Inflict: func(_ context.Context, l *Lab, _ string) error { return l.Cut(NoVRRP()...) },
		Fix:     func(_ context.Context, l *Lab, _ string) error { return l.Heal() }}
	Stopped = Fault{Name: "daemon stopped (SIGTERM)", Planned: true,
		Inflict: func(ctx context.Context, l *Lab, holder string) error { return l.Stop(ctx, holder) }, Fix: restart}
	SwitchedOver = Fault{Name: "planned switchover", Planned: true,
		Inflict: func(ctx context.Context, l *Lab, holder string) error { return l.Switchover(ctx, Other(holder)) },
		Fix:     func(context.Context, *Lab, string) error { return nil }}
)

// restart brings a machine back that is off, or whose daemon is gone.
func restart(_ context.Context, l *Lab, holder string) error {
	if !l.Powered(holder) {
		return l.PowerOn(holder)
	}
	return l.Start(holder)
}

// thaw finds the machine as the others left it: they may have cut its power meanwhile.
func thaw(_ context.Context, l *Lab, holder string) error {
	if !l.Powered(holder) {
		return l.PowerOn(holder)
	}
	return l.Thaw(holder)
}

// Result is what the judge saw of a fault.
type Result struct {
	Fault     Fault
	Holder    string // before
	Successor string // the node that answered at the end, or ""
	Report
}

// watchAfter is how long the judge looks on after the VIP has answered from its new place: a former
// holder that comes back does so later.
const watchAfter = time.Second

// Play inflicts a fault on the holder, watches at least a while, and as long as the VIP needs to
// answer again, and reports. The fault stays; [Lab.Fix] ends it.
func (l *Lab) Play(ctx context.Context, o *Observer, f Fault, atLeast time.Duration) (Result, error) {
	r := Result{Fault: f}
	holder, err := o.soleHolder(ctx)
	if err != nil {
		return r, fmt.Errorf("%s: %w", f.Name, err)
	}
	r.Holder = holder
	from := wall()
	if err := f.Inflict(ctx, l, holder); err != nil {
		return r, fmt.Errorf("%s: %w", f.Name, err)
	}
	if !f.Stays {
		if _, err := o.AwaitHolder(ctx, Other(holder)); err != nil {
			r.Report = o.Report(from, wall())
			return r, fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	// watchAfter for what moves, atLeast for all.
	until := later(wall().Add(watchAfter), from.Add(atLeast))
	if err := o.watchUntil(ctx, until); err != nil {
		return r, fmt.Errorf("%s: %w", f.Name, err)
	}
	r.Report = o.Report(from, wall())
	if now := o.nextHolders(ctx); len(now) > 0 {
		r.Successor = now[0]
		if slices.Contains(now, Other(holder)) && !f.Stays {
			r.Successor = Other(holder)
		}
	}
	return r, nil
}

// nextHolders are the machines that answer now, or within a moment: on a busy machine a single look
// may find nobody although the address is up.
func (o *Observer) nextHolders(ctx context.Context) (now []string) {
	ctx, cancel := context.WithTimeout(ctx, watchAfter)
	defer cancel()
	_ = o.Await(ctx, func(holders []string) bool { // at its end, nobody answers
		now = holders
		return len(now) > 0
	})
	return now
}

// soleHolder waits until exactly one machine answers: a fault is inflicted on a healthy cluster.
func (o *Observer) soleHolder(ctx context.Context) (string, error) {
	var holder string
	err := o.Await(ctx, func(holders []string) bool {
		if len(holders) == 1 {
			holder = holders[0]
		}
		return len(holders) == 1
	})
	return holder, err
}

// watchUntil lets time pass, on real machines.
func (o *Observer) watchUntil(ctx context.Context, until time.Time) error {
	return o.Await(ctx, func([]string) bool { return wall().After(until) })
}

// Watch looks on for a while.
func (o *Observer) Watch(ctx context.Context, d time.Duration) error {
	return o.watchUntil(ctx, wall().Add(d))
}

// Fix ends a fault, and waits until the cluster has recovered: every machine is on, there is one
// holder, and both members are in the ledger if there is one.
func (l *Lab) Fix(ctx context.Context, o *Observer, r Result) error {
	if err := r.Fault.Fix(ctx, l, r.Holder); err != nil {
		return fmt.Errorf("recover from %s: %w", r.Fault.Name, err)
	}
	if l.Program == Keepalived {
		// The machine with the higher priority takes the VIP back.
		return o.Await(ctx, func(holders []string) bool { return slices.Equal(holders, []string{Nodes[0].Name}) })
	}
	if err := l.AwaitWhole(ctx); err != nil {
		return err
	}
	// A node that has just booted treats the holder as booting too, until it sees a renewal.
	if err := o.watchUntil(ctx, wall().Add(l.TTL/2)); err != nil {
		return err
	}
	_, err := o.soleHolder(ctx)
	return err
}

// AwaitWhole waits until every daemon says that there is a quorum, a holder and no suspect, and that
// all nodes beat.
func (l *Lab) AwaitWhole(ctx context.Context) error {
	for _, n := range l.Machines() {
		if !l.Powered(n.Name) {
			return errors.New("machine " + n.Name + " is off")
		}
		if l.runsEtcd(n) {
			continue
		}
		if _, err := l.AwaitStatus(ctx, n.Name, l.whole); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) whole(s api.Status) bool {
	if l.Protection == "vrrp" && s.Cluster != hostName {
		return true // there is no ledger to wait for
	}
	if !s.Quorum {
		return false
	}
	for _, n := range s.Nodes {
		if n.Fenced || n.RenewalAgeMS < 0 || n.RenewalAgeMS > l.TTL.Milliseconds() {
			return false
		}
	}
	if s.Cluster == hostName {
		return l.serving(s)
	}
	nodes, _ := l.clusters()
	return GroupOf(s).Held && len(s.Nodes) == len(nodes)
}
