package raftnode

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// storage is what Raft writes to.
type storage interface {
	raft.LogStore
	raft.StableStore
}

// watchdog sits before the store and ends this node's part in the quorum at the first write that
// fails or takes longer than limit. A leader whose disk hangs would otherwise lead for ever: its
// heartbeats need no disk (hashicorp/raft issue 503). For a stall that is shorter, its heartbeats are
// kept back (patient), so that the others elect somebody whose disk answers. And after a failed fsync later ones may
// claim success for data that is gone, so the first failure is final.
type watchdog struct {
	storage
	limit time.Duration
	slow  time.Duration // a write that takes longer than this is slow
	trip  func(error)
	// applied is the newest entry that this node acted on, and replaced hears of the first one that a
	// leader would replace up to there. It isn't replaced.
	applied  func() uint64
	replaced func(index uint64)

	extra   atomic.Int64 // how many more times the limits are allowed, see [overloadedTimeouts]
	appends atomic.Int32 // under way

	mu     sync.Mutex
	failed error
	slowAt time.Time     // when the last slow write ended
	usual  time.Duration // of the last few writes
	busy   int           // writes under way
	since  time.Time     // when the first of them began
}

// stalled says that a write has been under way for so long that the node must not be taken for a
// leader any longer: it is given up as such well before the watchdog ends its part.
func (w *watchdog) stalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.busy > 0 && time.Since(w.since) >= w.stretched(2*w.slow)
}

func (w *watchdog) stretch(factor time.Duration) { w.extra.Store(int64(factor - 1)) }

func (w *watchdog) stretched(d time.Duration) time.Duration {
	return d * time.Duration(1+w.extra.Load())
}

// slowMemory is for how long a disk counts as slow after a write that was.
const slowMemory = 30 * time.Second

// wasSlow says that the disk is too slow to lead on: a leader's own write comes before everybody
// else's, so its disk delays every beat of the cluster. A write that hasn't ended counts, too.
func (w *watchdog) wasSlow() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.slowAt.IsZero() && time.Since(w.slowAt) < slowMemory || w.busy > 0 && time.Since(w.since) >= w.slow
}

// slowSince reports whether a slow write has ended since then.
func (w *watchdog) slowSince(t time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slowAt.After(t)
}

// writing reports whether entries are on their way to the disk. A compaction doesn't count: it may
// take many seconds, and adds nothing to the log.
func (w *watchdog) writing() bool { return w.appends.Load() > 0 }

// lastWrites is about how long each of them took.
func (w *watchdog) lastWrites() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.usual
}

// underway counts a write in, and returns what to do at its end.
func (w *watchdog) underway() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	began := time.Now()
	if w.busy++; w.busy == 1 {
		w.since = began
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.busy--
		now := time.Now()
		if w.usual += (now.Sub(began) - w.usual) / 2; now.Sub(began) >= w.slow {
			w.slowAt = now
		}
	}
}

// write runs one write of the store under the watchdog. A write that hangs keeps its goroutine
// until the disk answers; what it wrote by then is never acknowledged to anybody.
func (w *watchdog) write(what string, do func() error) error {
	w.mu.Lock()
	failed := w.failed
	w.mu.Unlock()
	if failed != nil {
		return failed
	}
	defer w.underway()()
	done := make(chan error, 1)
	go func() { done <- do() }()
	err, ended := w.await(done)
	switch {
	case ended && err == nil:
		return nil
	case ended:
		err = fmt.Errorf("ledger log: %s: %w", what, err)
	default:
		err = fmt.Errorf("ledger log: %s took longer than %v: the disk hangs", what, w.limit)
	}
	w.mu.Lock()
	first := w.failed == nil
	if first {
		w.failed = err
	}
	w.mu.Unlock()
	if first {
		w.trip(err)
	}
	return err
}

// await waits for a write until the limit. It does so in parts: when this process, or its machine, stood
// still for a while, one part is over at once, and the disk still has the others.
func (w *watchdog) await(done <-chan error) (err error, ended bool) {
	const parts = 4
	for range parts {
		select {
		case err = <-done:
			return err, true
		case <-time.After(w.stretched(w.limit) / parts):
		}
	}
	return nil, false
}

// StoreLog implements raft.LogStore.
func (w *watchdog) StoreLog(l *raft.Log) error {
	return w.append(func() error { return w.storage.StoreLog(l) })
}

// StoreLogs implements raft.LogStore.
func (w *watchdog) StoreLogs(ls []*raft.Log) error {
	return w.append(func() error { return w.storage.StoreLogs(ls) })
}

func (w *watchdog) append(do func() error) error {
	w.appends.Add(1)
	defer w.appends.Add(-1)
	return w.write("append", do)
}

// DeleteRange implements raft.LogStore.
func (w *watchdog) DeleteRange(from, to uint64) error {
	last, err := w.storage.LastIndex()
	if err == nil && to >= last && w.applied != nil && from <= w.applied() { // compaction leaves the end
		w.replaced(from)
		return fmt.Errorf("entry %d was applied here, and isn't replaced", from)
	}
	return w.write("truncate", func() error { return w.storage.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (w *watchdog) Set(key, value []byte) error {
	return w.orEnd(w.write("vote", func() error { return w.storage.Set(key, value) }))
}

// SetUint64 implements raft.StableStore.
func (w *watchdog) SetUint64(key []byte, value uint64) error {
	return w.orEnd(w.write("term", func() error { return w.storage.SetUint64(key, value) }))
}

// orEnd ends the calling goroutine, Raft's own, instead of returning an error: Raft would panic,
// and with it would go the daemon that still has addresses to take down in order.
func (w *watchdog) orEnd(err error) error {
	if err != nil {
		runtime.Goexit()
	}
	return nil
}

// apart runs a call of Raft that saves a term in a goroutine of its own, which [watchdog.orEnd] may end.
func apart(call func() error) error {
	err := errors.New("the term was not saved")
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = call()
	}()
	<-done
	return err
}
