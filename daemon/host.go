package daemon

import (
	"time"

	"github.com/solevip/solevip/daemon/internal/host"
	"github.com/solevip/solevip/daemon/internal/sysclock"
)

// Clock reads the clock by which leases are counted. On Linux no time daemon slews it, and it
// includes the time that the node was suspended.
func Clock() time.Duration { return sysclock.Now() }

// Slew is how far the rate of the kernel's timers is from that of [Clock], in either direction. It
// is a fraction: 0.01 is 1 %.
func Slew() (float64, error) { return sysclock.Slew() }

// ErrInUse is the error of [Lock] and [Alone] when another daemon holds the lock.
var ErrInUse = host.ErrInUse

// Lock creates a directory if necessary, and locks it until unlock is called or the process ends.
func Lock(dir string) (unlock func() error, err error) { return host.LockDir(dir) }

// Alone makes this process the only one of a name in its network namespace, until release is called
// or the process ends. Unlike [Lock], it survives the removal of a directory.
func Alone(name string) (release func() error, err error) { return host.LockName(name) }

// LockMemory keeps this process from being swapped out. Child processes are not affected.
func LockMemory() error { return host.LockMemory() }

// TakeRealTime gives this process real-time priority, unless it was started with a special
// scheduling policy. Call it before the process runs any program.
func TakeRealTime() error { return host.TakeRealTime() }
