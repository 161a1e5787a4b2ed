package mysqlbase

import (
	"cmp"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
)

// Each server has an account for each address of a member, its own among them, so that a copy
// brings them all. They are made on each server, outside the binary log: that waits for no partner,
// and shows no hash to the log's readers.

// errRefusesHash is MariaDB's answer where a plugin checks passwords, and must see them.
const errRefusesHash = 1290

// who is an account in a statement.
func who(user, host string) string { return Quote(user) + "@" + Quote(host) }

// mark is what shows in mysql.user which password an account has. MySQL salts its hashes, so there
// an attribute tells.
func (k Kind) mark(secret account.Secret) (column, value string) {
	if !k.TakesHashes {
		return "user_attributes->>'$.metadata.solevip'", strconv.FormatInt(secret.Made, 10)
	}
	once := sha1.Sum([]byte(secret.Password))
	return "authentication_string", fmt.Sprintf("*%X", sha1.Sum(once[:]))
}

// mismatch is how the server's accounts differ from the file.
type mismatch struct {
	account.Condition
	secret  account.Secret
	missing []string          // hosts
	spare   []string          // accounts
	locks   map[string]string // by host: the clause that keeps a member shut out
	require string            // what new ones demand of TLS: as much as the operator gave any other
	altered []string          // the statements for accounts that differ only in that
}

func (h *Host) compareAccounts(ctx context.Context, c *Session) (m mismatch, err error) {
	tabled, err := c.Password(ctx)
	if m.secret, m.InTable = h.accounts.Secret(), tabled != ""; m.InTable { // an operator may have narrowed its host
		open, err := c.Row(ctx, "SELECT 1 FROM mysql.user WHERE user = ? AND repl_slave_priv = 'Y'", Account)
		m.secret, m.Differs = account.Secret{Password: tabled}, open == nil && err == nil
		return m, err
	}
	if err != nil || m.secret.Password == "" {
		return m, err
	}
	column, mark := h.kind.mark(m.secret)
	var offers map[string]string // nil if the server has no TLS, or if that is the operator's concern
	if h.Trust.Active() {
		if offers, err = c.Row(ctx, h.kind.OffersTLS); err != nil {
			return m, err
		}
	}
	tightens, loosens := offers != nil && h.Trust.AllOfferTLS(), offers == nil && h.Trust.Active()
	rows, err := c.Rows(ctx, "SELECT user, host, ssl_type, repl_slave_priv, max_updates, "+column+" AS mark FROM mysql.user WHERE user IN (?, ?)", h.kind.Member, Account)
	for _, at := range h.accounts.Addresses() {
		m.missing = append(m.missing, at.String())
	}
	wanted, required := slices.Clone(m.missing), h.accounts.TLS().Required()
	if required || tightens {
		m.require = " REQUIRE SSL"
	}
	m.locks = map[string]string{}
	for _, r := range rows {
		if tag, _ := strconv.Atoi(r["max_updates"]); tag >= LeastTag {
			m.locks[r["host"]] = fmt.Sprintf(lockWith, r["max_updates"])
		}
		ours := r["user"] == h.kind.Member && r["mark"] != ""
		switch place := r["user"] == h.kind.Member && slices.Contains(wanted, r["host"]); {
		case !place && (ours || r["user"] == Account): // the latter has the table's password
			m.spare = append(m.spare, who(r["user"], r["host"]))
		case ours && r["mark"] == mark && r["repl_slave_priv"] == "Y" && (!required || r["ssl_type"] != ""):
			m.missing = slices.DeleteFunc(m.missing, func(host string) bool { return host == r["host"] })
			if alter := "ALTER USER " + who(r["user"], r["host"]); tightens && r["ssl_type"] == "" {
				m.altered = append(m.altered, alter+" REQUIRE SSL")
			} else if loosens && r["ssl_type"] == "ANY" { // it came with a copy, and would lock the members out
				m.altered = append(m.altered, alter+" REQUIRE NONE")
			}
		}
		if r["ssl_type"] == "ANY" && !loosens {
			m.require = cmp.Or(m.require, " REQUIRE SSL")
		} else if r["ssl_type"] != "" && r["ssl_type"] != "ANY" {
			m.require = " REQUIRE X509"
		}
	}
	m.Differs, m.TLSDiffers = len(m.missing)+len(m.spare) > 0, len(m.altered) > 0
	return m, err
}

// Accept has the server accept the password and the addresses in the account's file, and no others.
// MySQL refuses that under super_read_only. Only a step may lift it: nothing opens the server meanwhile.
func (h *Host) Accept(ctx context.Context, c *Session, inStep bool) error {
	h.accepting.Lock()
	defer h.accepting.Unlock()
	m, err := h.compareAccounts(ctx, c)
	if err != nil || !m.Differs && !m.TLSDiffers {
		return err
	}
	return h.changeUnlogged(ctx, c, inStep, func() error { return h.changeAccounts(ctx, c, m) })
}

