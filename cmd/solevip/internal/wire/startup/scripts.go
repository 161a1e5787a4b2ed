package startup

import (
	"time"

	"github.com/solevip/solevip/internal/host/proc"
)

// StopGrace is how long a stopping daemon waits for notifications and scripts.
const StopGrace = 5 * time.Second

// PrepareScripts sets up scripts without a time limit. Call it before building the parts that run
// scripts, and call its result afterwards: the cleanup runs in reverse order.
func (e *Env) PrepareScripts() (built func()) {
	hurry := make(chan struct{})
	e.detached = &proc.Detached{Hurry: hurry, Failed: func(err error) { e.Log.Warn("script failed", "error", err) }}
	e.OnStop("scripts without a time limit", func() error {
		if e.stopped {
			proc.EndDetached(StopGrace)
		}
		return nil
	})
	return func() {
		e.OnStop("waiting for scripts", func() error {
			if !e.stopped { // a reload can't wait, so queued scripts start at once
				close(hurry)
			}
			return nil
		})
	}
}

// Detached returns how to run a script whose time limit is 0. For any other limit it returns nil.
func (e *Env) Detached(limit time.Duration) *proc.Detached {
	if limit != 0 {
		return nil
	}
	return e.detached
}

// User looks up the user that a program runs as. An empty name means the daemon's user.
func User(name string) (proc.User, error) {
	if name == "" {
		return proc.User{}, nil
	}
	return proc.LookUpUser(name)
}
