package postgresql

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	pgrole "github.com/solevip/solevip/database/postgresql/internal/role"
)

// account maintains the replication role, its password files and its lines in pg_hba.conf.
type account struct {
	pg        *instance
	conns     *connections
	accounts  *accounts.Store
	accepting sync.Mutex // one change of the account's rules and files at a time
	derived   atomic.Pointer[verifier]
}

type verifier struct{ password, text string }

// verifierOf caches the last result, because SCRAM is slow by design.
func (a *account) verifierOf(password string) string {
	v := a.derived.Load()
	if v == nil || v.password != password {
		v = &verifier{password, pgrole.Verifier(password)}
		a.derived.Store(v)
	}
	return v.text
}

// runUnlogged runs statements in a session that leaves no text in a log, and fires no trigger.
func (a *account) runUnlogged(ctx context.Context, statements ...string) error {
	c, err := a.conns.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	return c.Do(ctx, append([]string{discreet}, statements...)...)
}

// discreet keeps a session's statements out of the logs and the statistics.
const discreet = `SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1; SET log_min_duration_sample = -1;
	SET log_transaction_sample_rate = 0; SET track_activities = off; SET pg_stat_statements.track = none; SET pgaudit.log = none;
	SET session_replication_role = replica`

// grantConnect gives the role a right that earlier releases left to PUBLIC. The commit doesn't wait
// for the standby, which may need the right to connect.
func (c *session) grantConnect(ctx context.Context) error {
	if lacks, err := pgrole.LacksConnect(ctx, c); !lacks {
		return err
	}
	return c.Do(ctx, "SET LOCAL synchronous_commit = local; "+pgrole.GrantConnect)
}

// create creates the schema and the account with a new password. With shared, the password is
// stored outside the database. A view shows it only to superusers, because its functions run with
// the reader's privileges.
func (a *account) create(ctx context.Context, c *session, shared bool) error {
	r, err := c.Row(ctx, `SELECT (SELECT relkind FROM pg_class WHERE oid = to_regclass('solevip.account')) AS relkind, to_regrole(`+pgsql.Quote(pgrole.Name)+`) AS role`)
	if err := errors.Join(err, pgrole.CheckSchemaOwner(ctx, c)); err != nil {
		return err
	}
	statements := slices.Clone(createHeartbeat)
	if kind := map[string]string{"r": "TABLE", "v": "VIEW"}[r["relkind"]]; kind != "" {
		statements = append(statements, "DROP "+kind+" solevip.account")
	}
	secret := accounts.Secret{Password: accounts.NewPassword()}
	if shared {
		if secret, err = a.accounts.Renew(ctx); err != nil {
			return err
		}
		statements = append(statements, `CREATE VIEW solevip.account AS SELECT `+pgsql.Quote(pgrole.Name)+`::text AS name, substring(coalesce(
			pg_read_file(`+pgsql.Quote(datadir.PasswordFile)+`, 0, 100, true), pg_read_file('../.solevip-' || current_setting('port') || '.pass', 0, 100, true)) FROM '[-\w]+') AS password`)
	} else {
		statements = append(statements, "CREATE TABLE solevip.account (name text PRIMARY KEY, password text NOT NULL)",
			"INSERT INTO solevip.account VALUES ("+pgsql.Quote(pgrole.Name)+", "+pgsql.Quote(secret.Password)+")")
	}
	verb := "ALTER"
	if r["role"] == "" {
		verb = "CREATE"
	}
	statements = append(statements, verb+" ROLE "+pgrole.Name+" LOGIN REPLICATION NOSUPERUSER NOCREATEROLE NOCREATEDB PASSWORD "+pgsql.Quote(pgrole.Verifier(secret.Password)))
	if err := a.runUnlogged(ctx, strings.Join(append(statements, pgrole.Grants...), "; ")); err != nil || !shared {
		return err
	}
	err = a.accept(ctx, c)
	a.accounts.Spread(ctx)
	return err
}

// correction removes one difference between the server and the account's file.
type correction func(context.Context) error

