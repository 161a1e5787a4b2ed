// Package sysclock reads the clock by which a node counts its leases, and measures how far the
// kernel's timers drift from it. It never sets a clock.
package sysclock

import (
	"math"
	"time"
)

// Never is the time of a timer that is not set.
const Never = time.Duration(math.MaxInt64)
