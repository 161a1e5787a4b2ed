package disk

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// SlowMemory is how long a disk counts as slow after a slow write.
const SlowMemory = 30 * time.Second

// MonitorOptions configure a [StallMonitor].
type MonitorOptions struct {
	Limit time.Duration // a write that takes this long hangs
	Slow  time.Duration // a write that takes this long is slow
	Fail  func(error)   // is called once, with the first failure

	// Stalled, if set, is called when a write has stalled. It must not block.
	Stalled func()
	// Closed ends the wait for a write that hangs.
	Closed <-chan struct{}

	// Applied returns the index of the newest applied entry. The monitor refuses to let a leader
	// replace entries up to there, and calls Conflict with the first of them. Both may be nil.
	Applied  func() uint64
	Conflict func(index uint64)
}

// ErrAbandoned means that the node closed while a write was hanging.
var ErrAbandoned = errors.New("the node closed before the disk answered")

// StallMonitor wraps a store, times its writes, and fails the node at the first write that fails.
// A write may take any time: it is first slow, then stalled, and then it hangs. Raft waits for it,
// and so acknowledges nothing and gives no vote. But heartbeats need no disk, so a leader must give
// way by itself (hashicorp/raft issue 503).
//
// A write that finds the disk full is repeated until there is room, so to Raft it is one that hangs.
// Any other failure is final. After a failed fsync, later ones may report success for lost data.
type StallMonitor struct {
	Storage
	opt MonitorOptions

	extra   atomic.Int64 // the factor of [StallMonitor.Stretch], minus 1
	appends atomic.Int32 // appends in progress
	full    atomic.Int32 // writes that wait for room

	mu      sync.Mutex
	failed  error
	slowAt  time.Time     // when the last slow write ended
	average time.Duration // the moving average of the last few writes
	busy    int           // writes in progress
	since   time.Time     // when the first of them began
}

// NewStallMonitor returns a monitor for the writes to s.
func NewStallMonitor(s Storage, o MonitorOptions) *StallMonitor {
	return &StallMonitor{Storage: s, opt: o}
}

// Stalled reports whether a write has been in progress for too long for a leader. That happens well
// before the limit. The node then withholds its heartbeats, so that the others elect a node whose
// disk works.
func (m *StallMonitor) Stalled() bool { return m.busyFor(2 * m.opt.Slow) }

// Hangs reports whether a write has been in progress for the limit or longer.
func (m *StallMonitor) Hangs() bool { return m.busyFor(m.opt.Limit) }

func (m *StallMonitor) busyFor(d time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.busy > 0 && time.Since(m.since) >= m.stretched(d)
}

// Err returns the error that has ended all writing, or nil.
func (m *StallMonitor) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.failed
}

// Stretch multiplies the times after which a write has stalled or hangs. A factor of 1 resets
// them.
func (m *StallMonitor) Stretch(factor time.Duration) { m.extra.Store(int64(factor - 1)) }

func (m *StallMonitor) stretched(d time.Duration) time.Duration {
	return d * time.Duration(1+m.extra.Load())
}

// Slow reports whether a recent or unfinished write was too slow for a leader. A leader writes each
// entry before its followers do, so its disk delays every beat of the cluster.
func (m *StallMonitor) Slow() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.slowAt.IsZero() && time.Since(m.slowAt) < SlowMemory || m.busy > 0 && time.Since(m.since) >= m.opt.Slow
}

// SlowSince reports whether a slow write has ended after t.
func (m *StallMonitor) SlowSince(t time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.slowAt.After(t)
}

// Appending reports whether entries are being written. A compaction doesn't count, because it may
// take many seconds and adds nothing to the log.
func (m *StallMonitor) Appending() bool { return m.appends.Load() > 0 }

// WriteTime returns the average duration of the last few writes.
func (m *StallMonitor) WriteTime() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.average
}

// beginWrite records the start of a write, and returns the function that records its end.
func (m *StallMonitor) beginWrite() func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	began := time.Now()
	if m.busy++; m.busy == 1 {
		m.since = began
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.busy--
		now := time.Now()
		if m.average += (now.Sub(began) - m.average) / 2; now.Sub(began) >= m.opt.Slow {
			m.slowAt = now
		}
	}
}

