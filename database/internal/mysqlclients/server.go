package mysqlclients

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/database/dbstate"
)

// server is what decides a login. It has only the facts that the listed clients need.
type server struct {
	dialect  Dialect
	accounts []account // in the order in which the server tries them
	names    map[netip.Addr]hostName

	isWritable, resolvesNames      bool
	offersTLS, requiresTLS, hasCA  bool
	hasExpiredCertificate          bool
	lacksRSAKey                    map[string]bool     // by plugin
	databases                      map[string]bool     // nil if no client names one
	hasGlobalPrivilege             map[string]bool     // by account
	grantedDatabases, grantsByName map[string][]string // patterns by user, and GRANT statements by account
}

// rsaKeys are the status variables with the keys that protect a password without TLS, by plugin.
var rsaKeys = map[string]string{
	"caching_sha2_password": "caching_sha2_password_rsa_public_key", "sha256_password": "rsa_public_key",
}

func (s *server) readSettings(ctx context.Context, c Conn, offersTLS string, clients []dbstate.Client) error {
	rows, err := c.Rows(ctx, `SELECT @@global.read_only AS read_only, @@global.skip_name_resolve AS skips_names,
		@@global.require_secure_transport AS requires_tls, CONCAT_WS('', @@global.ssl_ca, @@global.ssl_capath) AS ca,
		EXISTS (`+offersTLS+`) AS offers_tls`)
	if err != nil {
		return err
	}
	set := rows[0]
	s.isWritable, s.resolvesNames = set["read_only"] == "0" || set["read_only"] == "OFF", set["skips_names"] == "0"
	s.offersTLS, s.requiresTLS, s.hasCA = set["offers_tls"] == "1", set["requires_tls"] == "1", set["ca"] != ""
	if !s.dialect.hasRSAKeys && !slices.ContainsFunc(clients, func(c dbstate.Client) bool { return c.TLS }) {
		return nil
	}
	rows, err = c.Rows(ctx, `SHOW GLOBAL STATUS WHERE variable_name IN
		('Ssl_server_not_after', 'Caching_sha2_password_rsa_public_key', 'Rsa_public_key')`)
	status := map[string]string{}
	for _, r := range rows {
		status[strings.ToLower(r["variable_name"])] = r["value"]
	}
	end, unknown := time.Parse("Jan _2 15:04:05 2006 MST", status["ssl_server_not_after"])
	s.hasExpiredCertificate, s.lacksRSAKey = unknown == nil && end.Before(time.Now()), map[string]bool{}
	for plugin, variable := range rsaKeys {
		s.lacksRSAKey[plugin] = s.dialect.hasRSAKeys && status[variable] == ""
	}
	return err
}

// readDatabases ignores the hosts of grants, and what they allow. The comparison of the data covers those.
func (s *server) readDatabases(ctx context.Context, c Conn, clients []dbstate.Client) error {
	if !slices.ContainsFunc(clients, func(c dbstate.Client) bool { return c.Database != "" }) {
		return nil
	}
	databases, err1 := c.Rows(ctx, "SHOW DATABASES")
	global, err2 := c.Rows(ctx, `SELECT DISTINCT grantee FROM information_schema.user_privileges
		WHERE privilege_type <> 'USAGE'`)
	granted, err3 := c.Rows(ctx, `/*M! SET STATEMENT lock_wait_timeout = 0 FOR */ SELECT user, db FROM mysql.db
		UNION SELECT user, db FROM mysql.tables_priv UNION SELECT user, db FROM mysql.procs_priv`)
	s.databases, s.hasGlobalPrivilege, s.grantedDatabases = map[string]bool{}, map[string]bool{}, map[string][]string{}
	for _, r := range databases {
		s.databases[r["database"]] = true
	}
	for _, r := range global {
		s.hasGlobalPrivilege[r["grantee"]] = true
	}
	for _, r := range granted {
		s.grantedDatabases[r["user"]] = append(s.grantedDatabases[r["user"]], r["db"])
	}
	return cmp.Or(err1, err2, err3)
}

// readGrants reads those of the accounts that this server would choose differently from the primary.
func (s *server) readGrants(ctx context.Context, c Conn, clients []dbstate.Client) error {
	s.grantsByName = map[string][]string{}
	for _, client := range clients {
		for _, l := range s.listLogins(client) {
			if !l.changesAccount() || l.here == nil {
				continue
			}
			if err := cmp.Or(s.readGrantsOf(ctx, c, l.here), s.readGrantsOf(ctx, c, l.there)); err != nil {
				return err
			}
		}
	}
	return nil
}

// readGrantsOf leaves the account's host out, so that the grants of two accounts can be compared.
func (s *server) readGrantsOf(ctx context.Context, c Conn, a *account) error {
	if s.grantsByName[a.String()] != nil {
		return nil
	}
	rows, err := c.Rows(ctx, "SHOW GRANTS FOR ?@?", a.user, a.host)
	for _, row := range rows {
		for _, grant := range row {
			grant = strings.ReplaceAll(grant, "@`"+a.host+"`", "")
			s.grantsByName[a.String()] = append(s.grantsByName[a.String()], grant)
		}
	}
	return err
}
