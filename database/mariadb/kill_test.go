package mariadb

import (
	"sync"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// Without pauses between the KILLs, one such demotion in three takes over 2 s. A busy machine may
// delay a few too.
func TestSleepingSessionsDoNotStallADemotion(t *testing.T) {
	tier.Lab(t)
	a, _ := newPair(t)
	const rounds, sleepers = 20, "SELECT COUNT(*) FROM information_schema.processlist WHERE state = 'User sleep'"
	slow := 0
	for range rounds {
		var clients sync.WaitGroup
		for range 30 {
			db := a.client("app")
			clients.Go(func() { _, _ = db.ExecContext(t.Context(), "SELECT SLEEP(3600)") })
		}
		a.await("all clients sleep", func() bool { return a.get(sleepers) == "30" })
		began := time.Now()
		if must(t, a.Demote(a.ctx(), true)); time.Since(began) >= 2*time.Second {
			slow++
		}
		clients.Wait()
		must(t, a.UndoDemote(a.ctx()))
	}
	if slow > rounds/10 {
		t.Errorf("%d of %d demotions took over 2 s", slow, rounds)
	}
}
