package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func untilCancelled(ctx context.Context) { <-ctx.Done() }

func TestALaneRunsOneJobOfEachName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lane Lane
		starts := func(name string) bool {
			_, started := lane.Start(t.Context(), name, untilCancelled)
			return started
		}
		if !starts("evict") || starts("evict") || !starts("confirm") {
			t.Error("a name runs twice, or blocks another")
		}
		if !lane.Stop(t.Context()) || !starts("evict") {
			t.Error("a lane that was stopped starts no job")
		}
		if lane.Close(); starts("evict") || lane.Running("evict") != nil {
			t.Error("a closed lane runs a job")
		}
	})
}

func TestARequestPreemptsOnlyTheStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New()
		defer r.Stop()
		r.Role.TryAcquire()
		r.Role.Start(t.Context(), untilCancelled, r.Role.Release)
		r.Upkeep.Start(t.Context(), "evict", untilCancelled)
		if r.Role.TryAcquire() || !r.Role.Preempt(t.Context()) {
			t.Fatal("the step doesn't own the lane, or keeps it")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if r.Role.Preempt(ctx) || r.Upkeep.Running("evict") == nil {
			t.Error("a request has preempted another request, or the upkeep")
		}
	})
}

func TestACacheDoesNotWaitTwiceForADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lane Lane
		defer lane.Close()
		var cache Cache[int]
		q := Query{Name: "read", Every: time.Minute, Limit: 2 * time.Second, Wait: time.Second}
		cache.Get(t.Context(), &lane, q, func(context.Context) (int, error) { return 7, nil })
		for i, waits := range []time.Duration{0, q.Wait, 0} { // not due; the first attempt; the second
			began := time.Now()
			got := cache.Get(t.Context(), &lane, q, func(ctx context.Context) (int, error) { <-ctx.Done(); return 0, ctx.Err() })
			if got != 7 || time.Since(began) != waits {
				t.Errorf("call %d returns %d after %v", i, got, time.Since(began))
			}
			time.Sleep(q.Every)
		}
	})
}
