package main

import (
	"os"
	"runtime"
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
