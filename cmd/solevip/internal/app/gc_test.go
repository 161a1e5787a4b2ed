package app

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

func metric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

var garbage []byte

func TestArbitersCollectBeforeTheRuntimeMust(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for _, row := range []struct {
		name, gogc  string
		times       uint64 // as much garbage as is in use
		collections uint64
	}{
		{"little garbage stays", "", 1, 0},
		{"much is collected", "", 3, 1},
		{"unless the user chose", "off", 3, 0},
	} {
		t.Setenv("GOGC", row.gogc)
		synctest.Test(t, func(t *testing.T) {
			inUse := make([]byte, 32<<20)
			runtime.GC()
			before := metric("/gc/cycles/forced:gc-cycles")
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go collectInBackground(ctx)
			synctest.Wait()
			garbage = make([]byte, row.times*metric("/gc/heap/live:bytes"))
			garbage = nil
			time.Sleep(3 * time.Second)
			if got := metric("/gc/cycles/forced:gc-cycles") - before; got != row.collections {
				t.Errorf("%s: %d collections", row.name, got)
			}
			runtime.KeepAlive(inUse)
		})
	}
}
