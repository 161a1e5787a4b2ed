package conn

import "time"

const (
	burstFrom  = 8                    // packets in a row
	burstPause = 2 * time.Millisecond // a fifth of the shortest interval of adverts
)

// burst notices that many routers speak at once. A reader that woke for each packet would spend
// most of its time on waking.
type burst struct {
	packets int
	last    time.Time
}

// pause is how long to let packets gather after a read. A full batch has more behind it.
func (b *burst) pause(now time.Time, read int) time.Duration {
	if now.Sub(b.last) > 2*burstPause {
		b.packets = 0
	}
	if b.packets, b.last = min(b.packets+read, burstFrom), now; b.packets < burstFrom || read == batch {
		return 0
	}
	return burstPause
}
