package health

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// counted is a probe that says how often it was asked. Only one check asks it.
type counted struct {
	n    atomic.Int32
	down atomic.Bool
}

func (c *counted) Probe(context.Context) error {
	if c.n.Add(1); c.down.Load() {
		return errors.New("no carrier")
	}
	return nil
}

// TestSharedAsksOnceForMany has a hundred groups run one check; half of them end, the one that asked among them.
func TestSharedAsksOnceForMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked := &counted{}
		s, err := NewShared(Options{Name: "link", Interval: time.Second, Timeout: time.Second, Rise: 1, Fall: 1}, asked)
		if err != nil {
			t.Fatal(err)
		}
		var mu sync.Mutex
		stands := map[int]State{}
		count := func(want State) (n int) {
			mu.Lock()
			defer mu.Unlock()
			for _, state := range stands {
				if state == want {
					n++
				}
			}
			return n
		}
		early, end := context.WithCancel(t.Context())
		late, endAll := context.WithCancel(t.Context())
		var ended sync.WaitGroup
		run := func(ctx context.Context, i int) {
			ended.Go(func() {
				s.Run(ctx, func(now CheckState) {
					mu.Lock()
					defer mu.Unlock()
					stands[i] = now.State
				})
			})
			synctest.Wait()
		}
		for i := range 100 {
			run(map[bool]context.Context{true: early, false: late}[i < 50], i)
		}
		if n := count(Good); n != 100 || asked.n.Load() != 1 {
			t.Errorf("%d of 100 know that it is good, asked %d times", n, asked.n.Load())
		}
		asked.down.Store(true)
		synctest.Sleep(time.Second)
		if n := count(Bad); n != 100 || asked.n.Load() != 2 {
			t.Errorf("%d of 100 know that it is bad, asked %d times", n, asked.n.Load())
		}
		end()
		synctest.Wait()
		asked.down.Store(false)
		synctest.Sleep(time.Second)
		if good, bad := count(Good), count(Bad); good != 50 || bad != 50 {
			t.Errorf("after the first half has ended, %d are told that it is good, and %d were told nothing more; want 50 and 50", good, bad)
		}
		endAll()
		ended.Wait()
	})
}