func (h *Host) changeUnlogged(ctx context.Context, c *Session, inStep bool, change func() error) error {
	guarded, err := c.Row(ctx, "SHOW GLOBAL VARIABLES LIKE 'super_read_only'")
	if err != nil {
		return err
	}
	if guarded["value"] != "ON" || !inStep {
		return c.Discreetly(ctx, change)
	}
	if err := c.Exec(ctx, "SET GLOBAL super_read_only = OFF"); err != nil {
		return err
	}
	err = c.Discreetly(ctx, change)
	ctx, cancel := Soon(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	return errors.Join(err, Until(ctx, func() (bool, error) { // the applier may hold a lock
		_, err := Once(ctx, h.Session, "SET GLOBAL super_read_only = ON")
		return err == nil, err
	}))
}

func (h *Host) changeAccounts(ctx context.Context, c *Session, m mismatch) error {
	if m.InTable {
		return h.grantOpenAccount(ctx, c, m.secret.Password)
	}
	for _, host := range m.missing {
		if err := h.createMember(ctx, c, who(h.kind.Member, host), m.locks[host], m); err != nil {
			return err
		}
	}
	for _, spare := range m.spare {
		if err := c.Exec(ctx, "DROP USER IF EXISTS "+spare); err != nil {
			return err
		}
	}
	return c.Do(ctx, m.altered...)
}

func (h *Host) createMember(ctx context.Context, c *Session, who, lock string, m mismatch) (err error) {
	_, mark := h.kind.mark(m.secret)
	create := func(identified, more string) error {
		return c.Do(ctx, "DROP USER IF EXISTS "+who, "CREATE USER "+who+" IDENTIFIED BY "+identified+m.require+lock+" PASSWORD EXPIRE NEVER"+more,
			"GRANT "+h.kind.Privileges+" ON *.* TO "+who)
	}
	if !h.kind.TakesHashes {
		return create(Quote(m.secret.Password), ` ATTRIBUTE '{"solevip": "`+mark+`"}'`)
	}
	if err = create("PASSWORD "+Quote(mark), ""); Is(err, errRefusesHash) {
		err = create(Quote(m.secret.Password), "")
	}
	return err
}

// Admit implements [database.Replication]. Under super_read_only the next step makes the account.
func (h *Host) Admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	answer, err := h.accounts.Admit(node, seen, m, func() {
		c, err := h.Session(ctx)
		if err == nil {
			defer c.Close()
			err = h.Accept(ctx, c, false)
		}
		if err != nil {
			h.o.Log.Debug("replication account for a member not created yet", "node", node, "err", err)
		}
	})
	if err == nil && m.Room {
		answer.Room = h.MakeRoom(ctx) == nil
	}
	if err == nil && m.Blocked {
		err = h.unblockHosts(ctx)
	}
	return answer, err
}

// AccountProblems returns the problems of the replication account, for a check.
func (h *Host) AccountProblems(ctx context.Context, s dbstate.State) []dbstate.Problem {
	return h.accounts.Problems(func() (account.Condition, error) {
		ctx, cancel := Soon(ctx, 200*time.Millisecond)
		defer cancel()
		c, err := h.Watch(ctx)
		if err != nil {
			return account.Condition{}, err
		}
		defer c.Close()
		m, err := h.compareAccounts(ctx, c)
		m.Primary, m.Differs = s.Writable, m.Differs || !m.InTable && s.Connected && h.accounts.Outdated()
		if s.Writable && len(h.Expected().Members) > 1 {
			m.Crowded = h.findSharedAddress(ctx, c)
		}
		return m.Condition, err
	})
}

// findSharedAddress returns an address from which several members read the log, if there is one. A
// member's old connection can stay for a while, so configured addresses and surplus readers don't count.
func (h *Host) findSharedAddress(ctx context.Context, c *Session) (shared netip.Addr) {
	members := h.Expected().Members
	readers, _ := c.Rows(ctx, "SELECT host FROM information_schema.processlist "+
		"WHERE user = ? AND command LIKE 'Binlog Dump%'", h.kind.Member) // the next check asks again
	seen := map[string]bool{}
	for _, r := range readers {
		if host := HostOf(r); !seen[host] {
			seen[host] = true
		} else if all := Resolve(ctx, host); len(all) > 0 {
			shared = all[0]
		}
	}
	configured := func(m dbstate.Peer) bool { return m.Address.Addr().Unmap() == shared }
	if len(readers) > len(members) || slices.ContainsFunc(members, configured) {
		return netip.Addr{}
	}
	return shared
}

// FixAccount corrects the problems that [Host.AccountProblems] reports. It returns whether a
// replica must be given its login again.
func (h *Host) FixAccount(ctx context.Context, c *Session) (outdated bool, err error) {
	switch tabled, err := c.Password(ctx); {
	case err != nil:
		return false, nil // the check reports a server that doesn't answer, or isn't set up
	case tabled != "":
		return false, h.Accept(ctx, c, true)
	}
	h.accounts.Fetch(ctx)
	return h.accounts.Outdated(), h.Accept(ctx, c, true)
}
