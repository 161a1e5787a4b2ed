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

func TestAHangingWriteIsSlowThenStalledThenFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var failed atomic.Bool
		m := NewStallMonitor(nil, MonitorOptions{Slow: time.Second, Limit: 3 * time.Second, Fail: func(error) { failed.Store(true) }})
		go m.Write("append", func() error { <-t.Context().Done(); return nil })
		for second, want := range [][3]bool{{}, {true}, {true, true}, {true, false, true}} {
			synctest.Wait()
			if got := [3]bool{m.Slow(), m.Stalled(), failed.Load()}; got != want {
				t.Errorf("second %d: slow, stalled and failed are %v", second, got)
			}
			time.Sleep(time.Second)
		}
		if m.Write("append", func() error { return nil }) == nil {
			t.Error("a write after the failure succeeded")
		}
	})
}
