package syncset

import (
	"testing"
	"time"

	"github.com/solevip/solevip/internal/db/dbstate"
)

// MySQL changes its role without a restart, and counts the switch to asynchronous replication that
// follows a demotion.
func TestNoDeadlineOutlastsADemotion(t *testing.T) {
	primary := func(mark uint64) dbstate.State {
		return dbstate.State{Up: true, Writable: true, Waits: true, Acks: &dbstate.Acks{Process: "1", Asynchronous: mark}}
	}
	var tracker Tracker
	tracker.Observe(0, primary(0))
	tracker.Observe(time.Second, primary(1))
	tracker.Observe(2*time.Second, dbstate.State{Up: true})
	for _, now := range []time.Duration{time.Hour, time.Hour + ConfirmLimit} {
		if v := tracker.Observe(now, primary(2)); v.Broken != "" || v.Unsure == "" {
			t.Errorf("promoted again, at %v: %+v", now, v)
		}
	}
}
