package mysqlbase

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A promotion has no time limit, and holds one connection while it takes another.
func TestACallerWaitsForABusyConnectionOnlyWhileTheServerRuns(t *testing.T) {
	for _, exited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			refused := errors.New("connection refused")
			k := newKept(func(context.Context, bool) (*link, error) { return nil, refused }, func() bool { return exited })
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
