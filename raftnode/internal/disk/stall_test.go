package disk

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// broken is a store that can't save a term.
type broken struct{ Storage }

func (broken) SetUint64([]byte, uint64) error { return errors.New("input/output error") }

// Raft must not vote in a term that it couldn't save, so its goroutine ends.
func TestNothingHappensAfterATermThatWasNotSaved(t *testing.T) {
	tripped := 0
	w := NewStallMonitor(broken{}, MonitorOptions{Limit: time.Second, Fail: func(error) { tripped++ }})
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if err := w.SetUint64([]byte("CurrentTerm"), 7); err == nil {
				t.Error("went on as if the term were saved")
			} else {
				t.Errorf("got %v, on which Raft panics", err)
			}
		})
		wg.Wait()
	}
	if tripped != 1 {
		t.Errorf("reported %d times", tripped)
	}
}

func TestALongWriteIsSlowThenStalledThenHangsAndNeverFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var notified atomic.Bool
		m := NewStallMonitor(nil, MonitorOptions{
			Slow: time.Second, Limit: 3 * time.Second,
			Fail: func(err error) { t.Error(err) }, Stalled: func() { notified.Store(true) },
		})
		result := make(chan error)
		go func() { result <- m.Write("append", func() error { time.Sleep(time.Hour); return nil }) }()
		for second, want := range [][4]bool{{}, {true}, {true, true, true}, {true, true, true, true}} {
			synctest.Wait()
			if got := [4]bool{m.Slow(), m.Stalled(), notified.Load(), m.Hangs()}; got != want {
				t.Errorf("second %d: slow, stalled, notified and hangs are %v", second, got)
			}
			time.Sleep(time.Second)
		}
		if err := <-result; err != nil || m.Stalled() || m.Hangs() {
			t.Errorf("after the write: %v, stalled %v, hangs %v", err, m.Stalled(), m.Hangs())
		}
	})
}

func TestNoWriteFollowsAnAbandonedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := make(chan struct{})
		close(closed)
		m := NewStallMonitor(nil, MonitorOptions{Limit: time.Second, Closed: closed, Fail: func(err error) { t.Error(err) }})
		for _, write := range []func() error{func() error { <-t.Context().Done(); return nil }, func() error { return nil }} {
			if err := m.Write("append", write); !errors.Is(err, ErrAbandoned) {
				t.Errorf("got %v", err)
			}
		}
	})
}
