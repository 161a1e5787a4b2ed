package mysqlbase

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
	"github.com/solevip/solevip/internal/host/sleep"
)

// Lock is a kind of lock that backups take on the whole server.
type Lock struct {
	// Holders is a query for the ids of the sessions that hold it, or wait for it. The server may
	// lack that table, or leave it empty.
	Holders string
	// Probe finds out in any case whether it is held, and leaves nothing behind.
	Probe func(context.Context, *Session) (held bool, err error)
}

// Blocked is a [Lock.Probe] by statements that wait for the lock. Their table need not exist.
func Blocked(statements ...string) func(context.Context, *Session) (bool, error) {
	return func(ctx context.Context, c *Session) (bool, error) {
		err := c.Do(ctx, statements...)
		if Is(err, ErrLockWait) || Missing(err) {
			return !Missing(err), nil
		}
		c.spent = c.spent || err != nil && !Refused(err) // it may have got the lock, and not released it
		return false, err
	}
}

// holders finds the clients that hold a lock, or else those that may. It may be held although there are none.
func (c *Session) holders(ctx context.Context, l Lock, clients []thread) (out []thread, held bool, err error) {
	if out = c.shown(ctx, l.Holders, clients); len(out) > 0 {
		return out, true, nil
	}
	if held, err = l.Probe(ctx, c); !held {
		return nil, false, err
	}
	return c.mayBackUp(ctx, clients), true, nil
}

// shown are the clients that a query names by id. Without an answer there are none.
func (c *Session) shown(ctx context.Context, query string, clients []thread) []thread {
	rows, _ := c.Rows(ctx, query)
	return those(clients, func(t thread) bool {
		return slices.ContainsFunc(rows, func(r map[string]string) bool { return r["id"] == t.id })
	})
}

// mayBackUp are the clients whose account has a right to lock the server, other than by a role.
func (c *Session) mayBackUp(ctx context.Context, clients []thread) []thread {
	rows, _ := c.Rows(ctx, "SELECT grantee FROM information_schema.user_privileges WHERE privilege_type IN ('RELOAD', 'FLUSH_TABLES', 'BACKUP_ADMIN')") // it is only a guess
	return those(clients, func(t thread) bool {
		return slices.ContainsFunc(rows, func(r map[string]string) bool { return strings.HasPrefix(r["grantee"], "'"+t.user+"'@") })
	})
}

// Backup names the session that holds a lock, or is "" while none does. It doesn't guess, so the
// text stays while the lock does.
func (h *Host) Backup(ctx context.Context, c *Session, l Lock) (string, error) {
	if held, err := l.Probe(ctx, c); !held {
		return "", err
	}
	_, clients, err := h.threads(ctx, c)
	return oneOf(c.shown(ctx, l.Holders, clients)), err
}

// EndUnmarked disconnects the clients that don't hold the user lock whose name is mark and their id.
// It spares a session that may belong to a backup or a dump, or is still logging in, and returns the
// ids of those. With such ids, it considers no others, and ends only idle ones, which commit nothing.
func (m Mover) EndUnmarked(ctx context.Context, c *Session, mark string, only []string) (spared []string, err error) {
	all, clients, err := m.Host.threads(ctx, c)
	if err != nil {
		return nil, err
	}
	isMeant := func(t thread) bool { return only == nil || slices.Contains(only, t.id) }
	for _, t := range those(all, func(t thread) bool { return isMeant(t) && t.user == "unauthenticated user" }) {
		spared = append(spared, t.id)
	}
	if clients, err = c.unmarked(ctx, those(clients, isMeant), mark); err != nil || len(clients) == 0 {
		return spared, err
	}
	var backups []thread
	if held, _ := m.Backup.Probe(ctx, c); held { // a backup has further sessions, which hold no lock
		backups = c.mayBackUp(ctx, clients)
	}
	for _, t := range clients {
		if slices.Contains(backups, t) || t.age > 0 || !t.idle() && (t.busy > 0 || only != nil) {
			spared = append(spared, t.id)
		} else if err := c.Kill(ctx, t.id); err != nil {
			return spared, err
		}
	}
	return spared, nil
}

func (c *Session) unmarked(ctx context.Context, clients []thread, mark string) ([]thread, error) {
	if len(clients) == 0 {
		return nil, nil
	}
	var holders []string
	for _, t := range clients {
		holders = append(holders, "IS_USED_LOCK("+Quote(mark+t.id)+")")
	}
	row, err := c.Row(ctx, "SELECT CONCAT_WS(' ', "+strings.Join(holders, ", ")+") AS ids")
	marked := strings.Fields(row["ids"])
	return those(clients, func(t thread) bool { return !slices.Contains(marked, t.id) }), err
}

// oneOf names the session that holds a lock, as far as the server shows it.
func oneOf(suspects []thread) string {
	var names []string
	for _, t := range suspects[:min(len(suspects), 3)] {
		names = append(names, t.String())
	}
	if len(suspects) == 0 || len(suspects) > len(names) {
		names = append(names, "another session")
	}
	return strings.Join(names, " or ")
}

const (
	// unblockEvery is how often a promotion looks for sessions in its way. It ends them when it has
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
// It also ends the holders of a lock that would block the promotion, or later writes.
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
	for began := time.Now(); time.Since(began) < lockTime && ctx.Err() == nil; time.Sleep(poll.Longest) {
		if held, _ := inTheWay.Probe(ctx, c); !held { // the server has all writes, so it is promoted even if this fails
			break
		}
	}
	return nil
}

func (h *Host) unblock(ctx context.Context, inTheWay Lock) {
	var since time.Time // it is blocked
	for sleep.For(ctx, unblockEvery) {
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

// blockers names the lock that a promotion waits for, or "", and the clients that may hold it.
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
