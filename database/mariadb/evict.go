package mariadb

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// eviction is the result of an attempt to keep foreign replicas out.
//
// The server accepts the acknowledgement of any replica, and a disconnected replica reconnects at
// once. So a foreign replica's account is locked for its host only, and then its connection is
// killed. None of that is logged: it concerns only this server, while it is the primary.
type eviction struct {
	ended   time.Time
	cut     []login      // these were disconnected, and had acknowledged
	remains bool         // a foreign replica still acknowledges
	futile  bool         // another attempt would only disturb other readers
	failed  []netip.Addr // of the replicas that could not be kept out
}

// evict fails while a foreign or unidentified replica acknowledges.
func (re *replication) evict(ctx context.Context, f facts) error {
	began, members := time.Now(), re.replicas.members()
	switch {
	case slices.ContainsFunc(re.replicas.current().present(f), re.replicas.intrudes):
		return re.db.with(re.shutOut)(ctx)
	case re.replicas.current().explains(f):
		return nil
	case !f.waits() || len(members) == 0:
		return errors.New("commits wait for no known member, so no replica is evicted")
	}
	err := re.replicas.turn.Do(ctx, func() error {
		if re.replicas.current().ended.After(began) { // an unreachable member would delay another one
			return re.evictIdentified(ctx)
		}
		return re.identifyAndEvict(ctx, members)
	})
	if err != nil {
		return err
	}
	if f, err = re.db.facts(ctx); err == nil && !re.replicas.current().explains(f) {
		return errUnidentified
	}
	return err
}

// shutOut keeps the standby's rivals from acknowledging. The server only counts the connections that
// do, so it ends the identified ones, and then others while the count is too high.
func (re *replication) shutOut(c *session, ctx context.Context) error {
	readers, err := re.host.ShutOut(ctx, c.Session, re.replicas.hostOf)
	for standby, _ := re.host.Rivals(); err == nil && standby.Node != ""; readers = readers[1:] {
		var f facts
		f, err = c.facts(ctx)
		known := re.replicas.current().verified(f)
		if i := slices.IndexFunc(known, func(a acknowledger) bool { return a.Peer != standby && len(a.readers) == 1 }); i >= 0 {
			readers = slices.Insert(readers, 0, known[i].readers[0].id)
		} else if len(readers) == 0 || f.clients() <= 1 {
			break
		}
		err = c.End(ctx, readers[0])
	}
	return err
}

// identifyAndEvict needs the turn of the replica set.
func (re *replication) identifyAndEvict(ctx context.Context, members []dbstate.Peer) error {
	if err := re.replicas.identify(ctx, members); err != nil {
		return err
	}
	return re.evictIdentified(ctx)
}

func (re *replication) evictIdentified(ctx context.Context) error {
	id := re.replicas.current()
	if !id.foreign {
		return nil
	}
	return re.db.withSession(ctx, func(c *session) error {
		out, err := re.evictSuspects(ctx, c, id)
		if out.futile || out.remains && id.eviction.remains {
			out.failed = []netip.Addr{re.replicas.addressOf(ctx, id.suspects)}
		}
		out.ended = time.Now()
		id.eviction, id.foreign, id.ended = out, out.remains || err != nil, time.Time{}
		id.evicted++ // a confirmation that began before this point doesn't count
		re.replicas.store(id)
		return err
	})
}

const createLockouts = `CREATE TABLE IF NOT EXISTS solevip.barred (user VARCHAR(128), host VARCHAR(255), made BOOL NOT NULL, shared BOOL NOT NULL,
	PRIMARY KEY (user, host)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin ENGINE = InnoDB`

// lockout is an account that solevip has locked.
type lockout struct {
	login
	made   bool // solevip made the account, to hide one for many hosts
	shared bool // a member may need it, so it is locked only while a replica acknowledges
}

func (b lockout) unlockStatement() string {
	if b.made {
		return "DROP USER IF EXISTS " + b.login.String()
	}
	return "ALTER USER IF EXISTS " + b.login.String() + " ACCOUNT UNLOCK"
}

