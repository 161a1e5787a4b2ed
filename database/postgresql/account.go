package postgresql

import (
	"context"
	"crypto/rand"
	"errors"

	"github.com/solevip/solevip/database"
)

// account is the user as which servers replicate from each other, and compare their logs.
const account = "solevip_replica"

// Codes of the server's errors.
const (
	errNoTable  = "42P01"
	errNoSchema = "3F000"
	errBadValue = "22023"
)

// rights are what the account needs: the functions are those that pg_rewind reads the writer's
// files with.
var rights = []string{
	"GRANT pg_monitor TO " + account,
	"GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), " +
		"pg_read_binary_file(text, bigint, bigint, boolean) TO " + account,
}

// password reads what every copy has: only the server's own user may.
func (c *session) password(ctx context.Context) (string, error) {
	r, err := c.row(ctx, "SELECT password FROM solevip.account WHERE name = "+quote(account))
	if is(err, errNoTable) || is(err, errNoSchema) || err == nil && r == nil {
		return "", database.ErrNotSetUp
	}
	return r["password"], err
}

func (s *Server) password(ctx context.Context) (string, error) {
	c, err := s.take(ctx, s.watch)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.password(ctx)
}

// createAccount makes the schema and the account, with a password of its own, unless they are
// there.
func (c *session) createAccount(ctx context.Context) error {
	err := c.do(ctx, append(createHeartbeat, "CREATE TABLE IF NOT EXISTS solevip.account (name text PRIMARY KEY, password text NOT NULL)")...)
	if err != nil {
		return err
	}
	password, err := c.password(ctx)
	if errors.Is(err, database.ErrNotSetUp) {
		password = rand.Text()
		err = c.do(ctx, "INSERT INTO solevip.account VALUES ("+quote(account)+", "+quote(password)+")")
	}
	if err != nil {
		return err
	}
	verb := "ALTER"
	if r, err := c.row(ctx, "SELECT 1 AS there FROM pg_roles WHERE rolname = "+quote(account)); err != nil {
		return err
	} else if r == nil {
		verb = "CREATE"
	}
	return c.do(ctx, append([]string{"SET password_encryption = 'scram-sha-256'", verb + " ROLE " + account + " LOGIN REPLICATION PASSWORD " + quote(password)}, rights...)...)
}

// accountReady reports whether the account is there with its password.
func (c *session) accountReady(ctx context.Context) (bool, error) {
	if _, err := c.password(ctx); errors.Is(err, database.ErrNotSetUp) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	r, err := c.row(ctx, "SELECT 1 AS there FROM pg_roles WHERE rolreplication AND rolname = "+quote(account))
	return r != nil, err
}
