package mysqlbase

import (
	"context"
	"slices"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
)

const (
	// unblockEvery is how often a take-over looks for sessions in its way. It ends them when it has
	// found itself blocked twice in a row, so a short query goes unharmed.
	unblockEvery = 200 * time.Millisecond
	// guessTime is how long it only ends the sessions that are likely to hold the lock.
	guessTime = 1500 * time.Millisecond
	// lockTime is how long it waits for the end of a lock that blocks no applier.
	lockTime = 5 * time.Second
)

// serverLocks are the names of the locks on the whole server, as a session that waits shows them.
var serverLocks = []string{"backup lock", "global read lock", "commit lock"}

// inTransaction begins a query for sessions by their transactions. InnoDB's status in MySQL leaves
// out those that only read. This table is a cache, which is renewed between two rounds.
const inTransaction = "SELECT trx_mysql_thread_id AS id FROM information_schema.innodb_trx WHERE "

// tableHolders finds the sessions with a lock on something that an applier waits for. A write to a
// table doesn't wait for its readers. The performance schema may be set to leave this table empty.
const tableHolders = `SELECT holder.processlist_id AS id FROM performance_schema.metadata_locks wanted
	JOIN performance_schema.threads applier ON applier.thread_id = wanted.owner_thread_id AND applier.name REGEXP 'slave|replica|rpl_parallel'
	JOIN performance_schema.metadata_locks held ON held.object_type = wanted.object_type AND held.object_schema = wanted.object_schema AND held.object_name <=> wanted.object_name
	JOIN performance_schema.threads holder ON holder.thread_id = held.owner_thread_id
	WHERE wanted.lock_status = 'PENDING' AND (wanted.lock_type <> 'SHARED_WRITE' OR held.lock_type <> 'SHARED_READ')`

// TakeOver runs apply on a replica, and meanwhile ends the clients' sessions that block its applier.
// It also ends the holders of a lock that would keep the server from opening, or from writing.
func (h *Host) TakeOver(ctx context.Context, c *Session, inTheWay Lock, apply func() error) error {
	watching, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.unblock(watching, inTheWay)
	}()
	defer func() { stop(); <-done }()
	if err := apply(); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < lockTime && ctx.Err() == nil; time.Sleep(pause) {
		if held, _ := inTheWay.Probe(ctx, c); !held { // the server has all writes, so it opens even if this fails
			break
		}
	}
	return nil
}

func (h *Host) unblock(ctx context.Context, inTheWay Lock) {
	var since time.Time // it is blocked
	for poll.Sleep(ctx, unblockEvery) {
		if err := h.unblockOnce(ctx, inTheWay, &since); err != nil && ctx.Err() == nil {
			h.o.Log.Debug("could not terminate the sessions that block the promotion", "error", err)
		}
	}
}

func (h *Host) unblockOnce(ctx context.Context, inTheWay Lock, since *time.Time) error {
	c, err := h.Session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	all, clients, err := h.threads(ctx, c)
	if err != nil {
		return err
	}
	clients = those(clients, func(t thread) bool { return t.command != "Killed" })
	lock, suspects := c.blockers(ctx, inTheWay, all, clients)
	switch {
	case lock == "":
		*since = time.Time{}
		return nil
	case since.IsZero():
		*since = time.Now()
		return nil
	case time.Since(*since) > guessTime && len(suspects) == 0:
		suspects = clients
	}
	for _, t := range suspects {
		h.o.Log.Warn("terminating a session that blocks the promotion", "session", t.String(), "lock", lock)
	}
	return c.disconnect(ctx, suspects)
}

// blockers names the lock that a take-over waits for, or "", and the clients that may hold it.
func (c *Session) blockers(ctx context.Context, inTheWay Lock, all, clients []thread) (lock string, suspects []thread) {
	for _, t := range those(all, thread.isApplier) {
		switch lock = t.awaitedLock(); {
		case lock == "":
		case lock == "row lock": // parallel appliers also wait for each other
			if suspects = c.shown(ctx, inTransaction+"trx_rows_locked > 0", clients); len(suspects) > 0 {
				return lock, suspects
			}
		case slices.Contains(serverLocks, lock):
			if suspects = c.shown(ctx, inTheWay.Holders, clients); len(suspects) > 0 {
				return lock, suspects
			}
			return lock, c.mayBackUp(ctx, clients)
		default:
			if suspects = c.shown(ctx, tableHolders, clients); len(suspects) > 0 {
				return lock, suspects
			}
			readers := c.shown(ctx, inTransaction+"trx_started < NOW()", clients)
			return lock, those(clients, func(t thread) bool { return slices.Contains(readers, t) || !t.idle() && t.busy > 0 })
		}
	}
	if holders, held, _ := c.holders(ctx, inTheWay, clients); held { // after an error the next round asks again
		return "backup lock", holders
	}
	return "", nil
}
