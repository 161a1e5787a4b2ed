// Package role has the SQL for the role as which the members replicate from each other: its
// privileges, its password verifier, and the checks of solevip's schema. It neither chooses the
// password nor sends it to other nodes; package account does that.
package role

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// Name is the role as which the servers replicate from each other, and compare their WAL.
const Name = hba.Account

// Grants give the role its privileges. pg_rewind reads the primary's files with these functions.
var Grants = []string{
	GrantConnect,
	"GRANT pg_monitor TO " + Name,
	"GRANT EXECUTE ON FUNCTION pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), pg_read_binary_file(text), " +
		"pg_read_binary_file(text, bigint, bigint, boolean) TO " + Name,
}

// GrantConnect lets the role log in where that right was revoked from PUBLIC.
const GrantConnect = "GRANT CONNECT ON DATABASE postgres TO " + Name

// LacksConnect reports whether the role exists, and was not given [GrantConnect].
func LacksConnect(ctx context.Context, c pgsql.Querier) (bool, error) {
	r, err := c.Row(ctx, `SELECT rolname FROM pg_roles WHERE oid NOT IN (SELECT grantee FROM pg_database, aclexplode(datacl)
		WHERE datname = 'postgres' AND privilege_type = 'CONNECT') AND rolname = `+pgsql.Quote(Name))
	return r != nil, err
}

// PasswordInTable returns the password from the table of an earlier release, or "" if it is kept
// outside the database. Only a superuser's table is read, because another's could be a view that
// calls its owner's function.
func PasswordInTable(ctx context.Context, c pgsql.Querier) (string, error) {
	r, err := c.Row(ctx, `SELECT relkind FROM pg_class JOIN pg_roles AS r ON r.oid = relowner WHERE pg_class.oid = to_regclass('solevip.account') AND rolsuper`)
	if err == nil && r["relkind"] == "r" {
		r, err = c.Row(ctx, "SELECT password FROM ONLY solevip.account WHERE name = "+pgsql.Quote(Name))
	}
	if err == nil && r == nil {
		err = database.ErrNotSetUp
	}
	return r["password"], err
}

// CheckSchemaOwner fails if anyone but a superuser owns solevip's schema, or a relation in it.
func CheckSchemaOwner(ctx context.Context, c pgsql.Querier) error {
	r, err := c.Row(ctx, `SELECT rolname FROM pg_roles, pg_namespace AS n WHERE nspname = 'solevip' AND NOT rolsuper
		AND (pg_roles.oid = nspowner OR pg_roles.oid IN (SELECT relowner FROM pg_class WHERE relnamespace = n.oid))`)
	if err != nil || r == nil {
		return err
	}
	return fmt.Errorf("the role %s owns the schema solevip of the database postgres, or something in it, and is no superuser; "+
		"move it away with ALTER SCHEMA solevip RENAME TO solevip_other", pgsql.Ident(r["rolname"]))
}

// Verifier returns the SCRAM verifier that the server stores for a password (RFC 5802, section 3).
// A random password needs no random salt, so verifiers can be compared.
func Verifier(password string) string {
	const rounds = 4096
	salt := sha256.Sum256([]byte("salt of " + password))
	salted, _ := pbkdf2.Key(sha256.New, password, salt[:16], rounds, sha256.Size) // these lengths are valid
	key := func(name string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored, text := sha256.Sum256(key("Client Key")), base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", rounds, text(salt[:16]), text(stored[:]), text(key("Server Key")))
}
