package tier

import "time"

// hangMargin is longer than any delay that a busy machine causes.
const hangMargin = time.Minute

// Limit returns the upper bound to enforce on a duration of real time. "make test-all" needs an
// idle machine, and enforces the bound as given. The other tiers only guard against a hang.
func Limit(bound time.Duration) time.Duration {
	if Exhaustive() {
		return bound
	}
	return bound + hangMargin
}
