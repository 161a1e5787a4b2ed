package mysqlbase

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/problem"
)

// Account is the user as which servers replicate from each other, and look at each other's
// positions.
const Account = "solevip_replica"

const createSchema = "CREATE DATABASE IF NOT EXISTS solevip"

// schema keeps what every copy needs: the heartbeat, the marker of [Session.BeginMarker], which
// scheduled events the writer runs, and that the account was made.
var schema = []string{
	createSchema,
	createHeartbeat,
	"CREATE TABLE IF NOT EXISTS solevip.marker (id CHAR(36) CHARACTER SET ascii PRIMARY KEY) ENGINE = InnoDB",
	"CREATE TABLE IF NOT EXISTS solevip.event (place VARCHAR(64), name VARCHAR(64), PRIMARY KEY (place, name)) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin ENGINE = InnoDB",
	"CREATE TABLE IF NOT EXISTS solevip.account (name VARCHAR(80) PRIMARY KEY, password VARCHAR(80) NOT NULL) ENGINE = InnoDB",
}

// Password is the one in the table of an earlier release. It is "" where the members keep it outside.
func (c *Session) Password(ctx context.Context) (string, error) {
	row, err := c.Row(ctx, "SELECT password FROM solevip.account WHERE name = ?", Account)
	if row == nil && err == nil || Missing(err) {
		return "", database.ErrNotSetUp
	}
	return row["password"], err
}

// Discreetly keeps the statements of a function out of the binary, the general and the slow log.
func (c *Session) Discreetly(ctx context.Context, do func() error) error {
	was := c.spent
	if err := c.Unlogged(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, "SET SESSION sql_log_off = 1, min_examined_row_limit = 4294967295"); err != nil {
		return err
	}
	err := do()
	const asBefore = "SET SESSION sql_log_off = DEFAULT, min_examined_row_limit = DEFAULT"
	if !was && c.setLogging(ctx, true) == nil && c.Exec(ctx, asBefore) == nil {
		c.spent = false // a full server may take no new connection
	}
	return err
}

// AccountStep is what a setup has to do about the account, if anything: its text, and its statements.
func (h *Host) AccountStep(ctx context.Context, c *Session) (text string, do func(context.Context, *Session) error, err error) {
	tabled, err := c.Password(ctx)
	if err != nil && !errors.Is(err, database.ErrNotSetUp) {
		return "", nil, err
	}
	open, err2 := c.Row(ctx, "SELECT 1 FROM mysql.user WHERE user = ?", Account) // an operator may have narrowed its host
	shared := h.accounts.Shared()
	switch {
	case err2 != nil:
		return "", nil, err2
	case shared && (err != nil || tabled != "" && open == nil):
		text = fmt.Sprintf("create the schema solevip, and the account %s with %s, for the members' addresses", h.kind.Member, h.kind.Privileges)
	case err != nil || tabled != "" && open == nil:
		return fmt.Sprintf("create the schema solevip, and the account %s with %s", Account, h.kind.Privileges), h.createOpenAccount, nil
	case tabled == "" && h.accounts.Secret().Password == "", tabled != "" && shared && h.postponed(ctx, c) == nil:
		text = h.accounts.Renewal("the replication account")
	default:
		return "", nil, nil
	}
	return text, h.renewAccount, nil
}

// renewAccount makes a password that no table has.
func (h *Host) renewAccount(ctx context.Context, c *Session) error {
	if err := c.Do(ctx, schema...); err != nil {
		return err
	}
	if _, err := h.accounts.Renew(ctx); err != nil {
		return err
	}
	if err := c.Exec(ctx, "REPLACE INTO solevip.account VALUES (?, '')", Account); err != nil {
		return err
	}
	if err := h.Accept(ctx, c, true); err != nil {
		return err
	}
	h.accounts.Spread(ctx)
	return nil
}

// createOpenAccount serves members that have no channel: the password reaches them with the table.
func (h *Host) createOpenAccount(ctx context.Context, c *Session) error {
	if err := c.Do(ctx, schema...); err != nil {
		return err
	}
	password, err := c.Password(ctx)
	if errors.Is(err, database.ErrNotSetUp) {
		password = account.NewPassword()
		err = c.Exec(ctx, "INSERT INTO solevip.account VALUES (?, ?)", Account, password)
	}
	if err != nil {
		return err
	}
	return h.grantOpenAccount(ctx, c, password)
}

