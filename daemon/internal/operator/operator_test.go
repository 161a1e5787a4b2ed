package operator

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/ledger"
	"github.com/solevip/solevip/daemon/internal/snapshot"
	"github.com/solevip/solevip/daemon/internal/snapshot/snapshottest"
	"github.com/solevip/solevip/database/proof"
	"github.com/solevip/solevip/internal/service"
)

func TestASwitchoverIsPlannedFromWhatIsKnown(t *testing.T) {
	for _, tt := range []struct {
		name     string
		group    arbiter.Group
		to, want string // a node, or part of the refusal
	}{
		{"to the next member", arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")}, "", "db2"},
		{"to the named one", arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")}, "db3", "db3"},
		{"to a stranger", arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")}, "db4", "not a member"},
		{"of a group that nobody holds", arbiter.Group{}, "", "no node holds"},
		{"while it moves", arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1"), Next: "db2"}, "db1", "is in progress"},
	} {
		snap := snapshottest.New(tt.group)
		m, err := planMove(snap, snap.Group("db"), api.SwitchoverRequest{Group: "db", To: tt.to})
		if got := m.to; err == nil && got != tt.want || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %q, %v", tt.name, got, err)
		}
	}
}

func TestNobodyAliveIsConfirmedDead(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")})
	cl := snap.Cluster
	if _, err := looksDead(snap, "db2"); err == nil || !strings.Contains(err.Error(), "signs of life") {
		t.Errorf("a node that beats: %v", err)
	}
	if _, err := looksDead(snap, "db9"); err == nil {
		t.Error("nobody knows db9")
	}
	cl.Now = cl.SilentAt("db2")
	if dead, err := looksDead(snap, "db2"); err != nil || dead.boot != snapshottest.Boot("db2") || dead.renewals != 1 {
		t.Errorf("a silent node: %+v, %v", dead, err)
	}
}

func TestAnOrderIsRefusedWhereItMustBeAMistake(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2")})
	cl := snap.Cluster
	for _, tt := range []struct {
		name  string
		req   api.FenceOffRequest
		begun []arbiter.Boot
		want  string // part of the refusal
	}{
		{"a holder that is well", api.FenceOffRequest{Node: "db2"}, nil, "holds db and is healthy"},
		{"a holder that is well, by force", api.FenceOffRequest{Node: "db2", Force: true}, nil, ""},
		{"a node that holds nothing", api.FenceOffRequest{Node: "db3"}, nil, ""},
		{"one that is being shot", api.FenceOffRequest{Node: "db3"}, []arbiter.Boot{snapshottest.Boot("db3")}, "is being fenced"},
		{"one that nobody knows", api.FenceOffRequest{Node: "db9"}, nil, "knows no node"},
	} {
		_, err := planOrder(cl, tt.req, tt.begun)
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestAHolderThatReleasedIsNotSaidToHaveFallenSilent(t *testing.T) {
	from := arbiter.Group{Epoch: 3, Holder: snapshottest.Boot("db1")}
	for to, want := range map[string]string{"db2": "the group could not be stopped", "": "db1 stopped responding"} {
		after := arbiter.Group{Epoch: 4, Holder: snapshottest.Boot("db2"), Previous: "db1", MovedTo: to,
			Evidence: arbiter.PowerOffVerified}
		r := arbiter.Record{Groups: map[string]arbiter.Group{"db": after}}
		p := progress{move: move{from: from, to: "db2"}, group: "db"}
		if err := p.note(r); err != nil {
			t.Fatal(err)
		}
		if got := p.answer(r, time.Second).Cost(); !strings.HasSuffix(got, "because "+want) {
			t.Errorf("after a release for %q: %s", to, got)
		}
	}
}

// fixedLoop always has the same snapshot, and runs tasks at once.
type fixedLoop struct {
	Loop
	snap *snapshot.Snapshot
}

func (l fixedLoop) Group(_ context.Context, name string) (*snapshot.Cluster, *snapshot.Group, error) {
	return l.snap.Cluster, l.snap.Group(name), nil
}

func (fixedLoop) Go(f func(context.Context)) { f(context.Background()) }

// failingLedger notes the target of each move, and answers with an error.
type failingLedger struct {
	ledger.Backend
	err     error
	targets []string
}

func (l *failingLedger) Propose(_ context.Context, c arbiter.Command) (arbiter.Record, error) {
	l.targets = append(l.targets, c.(arbiter.Move).To)
	return arbiter.Record{}, l.err
}

func TestOnlyAMoveThatMayBeAgreedIsWithdrawn(t *testing.T) {
	for answer, want := range map[error][]string{
		errors.New("no answer"):               {"db2", ""},
		&arbiter.Refusal{Code: arbiter.Stale}: {"db2"},
	} {
		backend, log := &failingLedger{err: answer}, slog.New(slog.DiscardHandler)
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")})
		q := Moves{Self: "db1", Loop: fixedLoop{snap: snap}, Client: ledger.NewClient(t.Context(), backend, time.Minute, log, nil), Log: log}
		q.Client.SetNewest(snap.Cluster.Record)
		if _, err := q.Switchover(t.Context(), api.SwitchoverRequest{Group: "db"}); err == nil || !slices.Equal(backend.targets, want) {
			t.Errorf("after %v: proposed moves to %q, and returned %v", answer, backend.targets, err)
		}
	}
}

// ForceClaim finds that the conflict has ended since the snapshot.
func (fixedLoop) ForceClaim(context.Context, string, time.Duration) (bool, error) { return false, nil }

func TestAClaimThatWasNotForcedIsNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		snap := snapshottest.New(arbiter.Group{})
		snap.Group("db").Conflicts = []api.AddressConflict{{}}
		q := Moves{Self: "db1", Loop: fixedLoop{snap: snap}, Client: ledger.NewClient(t.Context(), nil, time.Minute, nil, nil)}
		if _, err := q.Switchover(t.Context(), api.SwitchoverRequest{Group: "db", Force: true}); err == nil || !strings.Contains(err.Error(), "no node holds") {
			t.Errorf("returned %v", err)
		}
	})
}

func TestARequestEndsWhenItsGroupIsGone(t *testing.T) {
	q := Moves{Loop: fixedLoop{snap: snapshottest.New(arbiter.Group{})}}
	if err := q.rehearse(t.Context(), "gone", move{primary: proof.Side{Reports: true}}); err == nil || !strings.Contains(err.Error(), "no group is called") {
		t.Errorf("a dry run: %v", err)
	}
	if why := q.awaitRefusal(t.Context(), "gone", proof.Side{}, time.Minute); why != "" {
		t.Errorf("refused because %s", why)
	}
}

func TestAThirdMembersProbeRefusesEvenAForcedMove(t *testing.T) {
	for probe, awaited := range map[arbiter.Probe]bool{arbiter.Stray: false, arbiter.Probing: true} {
		snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db1")})
		snap.Cluster.Record.Nodes["db3"] = arbiter.Node{Probes: arbiter.Probes(map[string]arbiter.Probe{"db": probe})}
		m, err := planMove(snap, snap.Group("db"), api.SwitchoverRequest{Group: "db", To: "db2", Force: true})
		if err == nil || !strings.Contains(err.Error(), "db3") || m.unproved != awaited {
			t.Errorf("%s: %v; awaited: %v", probe, err, m.unproved)
		}
	}
}

func (l fixedLoop) Snapshot(context.Context) (*snapshot.Snapshot, error) { return l.snap, nil }

func TestAMoveFailsWithAnItemThatWaitsButNotWithAnOldError(t *testing.T) {
	for waits, fails := range map[string]bool{"": false, "a pause": true} {
		snap := snapshottest.New(arbiter.Group{Epoch: 2, Holder: snapshottest.Boot("db2")})
		snap.Services = map[string]map[string]service.Report{"db2": {"db": {Down: "web", Waits: waits, Items: []service.ItemReport{
			{Kind: service.KindAddresses, Result: service.Result{State: service.Running}}, {Kind: service.KindAgent, Name: "web", LastError: "port in use"},
		}}}}
		target := targetServices{loop: fixedLoop{snap: snap}, group: "db", move: move{to: "db2", services: true}}
		if err := target.failure(t.Context(), snap.Cluster.Record); err != nil != fails || fails && !strings.Contains(err.Error(), "port in use") {
			t.Errorf("while it waits for %q: %v", waits, err)
		}
	}
}

func TestNoLossIsAcceptedWhileAPromiseToThePrimaryRuns(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Holder: snapshottest.Boot("db2"), Data: arbiter.Data{Primary: "db2"}})
	cl, g, p := snap.Cluster, snap.Group("db"), snap.Cluster.Pulses["db2"]
	p.PromisedAt, g.Config.Database = time.Minute, true
	cl.Pulses["db2"] = p
	end := p.ExpiresAt(cl.TTL, cl.Margin)
	for _, cl.Now = range []time.Duration{end - 1, end} {
		_, err := planAcceptLoss(cl, g, api.AcceptLossRequest{Group: "db", To: "db1"})
		if (err == nil) != (cl.Now == end) {
			t.Errorf("%v before its end: %v", end-cl.Now, err)
		}
	}
}

func TestNoRequestIsJudgedByAnUnreadLedger(t *testing.T) {
	snap := snapshottest.New(arbiter.Group{})
	snap.Cluster.Known, snap.Cluster.Record = false, arbiter.Record{}
	_, moved := planMove(snap, snap.Group("db"), api.SwitchoverRequest{Group: "db"})
	_, ordered := planOrder(snap.Cluster, api.FenceOffRequest{Node: "db2"}, nil)
	if !errors.Is(moved, errUnread) || !errors.Is(ordered, errUnread) {
		t.Errorf("switchover: %v; fence off: %v", moved, ordered)
	}
}
