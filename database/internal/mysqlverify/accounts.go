package mysqlverify

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/verify"
)

// packageUsers come with the server, and its upgrades change them on each machine.
var packageUsers = []string{"debian-sys-maint", "mariadb.sys", "mysql.sys", "mysql.session", "mysql.infoschema"}

func isUsersAccount(user string) bool {
	return !strings.HasPrefix(user, "solevip_") && !slices.Contains(packageUsers, user)
}

func userOf(account string) string {
	user, _, _ := strings.CutLast(account, "@")
	return user
}

// grantTable is a table in the schema mysql, with the columns that name the account.
type grantTable struct{ name, user, host string }

// grantTables returns the table of accounts first.
func (c *session) grantTables() []grantTable {
	common := []grantTable{
		{"db", "user", "host"}, {"tables_priv", "user", "host"}, {"columns_priv", "user", "host"},
		{"procs_priv", "user", "host"}, {"proxies_priv", "user", "host"},
	}
	if c.pool.MariaDB {
		return append([]grantTable{{"global_priv", "user", "host"}, {"roles_mapping", "user", "host"}}, common...)
	}
	return append([]grantTable{
		{"user", "user", "host"}, {"global_grants", "user", "host"},
		{"role_edges", "to_user", "to_host"}, {"default_roles", "user", "host"},
	}, common...)
}

func (c *session) listAccounts(ctx context.Context, machine string) (accounts []verify.Object, err error) {
	rows, err := c.query(ctx, "SELECT "+tag+" user, host FROM mysql."+c.grantTables()[0].name)
	for _, r := range rows {
		if isUsersAccount(r["user"]) {
			accounts = append(accounts, verify.Object{
				Name:  verify.Name{Kind: verify.KindAccount, Name: r["user"] + "@" + r["host"]},
				Local: slices.Contains([]string{"localhost", "127.0.0.1", "::1", strings.ToLower(machine)}, r["host"]),
			})
		}
	}
	return accounts, err
}

// accountOutline are the columns of grant tables that no upgrade changes.
var accountOutline = []string{"db", "table_name", "column_name", "routine_name", "role", "from_user", "proxied_user"}

func (c *session) describeAccounts(ctx context.Context, names []string) (descriptions, error) {
	users := make([]string, len(names))
	for i, name := range names {
		users[i] = userOf(name)
	}
	definitions, outlines := map[string][]string{}, map[string][]string{}
	for i, table := range c.grantTables() {
		rows, err := c.readGrants(ctx, table, users)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			account := r[table.user] + "@" + r[table.host]
			if i > 0 && definitions[account] == nil {
				continue
			}
			definitions[account] = append(definitions[account], table.name+r.format())
			if outline := r.only(accountOutline...); len(outline) > 0 {
				outlines[account] = append(outlines[account], table.name+outline.format())
			}
		}
	}
	found := descriptions{}
	for account, definition := range definitions {
		slices.Sort(definition)
		slices.Sort(outlines[account])
		found[account] = verify.Description{
			Exists: true, Definition: hashTexts(definition), Outline: hashTexts(outlines[account]),
		}
	}
	return found, nil
}

// readGrants returns the rows of some users, without what each server sets by itself.
func (c *session) readGrants(ctx context.Context, table grantTable, users []string) ([]row, error) {
	rows, err := c.query(ctx, "SELECT "+tag+" * FROM mysql."+table.name+" WHERE "+isOneOf(table.user, users))
	if err == nil && table.name == "procs_priv" && len(rows) > 0 {
		rows, err = c.withoutAutomaticGrants(ctx, rows)
	}
	if table.name == "tables_priv" { // a row without privileges only sums up those in columns_priv
		rows = slices.DeleteFunc(rows, func(r row) bool { return r["table_priv"] == "" })
	}
	for _, r := range rows {
		delete(r, "timestamp")
		delete(r, "grantor")
		delete(r, "password_last_changed")
		switch table.name {
		case "tables_priv":
			delete(r, "column_priv")
		case "global_priv":
			r["priv"] = normalizeJSON(r["priv"])
		case "user":
			r["user_attributes"] = normalizeJSON(r["user_attributes"])
		}
	}
	return rows, err
}

// withoutAutomaticGrants removes what automatic_sp_privileges may have granted. The primary does that
// for a routine's creator, and a replica for its definer, whose roles it doesn't know.
func (c *session) withoutAutomaticGrants(ctx context.Context, grants []row) ([]row, error) {
	schemas := map[string]bool{}
	for _, g := range grants {
		schemas[g["db"]] = true
	}
	routines, err := c.query(ctx, `SELECT routine_schema AS db, routine_name AS name, definer AS definer
		FROM information_schema.routines WHERE `+isOneOf("routine_schema", slices.Collect(maps.Keys(schemas))))
	defined := map[[3]string]bool{}
	for _, r := range routines {
		defined[[3]string{r["db"], strings.ToLower(r["name"]), r["definer"]}] = true
	}
	return slices.DeleteFunc(grants, func(g row) bool {
		return defined[[3]string{g["db"], strings.ToLower(g["routine_name"]), g["user"] + "@" + g["host"]}] ||
			userOf(g["grantor"]) == g["user"] && g["proc_priv"] == "Execute,Alter Routine"
	}), err
}

// saltedPlugins hash a password anew on each MariaDB server, because its log has the plain statement.
var saltedPlugins = []any{"parsec", "caching_sha2_password"}

// normalizeJSON returns an account's attributes in a form that is the same on each server.
func normalizeJSON(text string) string {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var value any
	if decoder.Decode(&value) != nil {
		return text
	}
	return normalizeValue(value)
}

func normalizeValue(value any) string {
	var parts []string
	switch value := value.(type) {
	case map[string]any:
		delete(value, "version_id")
		if changed, has := value["password_last_changed"]; has { // 0 means that the password has expired
			value["password_last_changed"] = changed == json.Number("0")
		}
		if slices.Contains(saltedPlugins, any(fmt.Sprint(value["plugin"]))) {
			delete(value, "authentication_string")
		}
		for name, member := range value {
			if text := normalizeValue(member); text != `"false"` && text != `""` {
				parts = append(parts, fmt.Sprintf("%q:%s", name, text))
			}
		}
	case []any:
		for _, element := range value {
			parts = append(parts, normalizeValue(element))
		}
	default:
		return fmt.Sprintf("%q", fmt.Sprint(value))
	}
	slices.Sort(parts)
	return "{" + strings.Join(parts, ",") + "}"
}