// grantOpenAccount creates the account that is valid from every address.
func (h *Host) grantOpenAccount(ctx context.Context, c *Session, password string) error {
	open := who(Account, "%")
	return c.Do(ctx, "DROP USER IF EXISTS "+open, "CREATE USER "+open+" IDENTIFIED BY "+Quote(password)+" PASSWORD EXPIRE NEVER",
		"GRANT "+h.kind.Privileges+" ON *.* TO "+open)
}

// postponed says why the password can't leave its table yet.
func (h *Host) postponed(ctx context.Context, c *Session) error {
	if tabled, _ := c.Password(ctx); tabled == "" || !h.accounts.Shared() {
		return nil
	}
	rows, err := c.Rows(ctx, "SELECT host FROM information_schema.processlist WHERE user = ? AND command LIKE 'Binlog Dump%'", Account)
	var hosts []string
	for _, r := range rows {
		hosts = append(hosts, HostOf(r))
	}
	return cmp.Or(err, h.accounts.Obstacle(ctx, hosts))
}

// AccountCautions name what keeps a setup from replacing the password.
func (h *Host) AccountCautions(ctx context.Context, p database.Plan) []dbstate.Problem {
	c, err := h.Session(ctx)
	if err != nil {
		return nil
	}
	defer c.Close()
	if !p.Data {
		return maintenanceLogin(p, "/etc/mysql/debian.cnf")
	}
	return account.Postponed(h.postponed(ctx, c))
}

var hasPassword = regexp.MustCompile(`(?m)^\s*password[ \t]*=[ \t]*\S`)

// maintenanceLogin finds the random password that some packages give debian-sys-maint on each machine.
func maintenanceLogin(p database.Plan, path string) []dbstate.Problem {
	if text, _ := confine.ReadConfig(path); !p.Replaced || !hasPassword.Match(text) {
		return nil
	}
	return []dbstate.Problem{{
		Code: problem.LoginsRefused, Text: "the account debian-sys-maint gets the primary's password, so log rotation will fail here",
		Remedy: "afterwards copy " + path + " from the primary to this node",
	}}
}

// Remote is a connection to another node's server, with the account for replication.
func (h *Host) Remote(ctx context.Context, c *Session, peer dbstate.Peer, first ...string) (*Session, error) {
	tabled, err := c.Password(ctx)
	if err != nil {
		return nil, err
	}
	return h.LogIn(ctx, tabled, peer, first...)
}

// Dial is [Host.Remote], but holds no connection to this server while the login takes place.
func (h *Host) Dial(ctx context.Context, member dbstate.Peer) (*Session, error) {
	c, err := h.Session(ctx)
	if err != nil {
		return nil, err
	}
	tabled, err := c.Password(ctx)
	if c.Close(); err != nil {
		return nil, err
	}
	return h.LogIn(ctx, tabled, member)
}

// Login is what a server let a member in with.
type Login struct{ User, Password string }

// LogIn connects to a member's server. If that refuses, its node is asked to admit this one. With a
// table's password some other users are tried before [Account].
func (h *Host) LogIn(ctx context.Context, tabled string, peer dbstate.Peer, first ...string) (there *Session, err error) {
	err = h.accounts.LogIn(ctx, peer, tabled, Denied, func(password string) error {
		users := []string{h.kind.Member}
		if password == tabled {
			users = append(first, Account)
		}
		for _, user := range users {
			if there, err = h.RemoteAs(ctx, user, password, peer); err == nil {
				there.Login = Login{user, password}
			}
			if !Refused(err) {
				break
			}
		}
		return err
	})
	return there, err
}

// deniedErrors are the numbers with which a server refuses a password, or a host. MySQL 8.4 picks a
// random plugin for an unknown account, and gives 1524 if that one isn't loaded (MySQL bug 114876).
var deniedErrors = []uint16{1045, 1130, 1524, 1698}

// Denied reports whether a server has no account for a login.
func Denied(err error) bool {
	return slices.ContainsFunc(deniedErrors, func(number uint16) bool { return Is(err, number) })
}

