package config

import "time"

// Timing holds the protocol's times, which all follow from the ledger's ttl and margin.
type Timing struct {
	TTL           time.Duration // how long a beat's grant lasts, from before it was sent
	Margin        time.Duration // the addresses are down this long before the grant ends
	RenewInterval time.Duration // between two renewals
	Heartbeat     time.Duration // of the ledger's leader; an election takes at most four
	Takeover      time.Duration // how long a challenger waits for a holder's next beat
}

const (
	longestTTL      = time.Minute
	shortHeartbeat  = 50 * time.Millisecond // every heartbeat is a multiple of this
	usualHeartbeat  = 500 * time.Millisecond
	longHeartbeat   = 2 * time.Second
	usualMargin     = 250 * time.Millisecond // the heartbeat leaves room for this margin
	electionTakes   = 4                      // heartbeats, at worst
	clockRatesApart = 1                      // per cent, at most, between two nodes
)

// defaultMargin covers a late expiry of the kernel's guard, and the time to read the clocks.
func defaultMargin(ttl time.Duration) time.Duration {
	return (50*time.Millisecond + ttl/60).Round(time.Millisecond)
}

// timingOf computes the times. An election must fit between a beat that just missed the old leader
// and the removal of the addresses. Up to a ttl of 3 s the heartbeat is the longest that allows
// this. Beyond that it grows by a tenth of the ttl, if the margin leaves room: a long ttl is for a
// slow network, where an election may need a second round.
func timingOf(ttl, margin time.Duration) Timing {
	t := Timing{TTL: ttl, Margin: margin, RenewInterval: ttl / 4, Takeover: ttl + ttl*clockRatesApart/100 + margin}
	fits := (t.TTL - t.RenewInterval - usualMargin) / electionTakes
	t.Heartbeat = min(fits.Truncate(shortHeartbeat), usualHeartbeat)
	if t.Heartbeat == usualHeartbeat {
		longer := min(ttl/10+200*time.Millisecond, t.Slack()/electionTakes, longHeartbeat)
		t.Heartbeat = max(usualHeartbeat, longer.Truncate(shortHeartbeat))
	}
	return t
}

// Slack is the rest of a lease when a beat is due, less the margin. An election or a demote hook
// may take this long before the addresses must go down.
func (t Timing) Slack() time.Duration { return t.TTL - t.RenewInterval - t.Margin }

// ttlFor returns the shortest ttl, in tenths of a second, that leaves the given slack with the
// default margin.
func ttlFor(slack time.Duration) time.Duration {
	ttl := 600 * time.Millisecond
	for timingOf(ttl, defaultMargin(ttl)).Slack() < slack {
		ttl += 100 * time.Millisecond
	}
	return ttl
}
