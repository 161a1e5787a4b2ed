package claim_test

import (
	"testing"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
)

// feeds lists when a watchdog that is armed at start is fed, if the last beat was sent at 0.
func feeds(lease, timeout, start time.Duration) []time.Duration {
	w := claim.NewWatchdog(lease, timeout, lease)
	w.Step(start, claim.Need{Permit: true, Grip: true})
	w.Step(start, claim.Opened{Device: claim.Device{Timeout: timeout, Hard: true}})
	fed := []time.Duration{start}
	for at, ok := w.Wake(); ok; at, ok = w.Wake() {
		at += time.Millisecond // timers are late
		if len(w.Step(at, claim.Ticked{})) > 0 {
			w.Step(at, claim.Fed{})
			fed = append(fed, at)
		}
	}
	return fed
}

func TestTheWatchdogResetsNoEarlierThanItMust(t *testing.T) {
	for lease := 2 * time.Second; lease <= time.Minute; lease += 500 * time.Millisecond {
		timeout := (lease / 2).Truncate(time.Second)
		for start := time.Duration(0); start < claim.RenewInterval(lease); start += 70 * time.Millisecond {
			fed := feeds(lease, timeout, start)
			if reset := fed[len(fed)-1] + timeout; reset > lease || reset < lease-50*time.Millisecond {
				t.Fatalf("ttl %v, armed at %v: reset at %v, want it in the lease's last 50ms", lease, start, reset)
			}
			for i := 1; i < len(fed); i++ {
				if pause := fed[i] - fed[i-1]; pause > 251*time.Millisecond {
					t.Fatalf("ttl %v: a stall of %v resets a watchdog of %v", lease, timeout-pause, timeout)
				}
			}
		}
	}
}
