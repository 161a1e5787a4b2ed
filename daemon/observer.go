package daemon

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/history"
	"github.com/solevip/solevip/fence"
)

// Observer counts what a status doesn't show: what happened, how often, and how long it took. Its
// methods are called by several goroutines, also by the loop, so they must not block.
type Observer interface {
	// Renewal reports that a lease renewal was agreed, refused or lost.
	Renewal(outcome string, took time.Duration)
	// Hook ended: ok or failed.
	Hook(group, stage, outcome string, took time.Duration)
	// Fence ended: off, not-off or unknown.
	Fence(target, method, outcome string, took time.Duration)
}

// The outcomes of a renewal.
const (
	RenewalAgreed  = "agreed"
	RenewalRefused = "refused"
	RenewalLost    = "lost" // no answer in time: it may have been agreed, and nobody counts on it
)

func outcomeOfRenewal(err error) string {
	switch {
	case err == nil:
		return RenewalAgreed
	case arbiter.RefusedAs(err) != "":
		return RenewalRefused
	}
	return RenewalLost
}

// The outcomes of a hook.
const (
	HookOK     = "ok"
	HookFailed = "failed"
)

func outcomeOfHook(err error) string {
	if err != nil {
		return HookFailed
	}
	return HookOK
}

// unobserved counts nothing.
type unobserved struct{}

func (unobserved) Renewal(string, time.Duration)               {}
func (unobserved) Hook(string, string, string, time.Duration)  {}
func (unobserved) Fence(string, string, string, time.Duration) {}

// fenceListener passes the fencer's results on to the metrics, the ledger and the status.
type fenceListener struct {
	observer  Observer
	publisher *history.Publisher
	watchers  *watchers
}

func (l fenceListener) FenceEnded(target string, r fence.Result, took time.Duration) {
	l.observer.Fence(target, r.Method, r.Outcome.String(), took)
}

func (l fenceListener) PathChanged(byCheck bool) {
	if byCheck {
		l.publisher.Hurry() // the other nodes' verdicts wait for it
	}
	l.watchers.wake()
}
