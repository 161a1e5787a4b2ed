package postgresql

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/replstate"
	"github.com/solevip/solevip/database/postgresql/internal/role"
	"github.com/solevip/solevip/database/postgresql/internal/standbys"
	"github.com/solevip/solevip/durable"
)

// Codes of the server's errors.
const (
	errNoRule      = "28000"
	errBadPassword = "28P01"
)

// password is the one to try first. It is "" on a node that has yet to get it from a member.
func (c *session) password(ctx context.Context) (string, error) {
	password, err := role.PasswordInTable(ctx, c)
	if err == nil && password == "" {
		password = c.s.accounts.Secret().Password
	}
	return password, err
}

func (s *Server) password(ctx context.Context) (string, error) {
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.password(ctx)
}

// login connects to a member's server. If that refuses, its node is asked to admit this one.
func (s *Server) login(ctx context.Context, password string, peer database.Peer) (there *session, err error) {
	refused := func(err error) bool { return pgsql.HasCode(err, errNoRule) || pgsql.HasCode(err, errBadPassword) }
	err = s.accounts.LogIn(ctx, peer, password, refused, func(password string) error {
		conn, err := pgsql.ConnectPeer(ctx, role.Name, password, peer.Address, s.tlsWords())
		if err == nil {
			there = &session{Session: pgsql.Remote(conn)}
		}
		return err
	})
	return there, err
}

// passwordAt is the one for a new login at another server. A kept connection may be older than it.
func (c *session) passwordAt(ctx context.Context, there *session) string {
	if there.Conn().Password == c.s.accounts.Secret().Password { // this standby may have yet to replay its change
		return there.Conn().Password
	}
	password, _ := c.password(ctx)
	return cmp.Or(password, there.Conn().Password)
}

// tlsWords end the connection string for another member's server.
func (s *Server) tlsWords() (text string) {
	t := s.accounts.TLS()
	for _, word := range []struct{ name, value string }{{"sslmode", string(t.Mode)}, {"sslrootcert", t.CA}, {"sslcert", t.Cert}, {"sslkey", t.Key}} {
		if word.value != "" {
			text += " " + word.name + "=" + word.value
		}
	}
	return text
}

// hasOtherTLS reports whether a standby follows by other rules for TLS than those of the options.
func (s *Server) hasOtherTLS(f replstate.Facts) bool {
	want := pgsql.ParseConninfo(s.tlsWords())
	return f.Standby() && f.Source["user"] == role.Name &&
		slices.ContainsFunc([]string{"sslmode", "sslrootcert", "sslcert", "sslkey"}, func(name string) bool { return f.Source[name] != want[name] })
}

// discreetly runs statements as one transaction that leaves no text in a log, and fires no trigger.
func (s *Server) discreetly(ctx context.Context, statements ...string) error {
	c, err := s.connect(ctx, "postgres")
	if err != nil {
		return err
	}
	defer c.Drop()
	return c.Do(ctx, `SET log_statement = none; SET log_min_error_statement = panic; SET log_min_duration_statement = -1; SET log_min_duration_sample = -1;
		SET log_transaction_sample_rate = 0; SET track_activities = off; SET pg_stat_statements.track = none; SET pgaudit.log = none;
		SET session_replication_role = replica`, strings.Join(statements, "; "))
}

// createAccount makes the schema and the account with a new password. With shared that is kept
// outside the database, and a view shows it to superusers: the reader's own rights count for a function.
func (s *Server) createAccount(ctx context.Context, c *session, shared bool) error {
	r, err := c.Row(ctx, `SELECT (SELECT relkind FROM pg_class WHERE oid = to_regclass('solevip.account')) AS relkind, to_regrole(`+pgsql.Quote(role.Name)+`) AS role`)
	if err := errors.Join(err, role.CheckSchemaOwner(ctx, c)); err != nil {
		return err
	}
	statements := slices.Clone(createHeartbeat)
	if kind := map[string]string{"r": "TABLE", "v": "VIEW"}[r["relkind"]]; kind != "" {
		statements = append(statements, "DROP "+kind+" solevip.account")
	}
	secret := accounts.Secret{Password: accounts.NewPassword()}
	if shared {
		if secret, err = s.accounts.Renew(ctx); err != nil {
			return err
		}
		statements = append(statements, `CREATE VIEW solevip.account AS SELECT `+pgsql.Quote(role.Name)+`::text AS name, substring(coalesce(
			pg_read_file(`+pgsql.Quote(datadir.PasswordFile)+`, 0, 100, true), pg_read_file('../.solevip-' || current_setting('port') || '.pass', 0, 100, true)) FROM '[-\w]+') AS password`)
	} else {
		statements = append(statements, "CREATE TABLE solevip.account (name text PRIMARY KEY, password text NOT NULL)",
			"INSERT INTO solevip.account VALUES ("+pgsql.Quote(role.Name)+", "+pgsql.Quote(secret.Password)+")")
	}
	verb := "ALTER"
	if r["role"] == "" {
		verb = "CREATE"
	}
	statements = append(statements, verb+" ROLE "+role.Name+" LOGIN REPLICATION NOSUPERUSER NOCREATEROLE NOCREATEDB PASSWORD "+pgsql.Quote(role.Verifier(secret.Password)))
	if err := s.discreetly(ctx, append(statements, role.Grants...)...); err != nil || !shared {
		return err
	}
	err = s.accept(ctx, c)
	s.accounts.Spread(ctx)
	return err
}

// correction is a difference between the server and the account's file, and what removes it.
type correction func(context.Context) error

