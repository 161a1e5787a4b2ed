package daemon

import (
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/daemon/internal/host"
	"github.com/solevip/solevip/daemon/internal/identity"
	"github.com/solevip/solevip/daemon/internal/rundir"
	"github.com/solevip/solevip/daemon/internal/sysclock"
)

// Clock reads the clock by which leases are counted. On Linux no time daemon slews it, and it
// includes the time that the node was suspended.
func Clock() time.Duration { return sysclock.Now() }

// Slew is how far the rate of the kernel's timers is from that of [Clock], in either direction. It
// is a fraction: 0.01 is 1 %.
func Slew() (float64, error) { return sysclock.Slew() }

// ErrInUse is the error of [Lock] and [LockName] when another daemon holds the lock.
var ErrInUse = host.ErrInUse

// Lock creates a directory if necessary, and locks it until unlock is called or the process ends.
func Lock(dir string) (unlock func() error, err error) { return host.LockDir(dir) }

// LockName makes this process the only one of a name in its network namespace, until release is called
// or the process ends. Unlike [Lock], it survives the removal of a directory.
func LockName(name string) (release func() error, err error) { return host.LockName(name) }

// LockMemory keeps this process from being swapped out. Child processes are not affected.
func LockMemory() error { return host.LockMemory() }

// TakeRealTime gives this process real-time priority, unless it was started with a special
// scheduling policy. Call it before the process runs any program.
func TakeRealTime() error { return host.TakeRealTime() }

// Home is the directories in which a daemon keeps state for later ones.
type Home struct {
	State string // survives a reboot
	Run   string // does not survive one; "" if there is none
}

// Identity returns the node's boot: the kernel's boot id (or kernel, if that isn't empty) and the
// incarnation in the state directory. That directory gets a new incarnation if it has none, was
// copied, or is now used in another network namespace. Call it with the state directory locked: two
// processes with one incarnation must never run.
func (h Home) Identity(node, kernel string) (arbiter.Boot, error) {
	return identity.Home(h).Identity(node, kernel)
}

// Disown makes the next daemon of this state directory a new incarnation. It is for a daemon that
// has found a running copy of itself.
func (h Home) Disown() error { return identity.Home(h).Disown() }

// Held names the groups that a daemon has up, or left up, by the files in its run directory.
func Held(runDir string) []string {
	var out []string
	for _, f := range rundir.Groups(runDir) {
		if f.Keeps(f.Boot, Clock()) {
			out = append(out, f.Group)
		}
	}
	return out
}
