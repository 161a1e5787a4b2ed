package vip

import (
	"math"
	"time"
)

const (
	// littleSlew is the largest permanent correction that the kernel applies to a clock. The margin
	// covers it.
	littleSlew = 500e-6
	// mostSlew is the fastest slew of a time daemon (chrony: 83,333 ppm), plus littleSlew. Any slew
	// that has begun may reach it before the next reading.
	mostSlew = 0.084
)

// shorten returns the timeout for a kernel timer that must fire within d on a clock that isn't
// slewed. An error means that the slew is unknown.
func shorten(d time.Duration, slew float64, err error) time.Duration {
	if err == nil && !Slewed(slew) {
		return d
	}
	return d - time.Duration(float64(d)*min(max(math.Abs(slew), mostSlew), 1))
}

// Slewed reports whether the kernel's time is being corrected so fast that timeouts are shortened.
func Slewed(slew float64) bool { return math.Abs(slew) > littleSlew }
