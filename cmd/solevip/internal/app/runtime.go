package app

import (
	"os"
	"runtime"
	"runtime/debug"

	"github.com/solevip/solevip/config"
)

// ManyGroups is the number of groups from which garbage collection matters to a node.
const ManyGroups = 64

// TuneRuntime fits Go's runtime to the node's work.
func TuneRuntime(conf config.Config) {
	servesTenants := conf.ArbitersOnly()
	if servesTenants || len(conf.Groups) >= ManyGroups {
		collectLessOften()
	}
	if !servesTenants {
		limitProcessors()
	}
}

// collectLessOften trades memory for processor time, unless GOGC is set. Each collection scans the
// state of all groups or tenants, and delays their beats. With 2,000 tenant nodes, Go's default
// collected twice as often.
func collectLessOften() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(200)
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
