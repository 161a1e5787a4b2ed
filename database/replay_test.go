package database

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

func TestAStalledPrimaryFailsOverPastABlockedReplay(t *testing.T) {
	for _, small := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, blocked := newCluster(t, 5*time.Second, writable, serving), ready
			blocked.Applied, blocked.ReplayBlocked, blocked.SmallBacklog = 1, "a query", small
			b.after(1100 * time.Millisecond)
			b.standbySays(blocked, nil)
			b.stalls(on(dbstate.OnStorage))
			b.after(2 * defaultDownAfter)
			if why := b.Fault(); (why != "") != small {
				t.Errorf("small backlog: %v, and the fault is %q", small, why)
			}
		})
	}
}
