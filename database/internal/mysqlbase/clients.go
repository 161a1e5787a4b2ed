package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A thread is one session of the server, with its transaction in InnoDB.
type thread struct {
	id, user, host, command, state, statement string
	busy                                      time.Duration // with its command, in whole seconds
	transaction
}

// transaction is zero where a session has none.
type transaction struct {
	number   string
	age      time.Duration // in whole seconds
	writes   bool          // it has written or locked a row
	waits    bool          // for a row
	prepared bool
}

func (t thread) String() string { return fmt.Sprintf("session %s of %s@%s", t.id, t.user, t.host) }

func (t thread) idle() bool { return t.command == "Sleep" }

func (t thread) isApplier() bool { return t.user == "system user" }

// awaitedLock is the kind of lock that it waits for, or "".
func (t thread) awaitedLock() string {
	if t.waits {
		return cmp.Or(lockIn(t.state), "row lock")
	}
	return lockIn(t.state)
}

// threads lists the server's sessions, and apart from that the clients': those that aren't the
// server's own, a replica's or solevip's.
func (h *Host) threads(ctx context.Context, c *Session) (all, clients []thread, err error) {
	// The table innodb_trx is a cache that isn't renewed while somebody polls it.
	status, err := c.Row(ctx, "SHOW ENGINE INNODB STATUS")
	if err != nil {
		return nil, nil, err
	}
	rows, err := c.Rows(ctx, "SHOW PROCESSLIST")
	all, clients = h.parseThreads(rows, parseTransactions(status["status"]))
	return all, clients, err
}

// parseThreads takes the rows of the process list, and the open transactions by session.
func (h *Host) parseThreads(rows []map[string]string, open map[string]transaction) (all, clients []thread) {
	process := h.Find()
	for _, r := range rows {
		seconds, _ := strconv.Atoi(r["time"])
		t := thread{r["id"], r["user"], r["host"], r["command"], r["state"], r["info"], time.Duration(seconds) * time.Second, open[r["id"]]}
		if host, _, err := net.SplitHostPort(t.host); err == nil {
			t.host = host
		}
		all = append(all, t)
		switch {
		case t.isApplier() || t.user == "event_scheduler" || t.user == "unauthenticated user" || strings.HasPrefix(t.user, "solevip_"):
		case t.command == "Daemon" || strings.HasPrefix(t.command, "Binlog Dump") || h.Owns(t.id, process):
		default:
			clients = append(clients, t)
		}
	}
	return all, clients
}

var (
	transactionHead = regexp.MustCompile(`^(\S+), ACTIVE (\(PREPARED\) )?(\d+) sec`)
	transactionLock = regexp.MustCompile(`(?m)^(LOCK WAIT |ROLLING BACK |COMMITTING )?[1-9]\d* lock struct\(s\)`)
	transactionOf   = regexp.MustCompile(`(?m)^(?:MariaDB|MySQL) thread id (\d+),`)
)

// parseTransactions reads the active transactions in InnoDB's status, by session.
func parseTransactions(status string) map[string]transaction {
	out := map[string]transaction{}
	for _, text := range strings.Split(status, "\n---TRANSACTION ")[1:] {
		head, of := transactionHead.FindStringSubmatch(text), transactionOf.FindStringSubmatchIndex(text)
		if head == nil || of == nil {
			continue
		}
		locks := transactionLock.FindStringSubmatch(text[:of[0]]) // the client's statement follows
		seconds, _ := strconv.Atoi(head[3])
		// A transaction gets a number with its first write. Until then MariaDB shows an address, and
		// MySQL a number beyond 48 bits.
		_, err := strconv.ParseUint(head[1], 10, 48)
		out[text[of[2]:of[3]]] = transaction{
			number: head[1], age: time.Duration(seconds) * time.Second, prepared: head[2] != "",
			writes: err == nil && locks != nil, waits: locks != nil && locks[1] == "LOCK WAIT ",
		}
	}
	return out
}

// those are the threads of which something is true.
func those(threads []thread, is func(thread) bool) []thread {
	return slices.DeleteFunc(slices.Clone(threads), func(t thread) bool { return !is(t) })
}

// disconnect ends sessions, unless they are gone.
func (c *Session) disconnect(ctx context.Context, threads []thread) error {
	states := map[string]string{}
	for _, t := range threads {
		states[t.id] = t.state
	}
	return c.KillAll(ctx, states)
}

// wakeTime is how long [Session.KillAll] waits for a killed session to leave SLEEP(). It is as long as
// the stall that the wait avoids.
const wakeTime = 2 * time.Second

// userSleep is the state of a session in SLEEP(). It ends after the session has released the mutex.
const userSleep = "User sleep"

// KillAll disconnects sessions, which it takes with their states by id. All sessions in SLEEP() share
// one mutex, and MariaDB's KILL stalls for 2 s if the previous victim still holds that. So those end one
// after the other, and last.
func (c *Session) KillAll(ctx context.Context, states map[string]string) error {
	var sleepers []string
	for id, state := range states {
		if state == userSleep {
			sleepers = append(sleepers, id)
		} else if err := c.Kill(ctx, id); err != nil {
			return err
		}
	}
	for i, id := range sleepers {
		if i > 0 {
			c.awaitWaking(ctx, sleepers[i-1])
		}
		if err := c.Kill(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func (c *Session) awaitWaking(ctx context.Context, id string) {
	sleeps := func(s map[string]string) bool { return s["id"] == id && s["state"] == userSleep }
	for began := time.Now(); time.Since(began) < wakeTime; time.Sleep(time.Millisecond / 4) {
		if all, _ := c.Rows(ctx, "SHOW PROCESSLIST"); !slices.ContainsFunc(all, sleeps) {
			return // after an error, the next KILL fails too
		}
	}
}

// Kill disconnects a session, unless it is gone.
func (c *Session) Kill(ctx context.Context, id string) error {
	if err := c.Exec(ctx, "KILL "+id); err != nil && !Is(err, errNoSuchThread) {
		return err
	}
	return nil
}

// Interrupt ends a session's statement. A dump thread then closes its connection itself.
func (c *Session) Interrupt(ctx context.Context, id string) error { return c.Kill(ctx, "QUERY "+id) }

// HostOf cuts the port off a session's host. The server writes IPv6 without brackets.
func HostOf(thread map[string]string) string {
	return cmp.Or(thread["host"][:max(0, strings.LastIndexByte(thread["host"], ':'))], thread["host"])
}

// Resolve returns the addresses of such a host, or none.
func Resolve(ctx context.Context, host string) []netip.Addr {
	ctx, cancel := Soon(ctx, 700*time.Millisecond)
	defer cancel()
	all, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all
}

// End kills a session, and waits until it is gone.
func (c *Session) End(ctx context.Context, id string) error {
	if err := c.Kill(ctx, id); err != nil {
		return err
	}
	return Until(ctx, func() (bool, error) { return c.IsGone(ctx, id) })
}

// IsGone reports whether the server no longer lists a session. A failed query returns true with its error.
func (c *Session) IsGone(ctx context.Context, id string) (bool, error) {
	all, err := c.Rows(ctx, "SHOW PROCESSLIST")
	return !slices.ContainsFunc(all, func(s map[string]string) bool { return s["id"] == id }), err
}
