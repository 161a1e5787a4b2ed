package postgresql

import (
	"strconv"
	"sync"
	"time"
)

// A writer sends its log in whole pages, so it may die in the middle of a record. The standby has
// then received more than it can ever apply. No commit lies in or behind such a record.

// walPage is the size of the log's pages; a larger wal_block_size is a multiple of it.
const walPage = 8192

// torn remembers since when a standby without a receiver has rested short of what it received.
type torn struct {
	mu           sync.Mutex
	at, received string
	since        time.Time
}

// endsTorn reports whether the log ends in such a record: the standby has searched its disk again
// since it came to rest, and found nothing to apply.
func (t *torn) endsTorn(now time.Time, f facts) bool {
	received, err := parseLSN(f.row["received"])
	if err != nil || received%walPage != 0 || f.receiver != nil || f.applied() || f.activity["startup"] != "RecoveryRetrieveRetryInterval" {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at != f.row["at"] || t.received != f.row["received"] {
		t.at, t.received, t.since = f.row["at"], f.row["received"], now
	}
	ms, _ := strconv.Atoi(f.set["wal_retrieve_retry_interval"])
	return now.Sub(t.since) > time.Duration(ms)*time.Millisecond+time.Second
}
