package sysclock

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestClockOfAnInterruptedThread reads the clocks of a machine that was suspended for an hour, and
// is interrupted after some of the readings.
func TestClockOfAnInterruptedThread(t *testing.T) {
	const hour, tick = time.Hour, 100 * time.Nanosecond
	for name, interrupted := range map[string][]int{
		"not at all":                       nil,
		"before BOOTTIME":                  {1},
		"after BOOTTIME":                   {2},
		"again and again":                  {1, 2, 4, 5, 7, 8},
		"between one attempt and the next": {3},
	} {
		t.Run(name, func(t *testing.T) {
			now, n := time.Minute, 0
			got := suspended(func(clock int32) time.Duration {
				n++
				at := now
				now += tick
				for _, i := range interrupted {
					if n == i {
						now += 200 * time.Millisecond
					}
				}
				if clock == unix.CLOCK_BOOTTIME {
					return at + hour
				}
				return at
			})
			if off := (got - hour).Abs(); off > near {
				t.Errorf("off by %v", off)
			}
		})
	}
}

func TestClockKeepsTheRawRateAndSeesEachSuspension(t *testing.T) {
	for _, slewed := range []time.Duration{90, 110} { // percent
		var c rawClock
		var raw, asleep time.Duration
		calls := 0
		read := func(clock int32) time.Duration {
			if calls++; calls%1001 == 0 {
				raw += time.Millisecond // an interruption
			}
			raw += 100
			return map[int32]time.Duration{unix.CLOCK_MONOTONIC_RAW: raw, unix.CLOCK_MONOTONIC: raw * slewed / 100, unix.CLOCK_BOOTTIME: raw*slewed/100 + asleep}[clock]
		}
		const readings, allowed = 20000, 40 * time.Microsecond
		for i := range readings {
			if raw += 5 * time.Microsecond; i%777 == 0 {
				asleep += time.Hour
			}
			from := raw + asleep
			if got := c.now(read); got < from-allowed || got > raw+asleep+allowed {
				t.Fatalf("at %d %%, reading %d is off by %v", slewed, i, got-from)
			}
		}
		if calls > readings*3/2 {
			t.Errorf("%d system calls for %d readings", calls, readings)
		}
	}
}

func TestClockGoesForward(t *testing.T) {
	if a, b := Now(), Now(); a <= 0 || b < a {
		t.Errorf("%v, then %v", a, b)
	}
}
