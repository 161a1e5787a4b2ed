package daemon

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/fence"
)

// Observer counts what a status doesn't show: what happened, how often, and how long it took. Its
// methods are called by several goroutines, also by the loop, so they must not block.
type Observer interface {
	// Beat was agreed, refused or lost.
	Beat(outcome string, took time.Duration)
	// Hook ended: ok or failed.
	Hook(group, stage, outcome string, took time.Duration)
	// Fence ended: off, not-off or unknown.
	Fence(target, method, outcome string, took time.Duration)
}

// The outcomes of a beat.
const (
	BeatAgreed  = "agreed"
	BeatRefused = "refused"
	BeatLost    = "lost" // no answer in time: it may have been agreed, and nobody counts on it
)

func outcomeOfBeat(err error) string {
	switch {
	case err == nil:
		return BeatAgreed
	case arbiter.RefusedAs(err) != "":
		return BeatRefused
	}
	return BeatLost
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

// fenced counts a fence that was carried out on this node, and notes what it showed of the devices.
func (d *Daemon) fenced(target string, r fence.Result, took time.Duration) {
	d.o.Observer.Fence(target, r.Method, r.Outcome.String(), took)
	if r.Outcome == fence.Off {
		level := r.Steps[len(r.Steps)-1].Level
		d.mailbox.Post(func(now time.Duration) {
			d.paths.note(target, d.paths[target].proved(now, level), d.log)
			d.watchers.wake()
		})
	}
}

// unobserved counts nothing.
type unobserved struct{}

func (unobserved) Beat(string, time.Duration)                  {}
func (unobserved) Hook(string, string, string, time.Duration)  {}
func (unobserved) Fence(string, string, string, time.Duration) {}
