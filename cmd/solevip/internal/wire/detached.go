package wire

import (
	"time"

	"github.com/solevip/solevip/proc"
)

// detachedScripts prepares for scripts without a time limit. Call it before the parts that run them
// are made, and what it returns afterwards: the undo stack runs backwards.
func (w *Wiring) detachedScripts() (made func()) {
	hurry := make(chan struct{})
	w.detached = &proc.Detached{Hurry: hurry, Failed: func(err error) { w.log.Warn("script failed", "error", err) }}
	w.undo.OnStop("scripts without a time limit", func() error {
		if w.Stopped {
			proc.EndDetached(lastWords)
		}
		return nil
	})
	return func() {
		w.undo.OnStop("waiting for scripts", func() error {
			if !w.Stopped { // a reload has little time, and would lose the scripts that wait for their turn
				close(hurry)
			}
			return nil
		})
	}
}

// detachedWithout is how a script runs whose time limit is 0 in the file, and nil for any other.
func (w *Wiring) detachedWithout(limit time.Duration) *proc.Detached {
	if limit != 0 {
		return nil
	}
	return w.detached
}
