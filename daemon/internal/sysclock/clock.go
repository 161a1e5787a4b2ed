package sysclock

import (
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Now is MONOTONIC_RAW + (BOOTTIME - MONOTONIC): the raw rate of the hardware, which no time daemon
// slews, plus exactly the time that the node was suspended. Go's own clock and timers have neither
// property, so the loop reads this clock at every decision. See clock_gettime(2).
func Now() time.Duration { return processClock.now(read) }

var processClock rawClock

// rawClock saves system calls where hundreds of groups ask for the time in a row.
type rawClock struct {
	newest atomic.Int64 // the newest reading: no later one is older
	full   atomic.Pointer[fullReading]
}

// fullReading is a reading of all three clocks, and the BOOTTIME at which it was taken.
type fullReading struct{ boot, clock time.Duration }

// freshFor is how long BOOTTIME alone extends a full reading. BOOTTIME counts a suspension too, and
// is slewed by a tenth at most. So a reading is off by 40 µs at worst, and the errors never add up.
const freshFor = 200 * time.Microsecond

func (c *rawClock) now(read func(int32) time.Duration) time.Duration {
	var now time.Duration
	last := c.full.Load()
	if boot := read(unix.CLOCK_BOOTTIME); last != nil && boot-last.boot < freshFor {
		now = last.clock + boot - last.boot
	} else {
		now = suspended(read) + read(unix.CLOCK_MONOTONIC_RAW)
		if after := read(unix.CLOCK_BOOTTIME); after-boot < 4*near { // it was not interrupted
			c.full.Store(&fullReading{after, now})
		}
	}
	for {
		was := c.newest.Load()
		if int64(now) <= was {
			return time.Duration(was)
		}
		if c.newest.CompareAndSwap(was, int64(now)) {
			return now
		}
	}
}

const (
	near     = 5 * time.Microsecond // readings this close count as simultaneous
	attempts = 8                    // the thread may be interrupted between readings
)

// suspended is BOOTTIME - MONOTONIC. The two can't be read at once, and an interruption between
// them would falsify the result. So MONOTONIC is read before and after BOOTTIME, until both
// readings are close.
func suspended(read func(clock int32) time.Duration) time.Duration {
	var best, offset time.Duration
	for try := range attempts {
		before := read(unix.CLOCK_MONOTONIC)
		boot := read(unix.CLOCK_BOOTTIME)
		width := read(unix.CLOCK_MONOTONIC) - before
		if try == 0 || width < best {
			best, offset = width, boot-before-width/2
		}
		if best <= near {
			break
		}
	}
	return offset
}

func read(id int32) time.Duration {
	var ts unix.Timespec
	// The call never blocks. A raw call avoids waking the scheduler's monitor.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, uintptr(id), uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic(fmt.Sprintf("daemon: clock %d: %v", id, err)) // every supported kernel has them
	}
	return time.Duration(ts.Nano())
}
