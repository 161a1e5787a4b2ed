package main

import (
	"os"
	"runtime"
	"runtime/debug"
)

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

const manyGroups = 64

// collectLessOften trades memory for processor time, unless GOGC says otherwise. Each collection
// scans what thousands of connections or [manyGroups] keep, and delays their beats.
func collectLessOften() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(200)
	}
}
