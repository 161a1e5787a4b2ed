package vip

import (
	"log/slog"
	"math"
	"time"

	"github.com/solevip/solevip/vip/internal/guard"
)

const (
	// leastSlack allows for late ticks. If a hypervisor stalls the processor that counts ticks, the
	// others take over after five (MAX_STALLED_JIFFIES). That is 20 ms at Debian's 250 Hz.
	leastSlack = 30 * time.Millisecond
	mostSlack  = 200 * time.Millisecond
	// mostRetrySlack applies while mostSlack is too little, as with many addresses on a busy machine.
	mostRetrySlack = 8 * mostSlack
)

// armTiming computes timeouts that close the guard before a permit ends, although arming takes time
// and the kernel's clock may be slewed.
type armTiming struct {
	log   *slog.Logger
	clock func() time.Duration
	slew  func() (float64, error)

	slack     time.Duration // the expected duration of arming; it is subtracted from each timeout
	shortened bool          // timeouts are shortened because of the slew
	lateness  time.Duration // see Status.Lateness
	measured  bool          // lateness has a value
}

// entries returns the guard's entries in the order of the groups. Groups whose permits have too
// little time left get none, and are returned in short.
func (t *armTiming) entries(groups []*group) (entries []guard.Entry, short []*group) {
	count := 0
	for _, g := range groups {
		count += len(g.opened)
	}
	entries = make([]guard.Entry, 0, count)
	// A pool's renewals are quick, so the learnt slack may be too small for its members one by one.
	slack := max(t.slack, min(time.Duration(count)*guard.ArmCost, mostSlack))
	slew, err := t.readSlew()
	now := t.clock()
	for _, g := range groups {
		left := shorten(g.permit.Until()-now, slew, err)
		affordable := max(mostSlack, left/4) // the guard must stay open until the next renewal
		timeout := (left - min(slack, affordable)).Truncate(time.Millisecond)
		if timeout < guard.MinTimeout {
			short = append(short, g)
			continue
		}
		for _, s := range g.opened {
			entries = append(entries, guard.Entry{Subject: s, Timeout: timeout, Renew: now < g.openUntil})
		}
	}
	return entries, short
}

// readSlew reads the slew, and logs when the shortening of timeouts starts or stops.
func (t *armTiming) readSlew() (slew float64, err error) {
	slew, err = t.slew()
	short := shorten(time.Second, slew, err) < time.Second
	if short != t.shortened {
		t.shortened = short
		t.log.Info("the kernel's clock is or was being slewed; shortening the guard's timers to compensate", "now", short, "ppm", math.Round(slew*1e6), "error", err)
	}
	return slew, err
}

// adjust learns from how long arming took. The slack grows at once, and shrinks slowly.
func (t *armTiming) adjust(took time.Duration, late bool) {
	if late {
		t.slack = max(min(2*took, mostSlack), min(2*t.slack, mostRetrySlack))
		return
	}
	t.slack = max(t.slack*7/8, 2*took, leastSlack)
	t.slack = min(t.slack, mostSlack)
}

// recordLateness keeps the worst time from a permit's end until its guard closes.
func (t *armTiming) recordLateness(over time.Duration) {
	if !t.measured || over > t.lateness {
		t.lateness, t.measured = over, true
	}
}

const (
	many            = 64 // addresses; fewer are renewed with each permit
	sparePerAddress = 10 * time.Millisecond
	mostSpare       = 10 * time.Second
)

// spareLifetime returns how long an address may stay on its link after its permit. The kernel's
// cost of renewing grows with the number of addresses, quadratically for IPv6, so many addresses
// are renewed less often. That is safe only behind an owned guard, which keeps them silent even
// after this process has ended.
func spareLifetime(addresses int, owned bool) time.Duration {
	if !owned || addresses < many {
		return 0
	}
	return min(time.Duration(addresses)*sparePerAddress, mostSpare)
}