// compareAccount changes nothing. A server whose password is in the table keeps its open rules.
func (s *Server) compareAccount(ctx context.Context, c *session) (is accounts.Standing, todo []correction, err error) {
	tabled, err := role.PasswordInTable(ctx, c)
	if err != nil {
		return is, nil, err
	}
	r, err := c.Row(ctx, "SELECT pg_is_in_recovery() AS standby, (SELECT rolpassword FROM pg_authid WHERE rolname = "+pgsql.Quote(role.Name)+") AS verifier")
	if err != nil {
		return is, nil, err
	}
	is.Writer, is.InTable = r["standby"] == "f", tabled != ""
	if rules, err := s.access().Plan(ctx, c, is.InTable); err == nil { // a file with a mistake is reported elsewhere
		if is.Lockout = rules.Lockout; rules.Changed && !rules.Opens {
			todo = append(todo, func(ctx context.Context) error { return s.access().Write(ctx, c, rules.File) })
		}
	}
	if password := s.accounts.Secret().Password; password != "" && !is.InTable {
		if !s.data().HasPassword(password, s.o.Port) {
			todo = append(todo, func(ctx context.Context) error { return s.keepPassword(ctx, c, password) })
		}
		if want := role.Verifier(password); is.Writer && r["verifier"] != "" && r["verifier"] != want {
			todo = append(todo, func(ctx context.Context) error { // the partner may need this to connect
				return s.discreetly(ctx, "SET synchronous_commit = local", "ALTER ROLE "+role.Name+" PASSWORD "+pgsql.Quote(want))
			})
		}
	}
	is.Differs = len(todo) > 0
	return is, todo, nil
}

// accept has the server accept the password and the addresses in the account's file.
func (s *Server) accept(ctx context.Context, c *session) error {
	s.accepting.Lock()
	defer s.accepting.Unlock()
	_, todo, err := s.compareAccount(ctx, c)
	for _, correct := range todo {
		err = errors.Join(err, correct(ctx))
	}
	return err
}

// Admit implements [accounts.Admitter].
func (s *Server) Admit(ctx context.Context, node string, seen netip.Addr, m accounts.Message) (accounts.Message, error) {
	return s.accounts.Admit(node, seen, m, func() {
		if err := s.with(func(c *session, ctx context.Context) error { return s.accept(ctx, c) })(ctx); err != nil {
			s.o.Log.Debug("member not admitted yet", "node", node, "err", err)
		}
	})
}

func (s *Server) accountProblems(ctx context.Context, c *session, f replstate.Facts) []database.Problem {
	return s.accounts.Problems(func() (accounts.Standing, error) {
		is, _, err := s.compareAccount(ctx, c)
		is.Differs = is.Differs || s.hasOtherTLS(f)
		return is, err
	})
}

func (s *Server) mendAccount(ctx context.Context, c *session, f replstate.Facts) error {
	tabled, err := role.PasswordInTable(ctx, c)
	if err != nil || !s.accounts.Shared() {
		return nil // the look reports a server that doesn't answer, or isn't set up
	}
	if tabled == "" {
		s.accounts.Fetch(ctx)
	}
	if err := s.accept(ctx, c); err != nil || !s.hasOtherTLS(f) || f.Receiver["status"] != "streaming" {
		return err
	}
	return s.receive(ctx, database.Peer{Node: "the primary", Address: f.Follows()}, strings.HasPrefix(f.Source["application_name"], standbys.PartnerPrefix))
}

// placePassword puts the password where the fewest copies have it, and returns the receiver's path.
func (s *Server) placePassword(ctx context.Context, c *session, password string) (string, error) {
	if s.data().PasswordExposed() && s.data().Note().Alias == "" { // by this path the writer sees that the name must change
		return datadir.ExposedPasswordFile, nil
	}
	s.accepting.Lock()
	defer s.accepting.Unlock()
	if err := errors.Join(s.data().WritePassword(password), s.data().Owner().Remove(s.data().Path(datadir.ExposedPasswordFile))); err != nil {
		return "", err
	}
	if err := s.writeBeside(ctx, c, datadir.PasswordLine(password)); err != nil {
		s.o.Log.Info("the replication password stays in the data directory; a server started from a snapshot of it can log in", "err", err)
		return datadir.PasswordFile, nil
	}
	return s.data().OuterPasswordFile(s.o.Port), s.data().Owner().Remove(s.data().Path(datadir.PasswordFile))
}

// keepPassword replaces the password without a change of the receiver's path, so that stays connected.
func (s *Server) keepPassword(ctx context.Context, c *session, password string) error {
	beside := s.writeBeside(ctx, c, datadir.PasswordLine(password))
	if _, err := s.data().Read(datadir.PasswordFile); err == nil || beside != nil {
		return s.data().WritePassword(password)
	}
	return nil
}

// writeBeside writes the file beside the data, and fails unless the server can read it there.
func (s *Server) writeBeside(ctx context.Context, c *session, text string) error {
	data, err := filepath.EvalSymlinks(s.o.Data)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(data), filepath.Base(s.data().OuterPasswordFile(s.o.Port)))
	if err := durable.WriteFile(path, []byte(text)); err != nil { // the folder may be root's
		return err
	}
	user, group, err := local.Owner(data)
	if err != nil {
		return err
	}
	if err := os.Lchown(path, user, group); err != nil {
		return err
	}
	return c.Do(ctx, "SELECT length(pg_read_binary_file("+pgsql.Quote(path)+"))") // SELinux may forbid it
}
