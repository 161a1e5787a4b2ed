package postgresql

import (
	"context"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// A writer sends its log in whole pages, so it may die in the middle of a record. The standby has
// then received more than it can ever apply. No commit lies in or behind such a record.

// torn remembers since when a standby without a receiver has rested short of what it received.
type torn struct {
	mu           sync.Mutex
	at, received string
	since        time.Time
	searches     int // of its disk since then, as far as they were seen
}

// searchesEnough is how many searches must have found nothing.
const searchesEnough = 3

// restsShort reports whether a standby without a receiver rests before the end of a page that it received.
func (f facts) restsShort() bool {
	received, err := wal.ParseLSN(f.row["received"])
	return err == nil && received%wal.PageSize == 0 && f.receiver == nil && !f.applied() && f.activity["startup"] == "RecoveryRetrieveRetryInterval"
}

// endsTorn reports whether the log ends in such a record: the standby has searched its disk again
// since it came to rest, and found nothing to apply.
func (t *torn) endsTorn(now time.Time, f facts) bool {
	if !f.restsShort() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at != f.row["at"] || t.received != f.row["received"] {
		t.at, t.received, t.since, t.searches = f.row["at"], f.row["received"], now, 0
	}
	ms, _ := strconv.Atoi(f.set["wal_retrieve_retry_interval"])
	return t.searches >= searchesEnough || now.Sub(t.since) > time.Duration(ms)*time.Millisecond+time.Second
}

// searchAgain has a standby that rests short search its disk now. SIGHUP ends the rest of its startup
// process, which reads pg_wal before the next one: see WaitForWALToBecomeAvailable in the server.
// Where that process can't be seen, only time shows that it has searched.
func (c *session) searchAgain(ctx context.Context, f facts) {
	applier := c.s.kernel().Child(f.activity["applier"])
	if !applier.Runs() || applier.Signal(syscall.SIGHUP) != nil {
		return
	}
	rests := poll.Briefly(ctx, 5*pause, func() (bool, error) {
		sleep := postmaster.SleepOf(applier)
		r, err := c.Row(ctx, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'")
		return err != nil || r != nil && sleep.Lasts(), err
	})
	t := &c.s.torn
	t.mu.Lock()
	defer t.mu.Unlock()
	if rests && t.at == f.row["at"] && t.received == f.row["received"] {
		t.searches++
	}
}
