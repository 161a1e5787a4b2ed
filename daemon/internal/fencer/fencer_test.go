package fencer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/mailbox"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

func TestPathsKeepTheLastCheck(t *testing.T) {
	f := New(arbiter.Boot{}, &Devices{}, nil, nil, nil, slog.New(slog.DiscardHandler))
	unchecked := f.Paths()
	f.setPath("db2", newPath(0, []fence.Health{{Level: 1, Device: "ipmi", Err: errors.New("no route to host")}}))
	broken := f.Paths()
	f.setPath("db2", proved(broken["db2"], time.Minute, 1))
	if len(unchecked) != 0 || broken["db2"].Fault == nil || broken["db2"].Checks[0].Health.Err == nil {
		t.Errorf("before any check: %+v; after one that failed: %+v", unchecked, broken)
	}
	p := f.Paths()["db2"]
	if c := p.Checks[0]; p.Fault != nil || c.Health.Power != fence.PowerOff || c.Health.Err != nil || c.At != time.Minute {
		t.Errorf("after a fence that worked: %+v", p)
	}
}

func TestAFenceWithoutADeviceProvesNothing(t *testing.T) {
	m := mailbox.New(0, func() {})
	defer m.Close()
	f := New(
		arbiter.Boot{}, &Devices{}, ledger.NewTracker(snapshot.Cluster{}), m, nil,
		slog.New(slog.DiscardHandler),
	)
	var got claim.Fenced
	f.Fence(claim.Fence{Suspect: snapshottest.Boot("db2")}, nil, func(_ time.Duration, e claim.Event) { got = e.(claim.Fenced) })
	(<-m.Inbox())(0)
	if got.Off || got.Causes.First().Code != problem.NoFenceDevice {
		t.Errorf("the result is %+v", got)
	}
}

type failingDevice struct{ err error }

func (failingDevice) Name() string                            { return "bmc" }
func (d failingDevice) Off(context.Context, fence.Shot) error { return d.err }

func (d failingDevice) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	if d.err != nil {
		return fence.PowerUnknown, d.err
	}
	return fence.PowerOn, nil
}

func TestOnlyADeviceThatRefusedNoLoginIsCheckedOften(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second) // before the second regular check
		defer cancel()
		d := &Devices{Plans: map[string]*fence.Plan{}, Client: ledger.NewClient(ctx, nil, time.Second, nil, nil)}
		for node, err := range map[string]error{
			"healthy":  nil,
			"silent":   problem.Mark(problem.FenceNoAnswer, errors.New("no answer")),
			"refusing": problem.Mark(problem.FenceLoginRefused, errors.New("wrong password")),
			"agent":    problem.Mark(problem.FenceProgramFailed, errors.New("exit status 1")),
			"hanging":  context.DeadlineExceeded,
		} {
			d.Nodes = append(d.Nodes, node)
			d.Plans[node], _ = fence.NewPlan([]fence.Level{{failingDevice{err}}}, fence.Budgets{})
		}
		checks := map[string]int{}
		d.Monitor(ctx, nil, func(node string, _ []fence.Health) { checks[node]++ })
		if want := map[string]int{"healthy": 1, "silent": 5, "refusing": 2, "agent": 2, "hanging": 2}; !maps.Equal(checks, want) {
			t.Errorf("checks: %v, want %v", checks, want)
		}
	})
}

func TestAnotherNodesRefusedLoginCountsOnlyInTheSameFailover(t *testing.T) {
	db1, earlier := snapshottest.Boot("db1"), arbiter.Boot{Node: "db1", Kernel: "earlier"}
	failed := func(target arbiter.Boot, group string, epoch uint64, device string, code problem.Code) arbiter.Fence {
		causes := problem.ListFenceCauses(problem.NewFenceCause(1, device, code, ""))
		return arbiter.Fence{Target: target, Group: group, Epoch: epoch, State: arbiter.FenceFailed, Causes: string(causes)}
	}
	r := arbiter.Record{Groups: map[string]arbiter.Group{"a": {}, "b": {Suspect: db1, Epoch: 7}}, Fences: []arbiter.Fence{
		failed(earlier, "b", 6, "of another boot", problem.FenceLoginRefused),
		failed(db1, "", 0, "of an operator", problem.FenceLoginRefused),
		failed(db1, "b", 5, "of an earlier failover", problem.FenceLoginRefused),
		failed(db1, "b", 6, "silent", problem.FenceNoAnswer),
		failed(db1, "b", 6, "bmc", problem.FenceLoginRefused),
	}}
	if suspect, refused := failoverFrom("db1", r); suspect != db1.String() || len(refused) != 1 || refused[0] != "bmc" {
		t.Errorf("db1: %q, %q", suspect, refused)
	}
	if suspect, refused := failoverFrom("db2", r); suspect != "" || refused != nil {
		t.Errorf("db2: %q, %q", suspect, refused)
	}
}
