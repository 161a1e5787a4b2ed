package replstate

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/postmaster"
)

// TornWatch detects WAL that ends in a torn record. A primary sends whole pages, so it may die in
// the middle of a record. The standby has then received more than it can ever apply, but no commit
// lies in or after that record. The zero value is ready.
type TornWatch struct {
	mu           sync.Mutex
	at, received string
	since        time.Time // when the standby became idle at these positions
	searches     int       // how many searches of pg_wal were observed since then
}

// searchesEnough is how many searches must have found nothing.
const searchesEnough = 3

// endsTorn reports whether the WAL ends in a torn record: since the standby became idle, it has
// searched pg_wal again and found nothing to apply.
func (t *TornWatch) endsTorn(now time.Time, f Facts) bool {
	if !f.IdlesShort() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at != f.Server["at"] || t.received != f.Server["received"] {
		t.at, t.received, t.since, t.searches = f.Server["at"], f.Server["received"], now, 0
	}
	ms, _ := strconv.Atoi(f.Settings["wal_retrieve_retry_interval"])
	return t.searches >= searchesEnough || now.Sub(t.since) > time.Duration(ms)*time.Millisecond+time.Second
}

// SearchAgain makes a standby that idles short search pg_wal now. SIGHUP wakes its startup process,
// which reads pg_wal before it sleeps again: see WaitForWALToBecomeAvailable in the server. If that
// process is not visible, only the passing of time shows that it has searched.
func (t *TornWatch) SearchAgain(ctx context.Context, c pgsql.Querier, server postmaster.Of, f Facts) {
	applier := server.Child(f.Activity["applier"])
	if !applier.Runs() || applier.Signal(syscall.SIGHUP) != nil {
		return
	}
	rests := poll.Briefly(ctx, 5*poll.Longest, func() (bool, error) {
		sleep := postmaster.SleepOf(applier)
		r, err := c.Row(ctx, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'")
		return err != nil || r != nil && sleep.Lasts(), err
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	if rests && t.at == f.Server["at"] && t.received == f.Server["received"] {
		t.searches++
	}
}

// RestoreTime is how long a failover waits for one run of restore_command.
const RestoreTime = 2 * time.Second

// RestoreWatch detects a run of restore_command that began before the archive was blocked, and
// still goes on. The zero value is ready.
type RestoreWatch struct {
	command      local.Process
	since, asked time.Time
}

// Hangs reports whether the same run has been seen for [RestoreTime].
func (w *RestoreWatch) Hangs(now time.Time, f Facts) bool {
	if f.Settings["restore_command"] != autoconf.NoArchive || now.Sub(w.asked) < 10*poll.Longest {
		return false
	}
	applier, _ := strconv.Atoi(f.Activity["applier"])
	if p := postmaster.Command(applier); p != w.command || !p.Runs() || strings.Contains(postmaster.Title(p), autoconf.NoArchive) {
		w.command, w.since = p, now
	}
	w.asked = now
	return now.Sub(w.since) >= RestoreTime
}
