package mariadb

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/internal/problem"
)

// The server takes the acknowledgement of any replica, and a replica that is cut off connects again
// at once. So a stranger's account is locked for its host alone, and then its connection is ended.
// None of that is logged: it concerns this server, for as long as it is the writer.

const createBarred = `CREATE TABLE IF NOT EXISTS solevip.barred (user VARCHAR(128), host VARCHAR(255), made BOOL NOT NULL, shared BOOL NOT NULL,
	PRIMARY KEY (user, host)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin ENGINE = InnoDB`

// bar is an account that solevip has locked.
type bar struct {
	login
	made   bool // solevip made the account, to hide one for many hosts
	shared bool // a member may need it, so it is locked only while somebody acknowledges
}

// lifting is the statement that takes a bar away.
func (b bar) lifting() string {
	if b.made {
		return "DROP USER IF EXISTS " + b.login.String()
	}
	return "ALTER USER IF EXISTS " + b.login.String() + " ACCOUNT UNLOCK"
}

func (b bar) problem() database.Problem {
	undo := "unlock its account"
	if b.made {
		undo = "drop the blocking account that solevip created (the replica's own account stays)"
	}
	return database.Problem{
		Code:   problem.Stranger,
		Text:   "the replica " + b.login.String() + " is locked out by solevip, because it acknowledged commits, which only the synchronous standby may do",
		Remedy: "to let it back in, turn rpl_semi_sync_slave_enabled off on that replica, and " + undo + " on the primary: SET sql_log_bin = 0; " + b.lifting(),
		Warns:  true,
	}
}

// ousting is what came of an attempt to keep strangers out.
type ousting struct {
	cut     []login // these acknowledged
	remains bool    // more replicas than the members still do
	futile  bool    // another attempt would only disturb other readers
}

// oust keeps out the readers that acknowledge and aren't on the roll. It stops at one that the last
// attempt cut off: that can't be kept out.
func (c *session) oust(ctx context.Context, suspects []reader, r roll, last ousting, unplaced bool) (out ousting, err error) {
	if last.futile {
		return last, nil
	}
	if err := c.Unlogged(ctx); err != nil {
		return ousting{remains: true}, err
	}
	defer func() { err = errors.Join(err, c.loadBars(ctx)) }()
	for i := 0; ; i++ {
		f, err := c.facts(ctx)
		if err != nil || f.clients() <= len(r.present(f)) {
			return out, err
		}
		if i == len(suspects) || slices.Contains(last.cut, suspects[i].login) {
			out.remains, out.futile = true, last.remains || len(last.cut) > 0
			return out, nil
		}
		was, err := c.keepOut(ctx, f, suspects[i], r.present(f), unplaced)
		if err != nil {
			out.remains = true
			return out, err
		}
		if was {
			out.cut = append(out.cut, suspects[i].login)
			c.s.o.Log.Warn("disconnected a semi-sync replica that is not a member but acknowledged commits", "account", suspects[i].login.String())
		}
	}
}

