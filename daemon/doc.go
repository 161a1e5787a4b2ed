// Package daemon is the event loop of a node. It hands events to the state machines and performs
// their actions. It decides nothing about safety: package claim decides who may hold a group, vrrp
// what an advert means, and arbiter what a command does.
//
// This folder answers one question: what runs, and when? Beside the loop, it has what a node runs
// for its groups: health checks (health), hooks (hook), services (service), virtual servers
// (balance), notifications (notify) and metrics.
//
// One goroutine, the loop, owns every machine, so machines have no locks. Everything that blocks
// runs as a task, and posts its result back to the loop. The caller hands in the adapters for the
// ledger, the kernel and the network.
//
// [Daemon] (daemon.go, api.go) builds the layers below, and answers callers from other goroutines.
// Each layer calls only those that follow it:
//
//   - eventLoop (loop.go) starts and stops the work, and orders each turn.
//   - preemptor (failback.go) requests the switchovers of groups with preempt.
//   - reporter (report.go) takes snapshots, for the status, the verdicts and the findings.
//   - powerControl (power.go) tends power cycles, and fences that were left open.
//   - reload (reload.go) makes way for a new process.
//   - listener (listen.go) turns adverts, health checks and links' changes into events.
//   - loader (load.go) adds the groups, and drops leftovers.
//   - failsafe (failsafe.go) asks for promises, and gives them.
//   - stepper (step.go, perform.go) hands events to the machines, and performs their actions.
//   - proposer (propose.go) sends commands to the ledger, and stores its records.
//   - groupTable, group and router hold the machines.
//
// Each other concern is a package below internal, and none of them imports this one:
//
//   - snapshot defines copies of the loop's state. fitness, failback, status, alert and operator read
//     those.
//   - runner, ledger, fencer, feeder, kernelq, announce, conflict and rundir perform its effects.
//   - grouplog logs the stages of a takeover or a release.
//   - history and confdiff prepare what a node publishes about itself.
//   - mailbox, timerheap and sysclock are the loop's inbox, timers and clock.
//   - host and identity serve the process before the loop exists.
package daemon
