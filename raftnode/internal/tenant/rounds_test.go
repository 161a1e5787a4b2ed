package tenant

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// staleLeader is a node that takes itself for the leader. Its replica is at entry 1 until a barrier
// is committed.
type staleLeader struct {
	Backend
	barrier error // the outcome of a barrier
	index   uint64
}

func (*staleLeader) Leading(context.Context) error { return nil }

func (*staleLeader) Lease(string, string) (bool, time.Time) { return false, time.Time{} }

func (l *staleLeader) Record(string) arbiter.Record { return arbiter.Record{Index: l.index} }

func (l *staleLeader) Read(context.Context, string) (wire.Agreed, error) {
	if l.barrier == nil {
		l.index++
	}
	return wire.Agreed{}, l.barrier
}

// A read is a challenger's last look before a fence. A deposed leader would show a live holder as
// silent.
func TestARoundOfReadsWaitsForABarrier(t *testing.T) {
	for name, row := range map[string]struct {
		barrier error
		want    uint64
	}{
		"a leader answers with the record after it": {nil, 2},
		"a deposed leader gives no record":          {errors.New("leadership lost"), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var wg sync.WaitGroup
			defer wg.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			s := NewServer(ctx, &staleLeader{barrier: row.barrier, index: 1}, Options{Attempt: time.Second, Start: wg.Go})
			s.load.nodes.Store(fewNodes + 1)
			read := newRequest(Caller{Tenant: "shop", Node: "db2"})
			if got, err := s.serveAsLeader(ctx, read); !errors.Is(err, row.barrier) || got.Record.Index != row.want {
				t.Errorf("%s: record %d, %v", name, got.Record.Index, err)
			}
		})
	}
}