// MustLogInAnew reports whether a replica, with the last error of its receiver, needs its login anew.
func (h *Host) MustLogInAnew(ctx context.Context, c *Session, errno string) bool {
	tabled, err := c.Password(ctx)
	denied := slices.ContainsFunc(deniedErrors, func(number uint16) bool { return fmt.Sprint(number) == errno })
	return err == nil && (denied || tabled == "" && h.accounts.Outdated())
}

// ChangeSource runs the statement that gives a replica its source, which begins with a head. It adds
// the login and the files for TLS, under the names that begin with a prefix, and then a tail.
// Unless the certificate must name the source's address, it turns that check off, or with asIs leaves it alone.
func (h *Host) ChangeSource(
	ctx context.Context, c *Session, source dbstate.Peer, head, prefix string, l Login, asIs bool, tail string,
) error {
	t, err := h.receiverTLS(source.Address)
	if err != nil {
		return err
	}
	for _, option := range [][2]string{{"USER", l.User}, {"PASSWORD", l.Password}, {"SSL_CA", t.CA}, {"SSL_CERT", t.Cert}, {"SSL_KEY", t.Key}} {
		head += fmt.Sprintf(", %s_%s = %s", prefix, option[0], Quote(option[1]))
	}
	if t.Mode == account.VerifyFull {
		head += ", " + prefix + "_SSL_VERIFY_SERVER_CERT = 1"
	} else if !asIs || t.CA != "" {
		head += ", " + prefix + "_SSL_VERIFY_SERVER_CERT = 0"
	}
	if err := h.accounts.NoteGiven(l.Password); err != nil {
		return err
	}
	return c.Discreetly(ctx, func() error { return c.Exec(ctx, head+tail) })
}

// Verifies reports whether a replica must check that a source's certificate names its address.
func (h *Host) Verifies(source dbstate.Peer) bool {
	want, _ := h.Trust.Receiver(source.Address)
	return want.ChecksAddress || h.accounts.TLS().Mode == account.VerifyFull
}

// errHostBlocked is a server's answer to a machine that has connected too often without logging in.
const errHostBlocked = 1129

func (h *Host) remoteConfig(user, password string, peer dbstate.Peer) (*mysql.Config, error) {
	config := mysql.NewConfig()
	config.User, config.Passwd, config.Net, config.Addr, config.DBName = user, password, "tcp", peer.Address.String(), daemonSchema
	tls, err := h.accounts.TLS().Config(peer.Address.Addr())
	if err != nil {
		return nil, err
	}
	// The password isn't sent in the clear without TLS, either.
	config.TLS, config.AllowFallbackToPlaintext = tls, !h.accounts.TLS().Required()
	return config, nil
}

// RemoteAs is a connection to another node's server, with any account.
func (h *Host) RemoteAs(ctx context.Context, user, password string, peer dbstate.Peer) (*Session, error) {
	config, err := h.remoteConfig(user, password, peer)
	if err != nil {
		return nil, err
	}
	reach := h.reach
	if h.Trust.Active() {
		reach = h.reachVerified
	}
	there, err := reach(ctx, peer, config)
	if Is(err, errHostBlocked) {
		err = fmt.Errorf("%w; TCP port checks from this machine cause that: on %s, run "+
			"SET GLOBAL max_connect_errors = 4294967295, and add that setting to the option file", err, peer.Node)
	}
	if err != nil {
		return nil, fmt.Errorf("the database server on %s (%s): connect to %s: %w", peer.Node, peer.Address, h.kind.Name, err)
	}
	return there, nil
}

// BeginMarker begins the write by which a partner is proved complete. The caller commits it.
func (c *Session) BeginMarker(ctx context.Context) error {
	// A marker that waits still locks its row, so each has its own. Those that are done are cleared
	// away.
	err := c.begin(ctx)
	old, err2 := c.Rows(ctx, "SELECT id FROM solevip.marker LIMIT 100 FOR UPDATE SKIP LOCKED")
	err = errors.Join(err, err2)
	for _, row := range old {
		err = errors.Join(err, c.Exec(ctx, "DELETE FROM solevip.marker WHERE id = ?", row["id"]))
	}
	if err == nil {
		err = c.Exec(ctx, "INSERT INTO solevip.marker (id) VALUES (UUID())")
	}
	return err
}
