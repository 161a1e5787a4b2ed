package operator

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/failback"
	"github.com/solevip/solevip/daemon/internal/fitness"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/daemon/internal/status"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/problem"
)

// story changes the reports of a healthy pair by the time since its start.
type story func(since time.Duration, primary, standby *proof.Facts)

// storyLoop has the primary db1 and its standby db2.
type storyLoop struct {
	fixedLoop
	began time.Time
	story story
}

func newStoryLoop(s story) storyLoop { return storyLoop{began: time.Now(), story: s} }

func (l storyLoop) Snapshot(context.Context) (*snapshot.Snapshot, error) {
	data := arbiter.Data{Primary: "db1", Epoch: 1, Standby: "db2", RunID: "1"}
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1"), Data: data})
	primary := proof.Facts{Up: true, Data: "D", Applied: 9, Verification: dbstate.Verification{Able: true}}
	standby := primary
	primary.Writable, primary.Waits, primary.Answered, primary.HasHeartbeat = true, true, true, true
	standby.Source, standby.Received, standby.Verification.ClearedWith = "db1", 9, "db1"
	standby.Receiving, standby.Acknowledges, standby.Applying, standby.Advancing = true, true, true, true
	l.story(time.Since(l.began), &primary, &standby)
	for name, facts := range map[string]proof.Facts{"db1": primary, "db2": standby} {
		n := snap.Cluster.Record.Nodes[name]
		n.Servers = arbiter.Servers(map[string]arbiter.Served{"db": {RunID: "1", Facts: facts.String()}})
		snap.Cluster.Record.Nodes[name] = n
	}
	snapshottest.Renew(snap.Cluster, time.Second, "db1", "db2", "db3")
	return snap, nil
}

func (l storyLoop) Group(ctx context.Context, name string) (*snapshot.Cluster, *snapshot.Group, error) {
	snap, err := l.Snapshot(ctx)
	return snap.Cluster, snap.Group(name), err
}

// comparing has a table altered at the start, whose comparison takes a time.
func comparing(takes time.Duration) story {
	return func(since time.Duration, primary, standby *proof.Facts) {
		primary.Doubts.Alter.Serial = 1
		if v := &standby.Verification; since >= takes {
			v.Cleared = 1
		} else {
			v.Running, v.Percent = true, int(100*since/takes)
		}
	}
}

func TestAMoveWaitsWhileAComparisonAdvances(t *testing.T) {
	for name, row := range map[string]struct {
		story   story
		request api.SwitchoverRequest
		waits   time.Duration
		refusal string
	}{
		"until its end":   {story: comparing(3 * time.Minute), waits: 3 * time.Minute},
		"also with force": {comparing(time.Minute), api.SwitchoverRequest{Force: true}, time.Minute, ""},
		"up to a limit": {
			story: comparing(time.Hour), waits: comparisonTime, refusal: "(16%); the comparison has not finished",
		},
		"briefly in a dry run": {
			comparing(time.Hour), api.SwitchoverRequest{DryRun: true}, dryComparisonTime, "would wait",
		},
		"not while it keeps failing": {
			story: func(_ time.Duration, primary, standby *proof.Facts) {
				primary.Doubts.Alter.Serial, standby.Verification.Failed = 1, "no route"
			},
			waits: stallTime, refusal: "no route; the comparison has not advanced",
		},
		"not once it has found a difference": {
			story: func(since time.Duration, primary, standby *proof.Facts) {
				if comparing(time.Hour)(since, primary, standby); since >= 20*time.Second {
					standby.Breaks, standby.BreaksCode = "the data differ", problem.DataDiffer
				}
			},
			waits: 20 * time.Second, refusal: "the data differ",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			loop := newStoryLoop(row.story)
			row.request.Group, row.request.To = "db", "db2"
			_, err := (&Moves{Self: "db1", Loop: loop}).planWhenProved(t.Context(), row.request)
			waited := time.Since(loop.began)
			if waited != row.waits || (err == nil) != (row.refusal == "") ||
				err != nil && !strings.Contains(err.Error(), row.refusal) {
				t.Errorf("%s: waited for %v, and returned %v", name, waited, err)
			}
		})
	}
}