func (b lockout) problem() dbstate.Problem {
	undo := "unlock its account"
	if b.made {
		undo = "drop the blocking account that solevip created (the replica's own account stays)"
	}
	return dbstate.Problem{
		Code:   problem.ForeignReplica,
		Text:   "the replica " + b.login.String() + " is locked out by solevip, because it acknowledged commits, which only the synchronous standby may do",
		Remedy: "to let it back in, turn rpl_semi_sync_slave_enabled off on that replica, and " + undo + " on the primary: SET sql_log_bin = 0; " + b.unlockStatement(),
		Warns:  true,
	}
}

// evictSuspects keeps suspects out until only members acknowledge. It stops at a suspect that the
// last attempt disconnected, because that one can't be kept out.
func (re *replication) evictSuspects(ctx context.Context, c *session, id identification) (out eviction, err error) {
	suspects, last := id.suspects, id.eviction
	if last.futile {
		return last, nil
	}
	if err := c.Unlogged(ctx); err != nil {
		return eviction{remains: true}, err
	}
	defer func() { err = errors.Join(err, re.replicas.loadLockouts(ctx, c)) }()
	for i := 0; ; i++ {
		f, err := c.facts(ctx)
		if err != nil || f.process != id.process || f.clients() <= len(id.present(f)) {
			return out, err
		}
		if i == len(suspects) || slices.Contains(last.cut, suspects[i].login) {
			out.remains, out.futile = true, last.remains || len(last.cut) > 0
			return out, nil
		}
		was, err := re.keepOut(ctx, c, f, suspects[i], id.present(f), id.unplaced)
		if err != nil {
			out.remains = true
			return out, err
		}
		if was {
			out.cut = append(out.cut, suspects[i].login)
			re.o.Log.Warn("disconnected a semi-sync replica that is not a member but acknowledged commits", "account", suspects[i].login.String())
		}
	}
}

// addressOf is that of the first suspect. It is 0.0.0.0 where that is unknown, or also a member's.
func (rs *replicaSet) addressOf(ctx context.Context, suspects []reader) netip.Addr {
	var all []netip.Addr
	if len(suspects) > 0 {
		all = mysqlbase.Resolve(ctx, suspects[0].host)
	}
	if len(all) == 0 || slices.ContainsFunc(rs.members(), func(p dbstate.Peer) bool { return slices.Contains(all, p.Address.Addr().Unmap()) }) {
		return netip.IPv4Unspecified()
	}
	return all[0]
}

// keepOut locks a reader out, ends its connection, and reports whether it was one that
// acknowledges. Any other is let in again.
func (re *replication) keepOut(ctx context.Context, c *session, f facts, one reader, members []acknowledger, unplaced bool) (was bool, err error) {
	var lockouts []lockout
	e, from := re.host.Expected(), mysqlbase.Resolve(ctx, one.host)
	isThird := func(m dbstate.Peer) bool { return m != e.Standby && slices.Contains(from, m.Address.Addr().Unmap()) }
	if len(e.MayAcknowledge) > 0 && one.user == memberAccount && slices.ContainsFunc(e.Members, isThird) {
		_, err = re.host.ShutOut(ctx, c.Session, re.replicas.hostOf) // that lock ends with the member's report
	} else if shared := re.replicas.isShared(one.login, members, unplaced); c.mayLockOut(f, one) && (!shared || len(members) > 0) {
		lockouts, err = c.lockOut(ctx, one.login, shared)
	}
	if err == nil {
		was, err = c.disconnect(ctx, f, one)
	}
	if !was {
		cleanUp, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), askTime)
		defer cancel()
		err = errors.Join(err, c.unlock(cleanUp, lockouts))
	}
	return was, err
}

