package daemon

import (
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Clock is MONOTONIC_RAW + (BOOTTIME - MONOTONIC): the raw rate of the hardware, which no time
// daemon slews, plus exactly the time that the machine was suspended. Go's own clock and timers do
// neither, so the loop reads this one at every decision. See clock_gettime(2).
func Clock() time.Duration { return ownClock.now(read) }

var ownClock rawClock

// rawClock saves system calls where hundreds of groups ask for the time in a row.
type rawClock struct {
	shown atomic.Int64 // the newest reading: no later one is older
	whole atomic.Pointer[wholeReading]
}

// wholeReading is the clock at a BOOTTIME.
type wholeReading struct{ boot, clock time.Duration }

// freshFor is how long BOOTTIME alone stands for the clock. It counts a suspension, too, and is
// slewed by a tenth at most, so a reading is off by 40 µs at worst, which never adds up.
const freshFor = 200 * time.Microsecond

func (c *rawClock) now(read func(int32) time.Duration) time.Duration {
	var now time.Duration
	last := c.whole.Load()
	if boot := read(unix.CLOCK_BOOTTIME); last != nil && boot-last.boot < freshFor {
		now = last.clock + boot - last.boot
	} else {
		now = suspended(read) + read(unix.CLOCK_MONOTONIC_RAW)
		if after := read(unix.CLOCK_BOOTTIME); after-boot < 4*near { // it was not interrupted
			c.whole.Store(&wholeReading{after, now})
		}
	}
	for {
		was := c.shown.Load()
		if int64(now) <= was {
			return time.Duration(was)
		}
		if c.shown.CompareAndSwap(was, int64(now)) {
			return now
		}
	}
}

const (
	near     = 5 * time.Microsecond // readings so near each other are as good as one
	attempts = 8                    // where the thread is interrupted between them
)

// suspended is BOOTTIME - MONOTONIC. The two can't be read at once, and whoever is interrupted in between would
// be wrong by as long as that takes; so one is read on both sides of the other, until they are near.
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
	// It never blocks, so the scheduler need not know: that would wake its monitor.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, uintptr(id), uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		panic(fmt.Sprintf("daemon: clock %d: %v", id, err)) // every supported kernel has them
	}
	return time.Duration(ts.Nano())
}