// keepingLedger accepts each move, and then shows the group on its holder, as after a refusal.
type keepingLedger struct {
	ledger.Backend
	record arbiter.Record
	moves  int
}

func (l *keepingLedger) Propose(_ context.Context, c arbiter.Command) (arbiter.Record, error) {
	if c.(arbiter.Move).To != "" {
		l.moves++
	}
	return l.record, nil
}

func TestOnlyAMoveThatWasCalledOffForAComparisonIsRepeated(t *testing.T) {
	for inDoubt, want := range map[bool]int{true: comparisonAttempts, false: 1} {
		synctest.Test(t, func(t *testing.T) {
			backend, log := &keepingLedger{}, slog.New(slog.DiscardHandler)
			loop := newStoryLoop(func(_ time.Duration, primary, standby *proof.Facts) {
				primary.Refusals, primary.Refused = uint64(backend.moves), "of a reason"
				if inDoubt { // each was cleared before the refusal arrived
					standby.Verification.Cleared = uint64(backend.moves)
				}
			})
			snap, _ := loop.Snapshot(t.Context())
			backend.record = snap.Cluster.Record
			client := ledger.NewClient(t.Context(), backend, time.Minute, log, func(arbiter.Record) {})
			client.SetNewest(backend.record)
			q := Moves{Self: "db1", Loop: loop, Client: client, Log: log}
			_, err := q.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", To: "db2"})
			if backend.moves != want || err == nil || !strings.Contains(err.Error(), "because of a reason") {
				t.Errorf("in doubt: %v; %d moves, and %v", inDoubt, backend.moves, err)
			}
		})
	}
}

func TestRefusalsDuringAComparisonDoNotFailNodeStandby(t *testing.T) {
	for takes, want := range map[time.Duration]string{2 * time.Minute: "", time.Hour: "has not finished"} {
		synctest.Test(t, func(t *testing.T) {
			loop := newStoryLoop(func(since time.Duration, primary, standby *proof.Facts) {
				comparing(takes)(since, primary, standby)
				primary.Refusals, primary.Refused = uint64(min(since, takes-time.Second)/time.Second), "it is compared"
			})
			before, _ := loop.Snapshot(t.Context())
			q := &Moves{Self: "db1", Loop: loop, Client: ledger.NewClient(t.Context(), nil, time.Minute, nil, nil)}
			q.Client.SetNewest(before.Cluster.Record)
			why := awaitHandOver(t.Context(), q, before, status.ServedBy(before, "db1")[0])
			if (why == "") != (want == "") || !strings.Contains(why, want) || time.Since(loop.began) < 2*time.Minute {
				t.Errorf("a comparison of %v: %q after %v", takes, why, time.Since(loop.began))
			}
		})
	}
}

func TestAComparisonDelaysOnlyPlannedMoves(t *testing.T) {
	snap, _ := newStoryLoop(comparing(time.Hour)).Snapshot(t.Context())
	calm, _ := newStoryLoop(comparing(0)).Snapshot(t.Context())
	g := snap.Group("db")
	got, want := status.Forecast(snap, g)["db2"], status.Forecast(calm, calm.Group("db"))["db2"]
	if got.Handover != api.HandoverDelayed || got.CanTakeOver != want.CanTakeOver || got.Obstacle != want.Obstacle {
		t.Errorf("the forecast is %+v, and without a doubt %+v", got, want)
	}
	if successors := fitness.Successors(snap.Cluster, g); len(successors) != 1 {
		t.Errorf("a failing holder has the successors %q", successors)
	}
	_, obstacle := NewFailbacks(&Moves{Self: "db2"}, snap).Plan("db", failback.Facts{})
	if !obstacle.Passing || !strings.Contains(obstacle.Why, "is being compared") {
		t.Errorf("a failback meets %+v", obstacle)
	}
}