// isShared reports whether a member may log in like this, too.
func (rs *replicaSet) isShared(l login, members []acknowledger, unplaced bool) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return l.user == memberAccount || l.user == mysqlbase.Account && unplaced || slices.Contains(slices.Collect(maps.Values(rs.logins)), l) ||
		slices.ContainsFunc(members, func(a acknowledger) bool { return a.readers[0].login == l })
}

// mayLockOut spares the daemon's account, and an account that a client on that host is using.
func (c *session) mayLockOut(f facts, one reader) bool {
	readers := f.readers()
	return one.user != c.db.o.User && (isOwnAccount(one.user) || !slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return loginOf(t) == one.login && !slices.Contains(readers, reader{t["id"], one.login})
	}))
}

// disconnect kills a reader's connection, and reports whether fewer replicas acknowledge without it.
func (c *session) disconnect(ctx context.Context, before facts, one reader) (fewer bool, err error) {
	if err := c.End(ctx, one.id); err != nil {
		return false, err
	}
	after, err := c.facts(ctx)
	back := slices.ContainsFunc(after.readers(), func(r reader) bool { return r.login == one.login && !slices.Contains(before.readers(), r) })
	return err == nil && (after.clients() < before.clients() || back), err
}

// lockOut locks a login's accounts for its host only, and creates one if there is none. It writes
// the record first, so that every lock has one.
func (c *session) lockOut(ctx context.Context, l login, shared bool) (lockouts []lockout, err error) {
	accounts, err := c.Rows(ctx, "SELECT host, JSON_VALUE(priv, '$.account_locked') IN ('1', 'true') AS locked FROM mysql.global_priv WHERE user = ?", l.user)
	if err != nil {
		return nil, err
	}
	addresses, exists := mysqlbase.Resolve(ctx, l.host), false
	for _, a := range accounts {
		if at, _ := netip.ParseAddr(a["host"]); a["host"] == l.host || slices.Contains(addresses, at) {
			if exists = true; a["locked"] != "1" {
				lockouts = append(lockouts, lockout{login{l.user, a["host"]}, false, shared})
			}
		}
	}
	if !exists {
		lockouts = []lockout{{l, true, shared}}
	}
	if err := c.Exec(ctx, createLockouts); err != nil {
		return nil, err
	}
	for _, b := range lockouts {
		lock := "ALTER USER " + b.login.String() + " ACCOUNT LOCK"
		if b.made { // rules for passwords may ask for one
			lock = fmt.Sprintf("CREATE USER %s IDENTIFIED BY 'Aa1-%s' ACCOUNT LOCK", b.login, rand.Text())
		}
		if err := c.Exec(ctx, "REPLACE INTO solevip.barred VALUES (?, ?, ?, ?)", b.user, b.host, b.made, b.shared); err != nil {
			return lockouts, err
		}
		if err := c.Exec(ctx, lock); err != nil {
			return lockouts, err
		}
	}
	return lockouts, nil
}

// unlock needs a session that isn't logged.
func (c *session) unlock(ctx context.Context, lockouts []lockout) error {
	for _, b := range lockouts {
		if err := c.Exec(ctx, b.unlockStatement()); err != nil {
			return err
		}
		if err := c.Exec(ctx, "DELETE FROM solevip.barred WHERE user = ? AND host = ?", b.user, b.host); err != nil {
			return err
		}
	}
	return nil
}

// unlockAccounts undoes the lockouts that may keep a member out, or all of them.
func (re *replication) unlockAccounts(ctx context.Context, all bool) error {
	unlock := re.db.with(func(c *session, ctx context.Context) error {
		if err := re.replicas.loadLockouts(ctx, c); err != nil {
			return err
		}
		lockouts := re.replicas.lockedOut(all)
		if len(lockouts) == 0 {
			return nil
		}
		if err := c.Unlogged(ctx); err != nil {
			return err
		}
		return errors.Join(c.unlock(ctx, lockouts), re.replicas.loadLockouts(ctx, c))
	})
	return re.replicas.turn.Do(ctx, func() error { return unlock(ctx) })
}
