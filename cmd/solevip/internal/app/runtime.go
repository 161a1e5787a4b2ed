package app

import (
	"context"
	"os"
	"runtime"
	"sync"

	"github.com/solevip/solevip/config"
)

// TuneRuntime fits Go's runtime to the node's work, until stop is called.
func TuneRuntime(conf config.Config) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	switch {
	case conf.ArbitersOnly(): // those serve thousands of clusters
		wg.Go(func() { collectInBackground(ctx) })
	case len(conf.Groups) >= ManyGroups:
		collectLessOften()
		fallthrough
	default:
		limitProcessors()
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// mostProcessors is as many as a node can use: its loop, the kernel's worker, the ledger, the rest.
const mostProcessors = 4

// limitProcessors keeps the Go runtime from spreading over every core of a database server, unless
// GOMAXPROCS says otherwise. Each core would cost a cache of memory, and a thread that collects
// garbage at real-time priority.
func limitProcessors() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) > mostProcessors {
		runtime.GOMAXPROCS(mostProcessors)
	}
}
