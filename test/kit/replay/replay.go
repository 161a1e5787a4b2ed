// Package replay makes a history in virtual time the same each time that its seed is played.
//
// Go chooses at random among the ready cases of a select, among timers of one instant, and where a
// map's iteration begins. It also preempts goroutines by the real clock. No program can switch that
// off, so these tests run on a runtime that is patched, by go's -overlay, to draw its choices from
// the seed and to preempt nobody. The installed Go stays as it is, and so does the product.
//
// A history replays only with the same source and release of Go. It must not use the real network
// or real timers, or iterate over a large map with pointers as keys.
package replay

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"runtime/pprof"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

const (
	// garbageLimit is the heap beyond which it is collected before the next history. A collection
	// during one would change the order of its goroutines.
	garbageLimit = 96 << 20
	// memoryLimit is where the collector runs after all: a history that gets there has run away.
	memoryLimit = 4 << 30
)

// Unseeded says why this program's histories may differ from run to run. It is nil if they don't.
var Unseeded error

// Main is the TestMain of a package with histories. With -run, with a -sim flag and in "make
// test-all", it builds the package again on the seeded runtime, and runs that program instead.
// Otherwise, or if that fails, it runs the tests as they are, and sets [Unseeded]. The functions in
// after run when the tests have ended.
func Main(m *testing.M, after ...func()) {
	flag.Parse()
	runtime.GOMAXPROCS(1)
	_ = os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",tracebacklabels=1") // a panic names its test and seed
	debug.SetGCPercent(400)                                             // a history is short, and leaves little behind
	switch {
	case seeded:
		removeProgram()
		debug.SetGCPercent(-1)
		debug.SetMemoryLimit(memoryLimit)
	case requested(flag.CommandLine):
		Unseeded = restartSeeded()
		fmt.Fprintf(os.Stderr, "a seed may not replay in this run: %v\n", Unseeded)
	default:
		Unseeded = ErrNotRequested
	}
	code := m.Run()
	for _, f := range after {
		f()
	}
	os.Exit(code)
}

// Run is [synctest.Test], with the runtime's choices and all random numbers drawn from a seed. Only
// one may be under way at a time.
func Run(t *testing.T, seed uint64, history func(*testing.T)) {
	t.Helper()
	if seeded && heapSize() > garbageLimit {
		runtime.GC()
	}
	pprof.Do(t.Context(), pprof.Labels("test", t.Name(), "seed", fmt.Sprint(seed)), func(context.Context) {
		begin(seed)
		defer end()
		synctest.Test(t, func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			history(t)
		})
	})
}

func heapSize() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
