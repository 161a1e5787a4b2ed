package mysqlbase

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/host/sleep"
)

// The server accepts any replica's acknowledgement, and a former standby reconnects by itself. So
// the primary locks that member's accounts, outside the binary log. The same statement sets a tag that
// identifies the member, so a new daemon or a copy of the data knows which locks are solevip's. The
// tag is a limit on updates: both servers store one, and these accounts update nothing.
const (
	LeastTag = 1 << 30 // a smaller limit is no tag
	lockWith = " WITH MAX_UPDATES_PER_HOUR %s ACCOUNT LOCK"

	errLockedMariaDB, errLockedMySQL = 4151, 3118
	// daemonSchema distinguishes a daemon's sessions on another server from those of its replica.
	daemonSchema = "information_schema"
	ledgerTime   = 10 * time.Second // how long the ledger may take to name a proved standby
)

func tagOf(m dbstate.Peer) string {
	return fmt.Sprint(LeastTag + crc32.ChecksumIEEE([]byte(m.Node))%LeastTag)
}

// roster knows which members may acknowledge.
type roster struct {
	expected atomic.Pointer[dbstate.Expected]
	nominee  atomic.Pointer[dbstate.Peer] // from the start of its proof until the ledger names it
	settled  atomic.Value                 // the server process and the rivals with which [Host.LetIn] last succeeded
}

// Expect takes what the ledger says.
func (r *roster) Expect(e dbstate.Expected) {
	r.expected.Store(&e)
	if nominee := r.nominee.Load(); nominee != nil && *nominee == e.Standby {
		r.nominee.CompareAndSwap(nominee, nil)
	}
}

// Expected returns that. The caller must not change it.
func (r *roster) Expected() *dbstate.Expected {
	return cmp.Or(r.expected.Load(), new(dbstate.Expected))
}

// Replacing reports whether several members may acknowledge, because the ledger names no standby.
func (r *roster) Replacing() bool {
	e := r.Expected()
	return e.Standby.Node == "" && len(e.MayAcknowledge) > 0
}

// Rivals returns the standby or nominee, if there is one, and the others that may acknowledge beside it.
func (r *roster) Rivals() (standby dbstate.Peer, rivals []dbstate.Peer) {
	standby = *cmp.Or(r.nominee.Load(), &r.Expected().Standby)
	return standby, slices.DeleteFunc(slices.Clone(r.Expected().MayAcknowledge), func(m dbstate.Peer) bool { return m == standby || standby.Node == "" })
}

// EnableSync records the nominee, and calls prove to make replication to it synchronous. If other
// members may acknowledge, prove must call [Host.ShutOut].
func (r *roster) EnableSync(nominee dbstate.Peer, prove func() error) error {
	r.nominee.Store(&nominee)
	if err := prove(); err != nil || nominee == r.Expected().Standby {
		r.nominee.Store(nil)
		return err
	}
	time.AfterFunc(ledgerTime, func() { r.nominee.CompareAndSwap(&nominee, nil) })
	return nil
}

// RefuseSharedAddress fails if a rival connects from the nominee's address, and doesn't respond. No
// lock can keep it out, so it could come back at any time and acknowledge what the nominee lacks. A
// rival that responds stops acknowledging when the ledger names the nominee. Refusing beside that one
// too would leave no member to be the standby.
//
// Call it once the proof has identified the nominee's connection. Seen is as in [Host.ShutOut].
func (h *Host) RefuseSharedAddress(ctx context.Context, seen func(dbstate.Peer) string) error {
	nominee, rivals := h.Rivals()
	own := Resolve(ctx, seen(nominee))
	if err := h.accounts.NoteSources(nominee.Node, own...); err != nil { // for a later daemon
		h.o.Log.Debug("the standby's address is not recorded", "err", err)
	}
	for _, m := range rivals {
		theirs := h.accounts.AddressesOf(m)
		if host := seen(m); host != "" { // the file also has former addresses
			theirs = Resolve(ctx, host)
		}
		for _, at := range own {
			if slices.Contains(theirs, at) && !h.responds(ctx, m) {
				return fmt.Errorf("%s can't become the standby: it connects from %s like %s, which is not "+
					"responding and could come back to acknowledge in its place; %s",
					nominee.Node, at, m.Node, account.OwnAddressRemedy)
			}
		}
	}
	return nil
}