// Write runs one write under the monitor. An abandoned write keeps its goroutine until the disk
// answers, and its data is never acknowledged.
func (m *StallMonitor) Write(what string, do func() error) error {
	if err := m.Err(); err != nil {
		return err
	}
	defer m.beginWrite()()
	done := make(chan error, 1)
	go func() { done <- m.untilRoom(do) }()
	err := m.await(done)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("ledger log: %s: %w", what, err)
	m.mu.Lock()
	first := m.failed == nil
	if first {
		m.failed = err
	}
	m.mu.Unlock()
	if first && !errors.Is(err, ErrAbandoned) {
		m.opt.Fail(err)
	}
	return err
}

// untilRoom repeats a write for as long as the disk is full.
func (m *StallMonitor) untilRoom(do func() error) error {
	err := do()
	if err == nil || !lacksRoom(err) {
		return err
	}
	m.full.Add(1)
	defer m.full.Add(-1)
	for ; err != nil && lacksRoom(err); err = do() {
		again := time.After(m.opt.Limit) // each failure makes bbolt read its whole file
		select {
		case <-again:
		case <-m.opt.Closed:
			return ErrAbandoned
		}
	}
	return err
}

// Full reports whether a write waits for room on the disk.
func (m *StallMonitor) Full() bool { return m.full.Load() > 0 }

// await returns the result of a write. A closing node still waits until the limit.
func (m *StallMonitor) await(done <-chan error) error {
	if m.opt.Stalled != nil {
		defer time.AfterFunc(m.stretched(2*m.opt.Slow), m.opt.Stalled).Stop()
	}
	select {
	case err := <-done:
		return err
	case <-time.After(m.opt.Limit):
	}
	select {
	case err := <-done:
		return err
	case <-m.opt.Closed:
		return ErrAbandoned
	}
}

// StoreLog implements raft.LogStore.
func (m *StallMonitor) StoreLog(l *raft.Log) error {
	return m.append(func() error { return m.Storage.StoreLog(l) })
}

// StoreLogs implements raft.LogStore.
func (m *StallMonitor) StoreLogs(ls []*raft.Log) error {
	return m.append(func() error { return m.Storage.StoreLogs(ls) })
}

func (m *StallMonitor) append(do func() error) error {
	m.appends.Add(1)
	defer m.appends.Add(-1)
	return m.Write("append", do)
}

// DeleteRange implements raft.LogStore.
func (m *StallMonitor) DeleteRange(from, to uint64) error {
	last, err := m.Storage.LastIndex()
	// A compaction never reaches the last entry, so only a leader's replacement is refused.
	if err == nil && to >= last && m.opt.Applied != nil && from <= m.opt.Applied() {
		m.opt.Conflict(from)
		return fmt.Errorf("entry %d is already applied, and can't be replaced", from)
	}
	return m.Write("truncate", func() error { return m.Storage.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (m *StallMonitor) Set(key, value []byte) error {
	return exitOnError(m.Write("vote", func() error { return m.Storage.Set(key, value) }))
}

// SetUint64 implements raft.StableStore.
func (m *StallMonitor) SetUint64(key []byte, value uint64) error {
	return exitOnError(m.Write("term", func() error {
		err := m.Storage.SetUint64(key, value)
		if err != nil && lacksRoom(err) {
			// Raft saves its term again as it starts, and a full disk must not hold up a start.
			// What can be read is durable, because opening the file has synced it.
			if saved, unread := m.Storage.GetUint64(key); unread == nil && saved == value {
				return nil
			}
		}
		return err
	}))
}

// exitOnError ends the calling goroutine, which is Raft's, instead of returning an error. Raft
// would panic on the error and crash the daemon, which still has to take its addresses down.
func exitOnError(err error) error {
	if err != nil {
		runtime.Goexit()
	}
	return nil
}

// SurviveExit runs a call of Raft that saves a term. It uses a new goroutine, because a
// [StallMonitor] ends the goroutine whose term can't be saved.
func SurviveExit(call func() error) error {
	err := errors.New("the term was not saved")
	done := make(chan struct{})
	go func() {
		defer close(done)
		err = call()
	}()
	<-done
	return err
}
