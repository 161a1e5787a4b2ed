package mysqlclients

import (
	"slices"
	"strings"
)

// Dialect is what differs between the two servers.
type Dialect struct {
	accountsQuery string // its columns are those that [readAccounts] reads
	hasCIDR       bool
	hasRSAKeys    bool
	// rank orders the accounts that match a client. The server takes the lowest.
	rank       func(account) []int
	loadPlugin func(name string) string // a remedy
}

const loadPlugin = "install the plugin on that node, load it with plugin_load_add in the server's option file, " +
	"and restart the server"

// MariaDB is the dialect of that server.
var MariaDB = Dialect{
	accountsQuery: `SET STATEMENT lock_wait_timeout = 0 FOR SELECT user, host,
		CONCAT_WS(' ', JSON_VALUE(priv, '$.plugin'), JSON_EXTRACT(priv, '$.auth_or[*].plugin')) AS plugins,
		SHA2(CONCAT_WS(' ', JSON_VALUE(priv, '$.authentication_string'), JSON_EXTRACT(priv, '$.auth_or')), 256) AS secret,
		JSON_EXTRACT(priv, '$.account_locked') LIKE 'true' AS locked,
		JSON_VALUE(priv, '$.password_last_changed') = 0 OR
			UNIX_TIMESTAMP() - JSON_VALUE(priv, '$.password_last_changed') >= 86400 * NULLIF(COALESCE(
				NULLIF(JSON_VALUE(priv, '$.password_lifetime'), -1), @@global.default_password_lifetime), 0) AS expired,
		ELT(JSON_VALUE(priv, '$.ssl_type'), 'ANY', 'X509', 'SPECIFIED') AS ssl_type,
		JSON_VALUE(priv, '$.default_role') <> '' AS has_role
		FROM mysql.global_priv WHERE COALESCE(JSON_EXTRACT(priv, '$.is_role'), '') NOT LIKE 'true'`,
	rank:       rankInMariaDB,
	loadPlugin: func(string) string { return loadPlugin },
}

// MySQL is the dialect of that server.
var MySQL = Dialect{
	accountsQuery: `SELECT user, host, ssl_type, account_locked = 'Y' AS locked,
		CONCAT_WS(' ', plugin, user_attributes->'$.multi_factor_authentication[*].plugin') AS plugins,
		SHA2(authentication_string, 256) AS secret,
		password_expired = 'Y' OR password_last_changed + INTERVAL
			NULLIF(COALESCE(password_lifetime, @@global.default_password_lifetime), 0) DAY < NOW() AS expired,
		@@global.mandatory_roles <> '' OR (user, host) IN (SELECT user, host FROM mysql.default_roles) OR
			@@global.activate_all_roles_on_login AND (user, host) IN (SELECT to_user, to_host FROM mysql.role_edges)
			AS has_role
		FROM mysql.user`,
	hasCIDR: true, hasRSAKeys: true,
	rank: rankInMySQL,
	loadPlugin: func(name string) string {
		if name == "mysql_native_password" {
			return "set mysql_native_password = ON in that server's option file, and restart the server; " +
				"MySQL 9 lacks the plugin, so change those accounts on the primary"
		}
		return loadPlugin
	},
}

// rankInMariaDB prefers the pattern that matches fewer hosts, and then an account with a user name.
func rankInMariaDB(a account) []int {
	host := a.host
	if host == "" {
		host = "%"
	}
	many, single := strings.Count(host, "%"), strings.Count(host, "_")
	rank := []int{0, 0, 0}
	if many > 0 {
		rank = []int{1, many - len(host), many}
	}
	return append(rank, single, strings.IndexAny(host, "%_"), a.rankUser())
}

// rankInMySQL prefers addresses to names, then the pattern whose first wildcard comes later, and then an
// account with a user name. The server leaves the order of equal ones open.
func rankInMySQL(a account) []int {
	address, mask, isMasked := strings.Cut(a.host, "/")
	ip, isAddress := parseIPv4(address)
	isAddress = isAddress && ip != 0
	wildcard := strings.IndexAny(a.host, "%_")
	class := slices.Index([]bool{
		isAddress && !isMasked, isAddress && !strings.Contains(mask, "."), isAddress,
		wildcard < 0 && a.host != "", wildcard >= 0 && a.host != "%", a.host == "%", true,
	}, true)
	return []int{class, -wildcard, a.rankUser()}
}
