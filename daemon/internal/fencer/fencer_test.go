package fencer

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/claim"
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
	f := New(arbiter.Boot{}, &Devices{}, ledger.NewTracker(snapshot.Cluster{}), m, nil, slog.New(slog.DiscardHandler))
	var got claim.Fenced
	f.Fence(claim.Fence{Suspect: snapshottest.Boot("db2")}, nil, func(_ time.Duration, e claim.Event) { got = e.(claim.Fenced) })
	(<-m.Inbox())(0)
	if got.Off || got.Causes.First().Code != problem.NoFenceDevice {
		t.Errorf("the result is %+v", got)
	}
}