// responds reports whether a member's server and its daemon both answer.
func (h *Host) responds(ctx context.Context, member dbstate.Peer) bool {
	ctx, cancel := Soon(ctx, time.Second)
	defer cancel()
	there, err := h.Dial(ctx, member)
	if err != nil {
		return false
	}
	defer there.Close()
	_, err = there.Row(ctx, "SELECT 1")
	return err == nil && h.accounts.Ping(ctx, member.Node) == nil
}

// ShutOut locks the rivals' accounts, except at an address that the standby uses too, and ends their
// sessions that could still request the log. It returns those that read it: the caller ends the ones
// that acknowledge. Seen returns the host from which a member last acknowledged, or "".
func (h *Host) ShutOut(ctx context.Context, c *Session, seen func(dbstate.Peer) string) (readers []string, err error) {
	return h.lockRivals(ctx, c, seen, true)
}

// sharedPause lets a rival's daemon see, in two checks, that its server is disconnected.
const sharedPause = 2500 * time.Millisecond

// PauseSharedAddress briefly shuts out the nominee together with a rival at its address. A rival keeps
// acknowledging for as long as it stays connected, so otherwise neither could ever be proved alone.
// It reports whether there was such a rival. Only a step may call it.
func (h *Host) PauseSharedAddress(ctx context.Context, c *Session, seen func(dbstate.Peer) string) (bool, error) {
	nominee, rivals := h.Rivals()
	shares := func(m dbstate.Peer) bool { return seen(m) != "" && seen(m) == seen(nominee) }
	if !h.Replacing() || !slices.ContainsFunc(rivals, shares) {
		return false, nil
	}
	readers, err := h.lockRivals(ctx, c, seen, false)
	for _, id := range readers {
		err = cmp.Or(err, c.End(ctx, id))
	}
	if err == nil {
		sleep.For(ctx, sharedPause)
	}
	return true, cmp.Or(err, h.LetIn(ctx, c, true)) // after a failure the upkeep unlocks them
}

func (h *Host) lockRivals(
	ctx context.Context, c *Session, seen func(dbstate.Peer) string, spareStandby bool,
) (readers []string, err error) {
	h.accepting.Lock()
	defer h.accepting.Unlock()
	h.settled.Store("")
	tabled, err := c.Password(ctx)
	if err != nil {
		return nil, err
	}
	addresses := func(m dbstate.Peer) []netip.Addr { return append(h.accounts.AddressesOf(m), Resolve(ctx, seen(m))...) }
	standby, rivals := h.Rivals()
	var statements []string
	locked, spared := map[netip.Addr]bool{}, addresses(standby)
	if host := seen(standby); !spareStandby {
		spared = nil
	} else if host != "" { // a rival may have one of its former addresses
		spared = append(Resolve(ctx, host), standby.Address.Addr().Unmap())
	}
	for _, m := range rivals {
		for _, at := range slices.DeleteFunc(slices.Compact(addresses(m)), func(at netip.Addr) bool { return slices.Contains(spared, at) }) {
			locked[at] = true
			lock := fmt.Sprintf(lockWith, tagOf(m))
			if open := who(Account, at.String()); tabled != "" && !c.isLocked(ctx, open, m) { // an account without privileges hides the one for all hosts
				statements = append(statements, "CREATE USER IF NOT EXISTS "+open+" IDENTIFIED BY "+Quote(tabled)+lock, "ALTER USER "+open+lock)
			}
			if own := who(h.kind.Member, at.String()); !c.isLocked(ctx, own, m) {
				statements = append(statements, "ALTER USER IF EXISTS "+own+lock)
			}
		}
	}
	if err := c.Discreetly(ctx, func() error { return c.Do(ctx, statements...) }); err != nil {
		return nil, fmt.Errorf("lock the other members' replication accounts: %w", err)
	}
	return h.endLogins(ctx, c, func(s map[string]string) bool {
		return slices.ContainsFunc(Resolve(ctx, HostOf(s)), func(at netip.Addr) bool { return locked[at] })
	})
}

