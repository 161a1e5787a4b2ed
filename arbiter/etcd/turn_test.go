package etcd

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestARenewalWaitsALittleAndThenComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, begun := newTurns(), time.Now()
		at := func(what string, want time.Duration) {
			if got := time.Since(begun); got != want {
				t.Errorf("%s began after %v, want %v", what, got, want)
			}
		}
		small := turns.batch(t.Context(), 2)
		turns.beginRenewal(t.Context(), time.Second)()
		at("a beat beside a small batch", 0)
		small()
		large := turns.batch(t.Context(), 1000)
		time.AfterFunc(time.Second, turns.beginRenewal(t.Context(), time.Second))
		large()
		turns.batch(t.Context(), 1)()
		at("a beat beside a large batch, and then a single command,", time.Second)
		turns.batch(t.Context(), 1000)()
		at("the next batch", 2*time.Second)
	})
}
