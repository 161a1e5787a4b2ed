//go:build !linux

package sysclock

import "time"

var begun = time.Now()

// Now is a monotonic clock, good enough to build and test on; the daemon itself needs Linux.
func Now() time.Duration { return time.Since(begun) }

// Slew is always 0, because only Linux reports it.
func Slew() (float64, error) { return 0, nil }
