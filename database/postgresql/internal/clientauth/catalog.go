package clientauth

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/hba"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
)

// catalog has the roles and databases, which are the same on every member.
type catalog struct {
	roles     []role
	databases []string // read only if a client's account is unknown
	match     matcher
	err       error // of a query that match has made
}

// rolesQuery follows the memberships as pg_hba.conf does: a superuser is in no group by itself.
const rolesQuery = `WITH RECURSIVE m AS (
		SELECT rolname, oid AS member_of, CASE WHEN rolpassword IS NULL THEN '' WHEN rolvaliduntil < now()
			THEN 'expired' WHEN rolpassword LIKE 'md5%%' THEN 'md5' ELSE 'scram' END AS password
		FROM pg_authid WHERE rolcanlogin AND rolname <> '` + hba.Account + `' AND %s
		UNION SELECT rolname, roleid, password FROM m JOIN pg_auth_members ON member = member_of)
	SELECT rolname, password, pg_get_userbyid(member_of) AS member_of FROM m ORDER BY 1`

const databasesQuery = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1"

// readCatalog reads the roles of the named clients, or with everything all roles and databases.
func readCatalog(
	ctx context.Context, c *pgsql.Pool, major int, clients []dbstate.Client, everything bool,
) (*catalog, error) {
	names := []string{"''"}
	for _, client := range clients {
		if utf8.ValidString(client.User) { // the server would refuse the query
			names = append(names, pgsql.Quote(client.User))
		}
	}
	query := fmt.Sprintf(rolesQuery, "rolname IN ("+strings.Join(slices.Compact(names), ", ")+")")
	if everything {
		query = fmt.Sprintf(rolesQuery, "true") + "; " + databasesQuery
	}
	all, err := c.All(ctx, query)
	if err != nil {
		return nil, err
	}
	k := &catalog{}
	for _, r := range all[0] {
		if n := len(k.roles); n == 0 || k.roles[n-1].name != r["rolname"] {
			k.roles = append(k.roles, role{name: r["rolname"], password: password(r["password"])})
		}
		last := &k.roles[len(k.roles)-1]
		last.groups = append(last.groups, r["member_of"])
	}
	for _, r := range slices.Concat(all[1:]...) {
		k.databases = append(k.databases, r["datname"])
	}
	if major >= 16 {
		k.match = k.askServer(ctx, c)
	}
	return k, nil
}

// askServer has the server match each expression, because its syntax is not that of package regexp.
func (k *catalog) askServer(ctx context.Context, c *pgsql.Pool) matcher {
	matching := map[string]map[string]bool{}
	return func(pattern, name string) bool {
		if matching[pattern] == nil {
			rows, err := c.Rows(ctx, `SELECT name FROM (SELECT rolname FROM pg_authid UNION SELECT datname
				FROM pg_database) AS known (name) WHERE name ~ `+pgsql.Quote(pattern)+` COLLATE "C"`)
			matching[pattern], k.err = map[string]bool{}, cmp.Or(k.err, err)
			for _, r := range rows {
				matching[pattern][r["name"]] = true
			}
		}
		return matching[pattern][name]
	}
}

// findLogin returns a named client's login. It fails if the role can't log in on any member.
func (k *catalog) findLogin(c dbstate.Client) (login, bool) {
	i := slices.IndexFunc(k.roles, func(r role) bool { return r.name == c.User })
	if i < 0 {
		return login{}, false
	}
	return login{k.roles[i], c.Database, c.TLS}, true
}

// listCandidates returns the logins that an unnamed client may make, without TLS. Of the roles or
// databases that the rules don't tell apart, it takes one.
func (k *catalog) listCandidates(c dbstate.Client, rules []rule) (all []login) {
	databases := k.databases
	if c.Database != "" {
		databases = []string{c.Database}
	}
	distinct := keepDistinct(databases, func(name string) string {
		return signature(rules, func(r rule) bool { return k.match.fitsDatabase(r, login{database: name}) })
	})
	namesakes := func(who role) []string { // for sameuser and samerole
		isNoDatabase := func(name string) bool { return !slices.Contains(databases, name) }
		return slices.DeleteFunc(slices.Clone(who.groups), isNoDatabase)
	}
	for _, who := range keepDistinct(k.roles, func(who role) string {
		fitting := signature(rules, func(r rule) bool { return k.match.fitsRole(r, who) })
		return fmt.Sprint(fitting, who.password, namesakes(who))
	}) {
		for _, name := range append(namesakes(who), distinct...) {
			all = append(all, login{role: who, database: name})
		}
	}
	return all
}

func signature(rules []rule, fits func(rule) bool) string {
	out := make([]byte, len(rules))
	for i, r := range rules {
		if fits(r) {
			out[i] = 1
		}
	}
	return string(out)
}

func keepDistinct[T any](all []T, key func(T) string) (out []T) {
	seen := map[string]bool{}
	for _, one := range all {
		if k := key(one); !seen[k] {
			seen[k], out = true, append(out, one)
		}
	}
	return out
}