// compare changes nothing. A server whose password is in the table keeps its unrestricted rules.
func (a *account) compare(ctx context.Context, c *session) (is accounts.Condition, todo []correction, err error) {
	tabled, err := pgrole.PasswordInTable(ctx, c)
	if err != nil {
		return is, nil, err
	}
	r, err := c.Row(ctx, "SELECT pg_is_in_recovery() AS standby, (SELECT rolpassword FROM pg_authid WHERE rolname = "+pgsql.Quote(pgrole.Name)+") AS verifier")
	if err != nil {
		return is, nil, err
	}
	is.Primary, is.InTable = r["standby"] == "f", tabled != ""
	if rules, err := a.conns.access().Plan(ctx, c, is.InTable); err == nil { // a file with a mistake is reported elsewhere
		if is.Lockout = rules.Lockout; rules.Changed && !rules.Opens {
			todo = append(todo, func(ctx context.Context) error { return a.conns.access().Write(ctx, c, rules.File) })
		}
	}
	if password := a.accounts.Secret().Password; password != "" && !is.InTable {
		if !a.pg.data().HasPassword(password, a.pg.o.Port) {
			todo = append(todo, func(ctx context.Context) error { return a.updatePassword(ctx, c, password) })
		}
		if want := a.verifierOf(password); is.Primary && r["verifier"] != "" && r["verifier"] != want {
			todo = append(todo, func(ctx context.Context) error { // the synchronous standby may need this to connect
				return a.runUnlogged(ctx, "SET synchronous_commit = local", "ALTER ROLE "+pgrole.Name+" PASSWORD "+pgsql.Quote(want))
			})
		}
	}
	is.Differs = len(todo) > 0
	return is, todo, nil
}

// accept makes the server accept the password and the addresses in the account's file.
func (a *account) accept(ctx context.Context, c *session) error {
	a.accepting.Lock()
	defer a.accepting.Unlock()
	_, todo, err := a.compare(ctx, c)
	for _, correct := range todo {
		err = errors.Join(err, correct(ctx))
	}
	return err
}

func (a *account) problems(ctx context.Context, c *session) []dbstate.Problem {
	return a.accounts.Problems(func() (accounts.Condition, error) {
		is, _, err := a.compare(ctx, c)
		return is, err
	})
}

func (r *replication) fixAccount(ctx context.Context, c *session) error {
	tabled, err := pgrole.PasswordInTable(ctx, c)
	if err != nil || !r.accounts.Shared() {
		return nil // the check reports a server that doesn't answer, or isn't set up
	}
	if tabled == "" {
		r.accounts.Fetch(ctx)
	}
	return r.account.accept(ctx, c)
}

// placePassword stores the password where the fewest backups include it, and returns the path for
// the WAL receiver.
func (a *account) placePassword(ctx context.Context, c *session, password string) (string, error) {
	if a.pg.data().PasswordExposed() && a.pg.data().Note().Alias == "" { // by this path the primary sees that the name must change
		return datadir.ExposedPasswordFile, nil
	}
	a.accepting.Lock()
	defer a.accepting.Unlock()
	if err := errors.Join(a.pg.data().WritePassword(password), a.pg.data().Owner().Remove(a.pg.data().Path(datadir.ExposedPasswordFile))); err != nil {
		return "", err
	}
	if err := a.writeBeside(ctx, c, datadir.PasswordLine(password)); err != nil {
		a.pg.o.Log.Info("the replication password stays in the data directory; a server started from a snapshot of it can log in", "err", err)
		return datadir.PasswordFile, nil
	}
	return a.pg.data().OuterPasswordFile(a.pg.o.Port), a.pg.data().Owner().Remove(a.pg.data().Path(datadir.PasswordFile))
}

// updatePassword replaces the password under the same path, so that the WAL receiver stays
// connected.
func (a *account) updatePassword(ctx context.Context, c *session, password string) error {
	beside := a.writeBeside(ctx, c, datadir.PasswordLine(password))
	if beside != nil { // the inner file would only hide that the receiver's is stale
		outer := pgsql.Quote(a.pg.data().OuterPasswordFile(a.pg.o.Port))
		r, err := c.Row(ctx,
			"SELECT pg_is_in_recovery() AND strpos(current_setting('primary_conninfo'), "+outer+") > 0 AS used")
		if err != nil || r["used"] == "t" {
			return errors.Join(beside, err)
		}
	}
	if _, err := a.pg.data().Read(datadir.PasswordFile); err == nil || beside != nil {
		return a.pg.data().WritePassword(password)
	}
	return nil
}

// writeBeside writes the file beside the data, and fails unless the server can read it there.
func (a *account) writeBeside(ctx context.Context, c *session, text string) error {
	name := filepath.Base(a.pg.data().OuterPasswordFile(a.pg.o.Port))
	path, err := a.pg.data().Owner().WriteBesideTarget(name, []byte(text))
	if err != nil {
		return err
	}
	return c.Do(ctx, "SELECT length(pg_read_binary_file("+pgsql.Quote(path)+"))") // SELinux may forbid it
}
