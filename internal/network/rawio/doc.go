// Package rawio reads and writes a TCP or unix socket without notifying Go's scheduler.
//
// An ordinary system call wakes the runtime's monitor thread, which then polls every 20 µs until
// the process is idle again. On a node that mostly sleeps, that costs more than a heartbeat itself.
// The monitor is there for calls that block, and Go's sockets never do. Waiting, deadlines and
// closing remain the work of package net.
package rawio
