package operator

import (
	"context"
	"testing"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
)

// waitingLoop has the work that its beats name.
type waitingLoop struct {
	Loop
	awaited api.AwaitedWork
}

func (l *waitingLoop) ReportDrainWait(_ context.Context, wait api.AwaitedWork) error {
	l.awaited = wait
	return nil
}

func TestAWaitForWorkEndsWithItsClientAlthoughTheLockStays(t *testing.T) {
	loop := &waitingLoop{awaited: api.AwaitedWork{What: "a dump"}}
	client := ledger.NewClient(t.Context(), nil, time.Minute, nil, nil)
	failed := arbiter.Node{Drain: arbiter.Drain{State: arbiter.DrainFailed}}
	client.SetNewest(arbiter.Record{Nodes: map[string]arbiter.Node{"db1": failed}})
	q := NewDrains(&Moves{Self: "db1", Loop: loop, Client: client}, nil)
	q.work.isReported = true
	for check := 1; check <= lapseChecks; check++ {
		q.Check(t.Context())
		if waits := loop.awaited.What != ""; waits != (check < lapseChecks) {
			t.Fatalf("after %d checks the beats name %+v", check, loop.awaited)
		}
	}
}
