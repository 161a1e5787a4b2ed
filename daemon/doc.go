// Package daemon is the event loop of a node. It hands events to the state machines and performs
// their actions. It decides nothing about safety: package claim decides who may hold a group, vrrp
// what an advert means, and arbiter what a command does.
//
// One goroutine, the loop, owns every machine, so machines have no locks. Everything that blocks
// runs as a task, and posts its result back to the loop. The caller hands in the adapters for the
// ledger, the kernel and the network.
//
// Only the methods of [Daemon] can reach all state:
//
//   - daemon.go builds, starts and stops the loop.
//   - loop.go hands events to the machines.
//   - perform.go performs their actions.
//   - reload.go makes way for a new process.
//   - api.go answers callers from other goroutines, and takes the snapshots.
//
// Each other concern is a package below internal, and none of them imports this one:
//
//   - snapshot defines copies of the loop's state. fitness, status, alert and operator work from those.
//   - ledger, fencer, feeder, kernelq, announce, conflict and rundir carry out the loop's effects.
//   - history and confdiff prepare what a node publishes about itself.
//   - mailbox, timerheap and sysclock are the loop's inbox, timers and clock.
//   - host and identity serve the process before the loop exists.
package daemon
