package mysqlbase

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A promotion has no time limit, and holds one connection while it takes another.
func TestACallerWaitsForABusyConnectionOnlyWhileTheServerRuns(t *testing.T) {
	for _, exited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			refused := errors.New("connection refused")
			k := newKept(func(context.Context, bool) (*link, error) { return nil, refused }, func() bool {
				return exited
			})
			defer k.close()
			k.busy = 1
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := k.take(ctx, urgentLane())
			if waited := ctx.Err() != nil; !errors.Is(err, refused) || waited == exited {
				t.Errorf("the server has exited: %v; the caller waited: %v, and got %v", exited, waited, err)
			}
		})
	}
}

func TestARefusalFromBeforeTheServerStartedFailsNoCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, later := time.Now(), errors.New("the answer to a later login")
		k := newKept(func(context.Context, bool) (*link, error) {
			if time.Since(start) > 0 {
				return nil, later
			}
			time.Sleep(2 * time.Second)
			return nil, syscall.ECONNREFUSED
		}, func() bool { return false })
		defer k.close()
		k.madeAt = start.Add(time.Second) // another login succeeds meanwhile
		if _, err := k.take(t.Context(), urgentLane()); !errors.Is(err, later) {
			t.Errorf("the caller got %v", err)
		}
	})
}