// suspects are the readers that are no member's, the likeliest first: a connection that a member has
// left behind, then replicas before other readers of the log, and the newest before the older.
func (s *Server) suspects(f facts, members []answerer, hosts map[string]string) []reader {
	out := slices.DeleteFunc(f.readers(), func(one reader) bool {
		return slices.ContainsFunc(members, func(a answerer) bool { return slices.Contains(a.readers, one) })
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	known, replicas := slices.Collect(maps.Values(s.logins)), slices.Collect(maps.Values(hosts))
	rank := func(one reader) int64 {
		id, _ := strconv.ParseInt(one.id, 10, 64)
		switch {
		case slices.Contains(known, one.login):
			return id + 2<<60
		case slices.Contains(replicas, one.host):
			return id + 1<<60
		}
		return id
	}
	slices.SortFunc(out, func(a, b reader) int { return cmp.Compare(rank(b), rank(a)) })
	return out
}

// addressOf is that of the first suspect. It is 0.0.0.0 where that is unknown, or also a member's.
func (s *Server) addressOf(ctx context.Context, suspects []reader) netip.Addr {
	var all []netip.Addr
	if len(suspects) > 0 {
		all = suspects[0].addresses(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(all) == 0 || slices.ContainsFunc(s.members(), func(p database.Peer) bool { return slices.Contains(all, p.Address.Addr().Unmap()) }) {
		return netip.IPv4Unspecified()
	}
	return all[0]
}

// keepOut locks a reader out, ends its connection, and reports whether it was one that
// acknowledges. Any other is let in again.
func (c *session) keepOut(ctx context.Context, f facts, one reader, members []answerer, unplaced bool) (was bool, err error) {
	var bars []bar
	if shared := c.s.isShared(one.login, members, unplaced); c.mayBar(f, one) && (!shared || len(members) > 0) {
		bars, err = c.bar(ctx, one.login, shared)
	}
	if err == nil {
		was, err = c.cut(ctx, f, one)
	}
	if !was {
		cleanUp, cancel := mysqlbase.Soon(context.WithoutCancel(ctx), askTime)
		defer cancel()
		err = errors.Join(err, c.lift(cleanUp, bars))
	}
	return was, err
}

// isShared reports whether a member may log in like this, too.
func (s *Server) isShared(l login, members []answerer, unplaced bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return l.user == memberAccount || l.user == mysqlbase.Account && unplaced || slices.Contains(slices.Collect(maps.Values(s.logins)), l) ||
		slices.ContainsFunc(members, func(a answerer) bool { return a.readers[0].login == l })
}

// mayBar spares the daemon's account, and one that a client on that host works with.
func (c *session) mayBar(f facts, one reader) bool {
	readers := f.readers()
	return one.user != c.s.o.User && (isOwnAccount(one.user) || !slices.ContainsFunc(f.threads, func(t map[string]string) bool {
		return loginOf(t) == one.login && !slices.Contains(readers, reader{t["id"], one.login})
	}))
}

// cut ends a reader's connection, and reports whether fewer replicas acknowledge without it.
func (c *session) cut(ctx context.Context, before facts, one reader) (fewer bool, err error) {
	if err := c.Exec(ctx, "KILL "+one.id); err != nil && !mysqlbase.Is(err, mysqlbase.ErrNoSuchThread) {
		return false, err
	}
	err = mysqlbase.Until(ctx, func() (bool, error) {
		row, err := c.Row(ctx, "SELECT id FROM information_schema.processlist WHERE id = "+one.id)
		return err != nil || row == nil, err
	})
	if err != nil {
		return false, err
	}
	after, err := c.facts(ctx)
	back := slices.ContainsFunc(after.readers(), func(r reader) bool { return r.login == one.login && !slices.Contains(before.readers(), r) })
	return err == nil && (after.clients() < before.clients() || back), err
}

// bar locks the accounts that a login has for its host alone, and makes one where there is none.
// The record comes first, so that no lock is ever without one.
func (c *session) bar(ctx context.Context, l login, shared bool) (bars []bar, err error) {
	accounts, err := c.Rows(ctx, "SELECT host, JSON_VALUE(priv, '$.account_locked') IN ('1', 'true') AS locked FROM mysql.global_priv WHERE user = ?", l.user)
	if err != nil {
		return nil, err
	}
	addresses, exists := l.addresses(ctx), false
	for _, a := range accounts {
		if at, _ := netip.ParseAddr(a["host"]); a["host"] == l.host || slices.Contains(addresses, at) {
			if exists = true; a["locked"] != "1" {
				bars = append(bars, bar{login{l.user, a["host"]}, false, shared})
			}
		}
	}
	if !exists {
		bars = []bar{{l, true, shared}}
	}
	if err := c.Exec(ctx, createBarred); err != nil {
		return nil, err
	}
	for _, b := range bars {
		lock := "ALTER USER " + b.login.String() + " ACCOUNT LOCK"
		if b.made { // rules for passwords may ask for one
			lock = fmt.Sprintf("CREATE USER %s IDENTIFIED BY 'Aa1-%s' ACCOUNT LOCK", b.login, rand.Text())
		}
		if err := c.Exec(ctx, "REPLACE INTO solevip.barred VALUES (?, ?, ?, ?)", b.user, b.host, b.made, b.shared); err != nil {
			return bars, err
		}
		if err := c.Exec(ctx, lock); err != nil {
			return bars, err
		}
	}
	return bars, nil
}

// lift needs a session that isn't logged.
func (c *session) lift(ctx context.Context, bars []bar) error {
	for _, b := range bars {
		if err := c.Exec(ctx, b.lifting()); err != nil {
			return err
		}
		if err := c.Exec(ctx, "DELETE FROM solevip.barred WHERE user = ? AND host = ?", b.user, b.host); err != nil {
			return err
		}
	}
	return nil
}

// loadBars reads which bars are in force. An administrator may have lifted some.
func (c *session) loadBars(ctx context.Context) error {
	rows, err := c.Rows(ctx, `SELECT b.user, b.host, made, shared FROM solevip.barred b JOIN mysql.global_priv p
		ON BINARY p.user = BINARY b.user AND BINARY p.host = BINARY LOWER(b.host) WHERE JSON_VALUE(priv, '$.account_locked') IN ('1', 'true') ORDER BY 1, 2`)
	if err != nil && !mysqlbase.Missing(err) {
		return err
	}
	var bars []bar
	for _, r := range rows {
		bars = append(bars, bar{login{r["user"], r["host"]}, r["made"] == "1", r["shared"] == "1"})
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.s.bars = bars
	return nil
}

// liftBars takes away those that a member may need, or all.
func (s *Server) liftBars(ctx context.Context, all bool) error {
	s.calling.Lock()
	defer s.calling.Unlock()
	c, err := s.session(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.loadBars(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	bars := slices.DeleteFunc(slices.Clone(s.bars), func(b bar) bool { return !all && !b.shared })
	s.mu.Unlock()
	if len(bars) == 0 {
		return nil
	}
	if err := c.Unlogged(ctx); err != nil {
		return err
	}
	return errors.Join(c.lift(ctx, bars), c.loadBars(ctx))
}