// isLocked saves a statement that a backup's lock would block. After an error it reports false.
func (c *Session) isLocked(ctx context.Context, account string, m dbstate.Peer) bool {
	row, _ := c.Row(ctx, "SHOW CREATE USER "+account)
	return strings.Contains(fmt.Sprint(row), " ACCOUNT LOCK") && strings.Contains(fmt.Sprint(row), tagOf(m))
}

// endLogins gives a login in progress a moment to show its user: it may have passed the lock already.
func (h *Host) endLogins(ctx context.Context, c *Session, isRival func(map[string]string) bool) (readers []string, err error) {
	const nobody = "unauthenticated user"
	sessions, err := c.Rows(ctx, "SHOW PROCESSLIST")
	first := sessions
	isAnonymousRival := func(s map[string]string) bool { return s["user"] == nobody && isRival(s) }
	if slices.ContainsFunc(first, isAnonymousRival) && sleep.For(ctx, 50*time.Millisecond) {
		sessions, err = c.Rows(ctx, "SHOW PROCESSLIST")
	}
	for _, s := range sessions {
		switch {
		case err != nil || !slices.Contains([]string{Account, h.kind.Member, nobody}, s["user"]) || s["db"] == daemonSchema || !isRival(s):
		case !slices.ContainsFunc(first, func(was map[string]string) bool { return was["id"] == s["id"] }): // it meets the lock
		case strings.HasPrefix(s["command"], "Binlog Dump") && s["state"] != "starting": // by then the server counts it
			readers = append(readers, s["id"])
		default:
			err = c.End(ctx, s["id"])
		}
	}
	return readers, err
}

// LetInDue returns the task that calls [Host.LetIn], if that may have work to do.
func (h *Host) LetInDue() []dbstate.Task {
	if _, rivals := h.Rivals(); h.settled.Load() == fmt.Sprint(h.Find(), rivals) {
		return nil
	}
	return []dbstate.Task{dbstate.LetMembersIn}
}

// LetIn unlocks the accounts of the members that are no longer rivals. Only a step may ask for all.
func (h *Host) LetIn(ctx context.Context, c *Session, all bool) error {
	h.accepting.Lock()
	defer h.accepting.Unlock()
	_, rivals := h.Rivals()
	if !all && h.Expected().Deposed { // since this task began; commits may still wait
		return nil
	}
	locked, err := c.Rows(ctx, "SELECT user, host, repl_slave_priv, max_updates FROM mysql.user WHERE user IN (?, ?) AND max_updates >= ? ORDER BY user", h.kind.Member, Account, LeastTag)
	var statements []string
	for _, a := range locked {
		switch name := who(a["user"], a["host"]); {
		case !all && slices.ContainsFunc(rivals, func(m dbstate.Peer) bool { return tagOf(m) == a["max_updates"] }):
		case a["repl_slave_priv"] == "Y":
			statements = append(statements, "ALTER USER "+name+" WITH MAX_UPDATES_PER_HOUR 0 ACCOUNT UNLOCK")
		default:
			statements = append(statements, "DROP USER "+name)
		}
	}
	if len(statements) > 0 {
		err = h.changeUnlogged(ctx, c, all, func() error { return c.Do(ctx, statements...) })
	}
	if err == nil {
		h.settled.Store(fmt.Sprint(h.Find(), rivals))
	}
	return err
}

// StaysLocked reports whether a receiver, with its last error, has waited too long to be let in.
func StaysLocked(errno string, since time.Time) bool {
	return (errno == fmt.Sprint(errLockedMariaDB) || errno == fmt.Sprint(errLockedMySQL)) && time.Since(since) > knockTime
}
