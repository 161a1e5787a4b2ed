package engine

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/disk"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/nodeconf"
	"github.com/solevip/solevip/raftnode/internal/raftrpc"
)

// blocked is a state machine that applies nothing until resume is closed.
type blocked struct {
	raft.MockFSM
	resume chan struct{}
}

func (b *blocked) Apply(*raft.Log) any { <-b.resume; return nil }

// alone starts an engine that is its own only voter, and waits until it leads.
func alone(ctx context.Context, t *testing.T, machine raft.FSM) (*Engine, *raft.Raft) {
	t.Helper()
	cfg := &nodeconf.Config{Self: "a", Heartbeat: time.Second, Lease: time.Second, Commit: time.Second, Log: slog.New(slog.DiscardHandler)}
	store, err := disk.Open(t.TempDir(), "a", "orders", cfg.Log)
	if err != nil {
		t.Fatal(err)
	}
	state := lifecycle.New(store.ID(), store.Dir(), cfg.Log, func() {})
	monitor := disk.NewStallMonitor(store.Storage(), disk.MonitorOptions{Limit: time.Second, Fail: state.Fail})
	e := New(ctx, cfg, state, Parts{
		Store: store, Machine: machine, Go: func(f func()) { go f() },
		Checks: raftrpc.Checks{Monitor: monitor, Marks: disk.NewMarks()},
	})
	if err := e.Start([]string{string(store.ID())}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(e.Stop(), store.Close()); err != nil {
			t.Error(err)
		}
	})
	time.Sleep(3 * cfg.Heartbeat)
	r, _, err := e.Leading(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return e, r
}

// At its shutdown Raft drops the entries that are committed and not yet applied, without an answer.
// A goroutine that still waits for one of them makes synctest panic.
func TestCloseEndsTheWaitForEntriesThatRaftDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, closeNode := context.WithCancel(t.Context())
		resume := make(chan struct{})
		e, r := alone(ctx, t, &blocked{resume: resume})
		var wg sync.WaitGroup
		for range 20 { // before each entry, Raft chooses at random between it and the shutdown
			wg.Go(func() { _, _ = e.Apply(context.Background(), r, time.Minute, nil) })
			synctest.Wait()
		}
		r.Shutdown()
		close(resume)

		began := time.Now()
		closeNode()
		wg.Wait()
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}

func TestNothingIsAppendedDuringAHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, r := alone(t.Context(), t, &raft.MockFSM{})
		for _, paused := range []bool{true, false} {
			e.gate.setPaused(paused)
			before := r.LastIndex()
			_, err := e.Apply(t.Context(), r, time.Second, nil)
			err = errors.Join(err, e.Barrier(t.Context(), r, time.Second))
			if (err != nil) != paused || (r.LastIndex() == before) != paused || !e.gate.empty() {
				t.Errorf("paused %v: the log grew by %d: %v", paused, r.LastIndex()-before, err)
			}
		}
	})
}

func TestOnlyAnEntryThatRaftNeverTookHadNoEffect(t *testing.T) {
	for err, want := range map[error]wire.Code{
		raft.ErrNotLeader:      wire.Nothing,
		raft.ErrEnqueueTimeout: wire.Nothing,
		raft.ErrLeadershipLost: wire.Unknown,
		raft.ErrRaftShutdown:   wire.Unknown,
		errNoResult:            wire.Unknown,
	} {
		if w, ok := errors.AsType[*wire.Error](classify(err)); !ok || w.Code != want {
			t.Errorf("%v: %#v", err, w)
		}
	}
}
