package runner

import "context"

// Runner has the three lanes in which a keeper changes its server. They run beside each other.
type Runner struct {
	// Role runs one role change or step at a time.
	Role Exclusive
	// Heartbeat runs the heartbeat, which may wait for the standby for any time.
	Heartbeat Lane
	// Upkeep runs short tasks, such as an eviction, also while the other lanes are blocked.
	Upkeep Lane
}

// New returns a runner whose lanes are idle.
func New() *Runner { return &Runner{Role: Exclusive{busy: make(chan struct{}, 1)}} }

// Stop cancels the background work of all lanes, and waits for it.
func (r *Runner) Stop() {
	for _, lane := range []*Lane{&r.Role.background, &r.Heartbeat, &r.Upkeep} {
		lane.Stop(context.Background())
	}
}

// Exclusive is a lane with one owner at a time: a background step, or a request that preempts it.
type Exclusive struct {
	busy       chan struct{}
	background Lane
}

// Idle reports whether the lane has no owner.
func (e *Exclusive) Idle() bool { return len(e.busy) == 0 }

// TryAcquire takes the lane if it is idle.
func (e *Exclusive) TryAcquire() bool {
	select {
	case e.busy <- struct{}{}:
		return true
	default:
		return false
	}
}

// Acquire waits for the lane. It reports false if ctx ends first.
func (e *Exclusive) Acquire(ctx context.Context) bool {
	select {
	case e.busy <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// Preempt cancels the background step, and then acquires the lane.
func (e *Exclusive) Preempt(ctx context.Context) bool {
	e.background.cancel()
	return e.Acquire(ctx)
}

// Release is called by the lane's owner.
func (e *Exclusive) Release() { <-e.busy }

// Start runs a step in the background for the lane's owner. Its last function must release the lane.
func (e *Exclusive) Start(ctx context.Context, step func(context.Context), release func()) {
	e.background.StartThen(ctx, "step", step, release)
}
