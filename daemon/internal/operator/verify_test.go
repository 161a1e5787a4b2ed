package operator

import (
	"context"
	"errors"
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
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/verify"
)

type compareFunc = func(context.Context, string, verify.Request, func(verify.Progress)) (verify.Result, error)

// onThePrimary serves requests on db1, whose replicas db2 and db3 are compared by a function.
func onThePrimary(daemon context.Context, compare compareFunc) (*Databases, *snapshot.Snapshot) {
	snap := snapshottest.New(arbiter.Group{Epoch: 1, Data: arbiter.Data{Primary: "db1", Epoch: 1}})
	servers := map[string]Server{"db": {Keeper: &database.Keeper{}, VerifyOn: compare}}
	client := ledger.NewClient(daemon, nil, time.Minute, nil, nil)
	return &Databases{Self: "db1", Loop: fixedLoop{snap: snap}, Servers: servers, Client: client}, snap
}

func ignoreProgress([]api.VerifyProgress) {}

func TestReplicasAreComparedSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, _ := onThePrimary(t.Context(), func(
			_ context.Context, node string, r verify.Request, p func(verify.Progress),
		) (verify.Result, error) {
			p(verify.Progress{Objects: 1, TotalObjects: 2})
			time.Sleep(map[string]time.Duration{"db2": time.Minute, "db3": time.Hour}[node])
			return verify.Result{Tables: len(r.Tables)}, nil
		})
		began, last := time.Now(), []api.VerifyProgress(nil)
		a, err := q.Verify(t.Context(), api.VerifyRequest{Group: "db", Tables: []string{"shop"}},
			func(p []api.VerifyProgress) { last = p })
		if err != nil || a.Result != api.VerifyEqual || len(a.Replicas) != 2 || a.Replicas[1].Tables != 1 {
			t.Errorf("got %+v, %v", a, err)
		}
		if took := time.Since(began); took != time.Hour || !last[0].Done || last[1].Percent != 50 {
			t.Errorf("took %v, and the last progress was %+v", took, last)
		}
	})
}

func TestOnlyACompleteComparisonIsCalledEqual(t *testing.T) {
	skipped := func(why verify.Skip) verify.Result { return verify.Result{Skipped: []verify.Skipped{{Why: why}}} }
	differs, down := verify.Result{Differences: []verify.Difference{{How: verify.Missing}}}, errors.New("it is down")
	for name, row := range map[string]struct {
		db2, db3 verify.Result
		failure  error // of db3
		want     api.VerifyResult
	}{
		"rows keep changing":            {db3: skipped(verify.Changing), want: api.VerifyEqual},
		"a table is in memory":          {db3: skipped(verify.NotStored), want: api.VerifyEqual},
		"a table is locked":             {db3: skipped(verify.Locked), want: api.VerifyIncomplete},
		"a table is unreadable":         {db3: skipped(verify.Unreadable), want: api.VerifyIncomplete},
		"a read would block":            {db3: skipped(verify.Blocking), want: api.VerifyIncomplete},
		"a later release has a reason":  {db3: skipped("new"), want: api.VerifyIncomplete},
		"one replica is down":           {failure: down, want: api.VerifyIncomplete},
		"one differs, and one is down":  {db2: differs, failure: down, want: api.VerifyDifferent},
		"one differs before it is down": {db3: differs, failure: down, want: api.VerifyDifferent},
	} {
		q, _ := onThePrimary(t.Context(), func(
			_ context.Context, node string, _ verify.Request, _ func(verify.Progress),
		) (verify.Result, error) {
			if node == "db2" {
				return row.db2, nil
			}
			return row.db3, row.failure
		})
		if a, err := q.Verify(t.Context(), api.VerifyRequest{Group: "db"}, ignoreProgress); a.Result != row.want {
			t.Errorf("%s: %+v, %v", name, a, err)
		}
	}
}

func TestAnInterruptedComparisonEndsOnEveryReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan string, 2)
		q, _ := onThePrimary(t.Context(), func(
			ctx context.Context, node string, _ verify.Request, _ func(verify.Progress),
		) (verify.Result, error) {
			<-ctx.Done()
			ended <- node
			return verify.Result{}, ctx.Err()
		})
		ctx, cancel := context.WithCancel(t.Context())
		_, err := q.Verify(ctx, api.VerifyRequest{Group: "db"}, func([]api.VerifyProgress) { cancel() })
		if !errors.Is(err, context.Canceled) || len(ended) != 2 {
			t.Errorf("%d have ended: %v", len(ended), err)
		}
	})
}

func TestAComparisonDoesNotDelayAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		daemon, stop := context.WithCancel(t.Context())
		q, _ := onThePrimary(daemon, func(
			ctx context.Context, _ string, _ verify.Request, _ func(verify.Progress),
		) (verify.Result, error) {
			<-ctx.Done()
			return verify.Result{}, ctx.Err()
		})
		_, err := q.Verify(t.Context(), api.VerifyRequest{Group: "db"}, func([]api.VerifyProgress) { stop() })
		if err == nil || !strings.Contains(err.Error(), "db1 was stopped or reloaded") {
			t.Errorf("got %v", err)
		}
	})
}

func TestAComparisonIsRefusedWithTheNextStep(t *testing.T) {
	setData := func(data arbiter.Data) func(*Databases, *snapshot.Snapshot) {
		return func(_ *Databases, s *snapshot.Snapshot) { s.Cluster.Record.Groups["db"] = arbiter.Group{Data: data} }
	}
	for want, change := range map[string]func(*Databases, *snapshot.Snapshot){
		"run this command on db1 or db2 or db3": func(_ *Databases, s *snapshot.Snapshot) {
			s.Group("db").Config.Member = false
		},
		"has no database": func(q *Databases, _ *snapshot.Snapshot) { q.Servers = nil },
		"cluster.tls": func(q *Databases, _ *snapshot.Snapshot) {
			q.Servers["db"] = Server{Keeper: &database.Keeper{}}
		},
		"has no primary": setData(arbiter.Data{}),
		"is detached":    setData(arbiter.Data{Primary: "db1", DetachedBy: "root"}),
		"has no replica": func(_ *Databases, s *snapshot.Snapshot) {
			s.Group("db").Config.Members = slices.Clone(s.Group("db").Config.Members[:1])
		},
	} {
		q, snap := onThePrimary(t.Context(), func(
			context.Context, string, verify.Request, func(verify.Progress),
		) (verify.Result, error) {
			return verify.Result{}, nil
		})
		change(q, snap)
		_, err := q.Verify(t.Context(), api.VerifyRequest{Group: "db"}, ignoreProgress)
		if e, is := errors.AsType[*api.Error](err); !is || e.Hint == "" || !strings.Contains(e.What+e.Hint, want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
