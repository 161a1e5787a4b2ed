package health

import (
	"context"
	"time"
)

// HolderOnly is a check of what runs only where the group is: it asks while this node holds it. Elsewhere it is good, and so it is
// when the node has just taken the group, until Fall bad answers in a row.
type HolderOnly struct {
	check *Check
	holds chan bool     // the newest word; whoever reads it puts nothing back
	ends  chan struct{} // see EndRest
}

// rest is how long a node that failed while it held the group counts as bad: another one gets its turn, and a service that fails
// everywhere doesn't make the group go round and round.
const rest = time.Minute

// NewHolderOnly is a check that waits for [HolderOnly.Hold].
func NewHolderOnly(o Options, p Probe) (*HolderOnly, error) {
	o.Initial = Good
	c, err := New(o, p)
	return &HolderOnly{check: c, holds: make(chan bool, 1), ends: make(chan struct{}, 1)}, err
}

// Options are those that it was made with.
func (h *HolderOnly) Options() Options { return h.check.Options() }

// Hold says whether this node holds the group. It never blocks; one goroutine calls it.
func (h *HolderOnly) Hold(held bool) {
	select {
	case <-h.holds:
	default:
	}
	h.holds <- held
}

// EndRest makes a check that has failed good again at once, for a group that no other node can
// take. It never blocks.
func (h *HolderOnly) EndRest() {
	select {
	case h.ends <- struct{}{}:
	default:
	}
}

// Run tells how the check stands whenever that changed, until ctx ends.
func (h *HolderOnly) Run(ctx context.Context, tell func(CheckState)) {
	for h.await(ctx, true) {
		bad := h.hold(ctx, tell)
		if ctx.Err() != nil {
			return
		}
		if bad {
			select {
			case <-time.After(rest):
			case <-h.ends:
			case <-ctx.Done():
				return
			}
		}
		tell(Begin(h.check.Options()))
	}
}

// hold asks until the group is gone, and reports whether the last word was bad.
func (h *HolderOnly) hold(ctx context.Context, tell func(CheckState)) (bad bool) {
	select {
	case <-h.ends: // it was meant for an earlier rest
	default:
	}
	held, gone := context.WithCancel(ctx)
	defer gone()
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.check.Run(held, func(s CheckState) {
			bad = s.State == Bad
			tell(s)
		})
	}()
	h.await(ctx, false)
	gone()
	<-done
	return bad
}

// await waits for a word, and reports false when ctx has ended.
func (h *HolderOnly) await(ctx context.Context, word bool) bool {
	for {
		select {
		case is := <-h.holds:
			if is == word {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}
