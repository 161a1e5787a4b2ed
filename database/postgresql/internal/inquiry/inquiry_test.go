package inquiry

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyOneLookWaitsForASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var workers sync.WaitGroup
		var q Inquiry[bool]
		for _, want := range []time.Duration{callerWait, 0, 0} {
			began := time.Now()
			q.Ask(t.Context(), t.Context(), &workers, func(ctx context.Context) bool { <-ctx.Done(); return false })
			if waited := time.Since(began); waited != want {
				t.Errorf("a look waits for %v, not %v", waited, want)
			}
			workers.Wait()
		}
	})
}
