package mariadb

import "github.com/solevip/solevip/database/internal/mysqlbase"

// newRehearsal lists what [role.catchUp] and [role.Promote] use.
func newRehearsal(host *mysqlbase.Host) *mysqlbase.Rehearsal {
	return &mysqlbase.Rehearsal{
		Host:       host,
		Variables:  []string{"read_only", "rpl_semi_sync_master_enabled", "rpl_semi_sync_slave_enabled"},
		Privileges: []string{"REPLICATION SLAVE ADMIN", "RELOAD", "PROCESS", "CONNECTION ADMIN"},
		NoWait:     "SET STATEMENT lock_wait_timeout = 0 FOR SELECT ",
		Accounts: `SET STATEMENT lock_wait_timeout = 0 FOR
			SELECT CONCAT_WS(' ', JSON_VALUE(priv, '$.plugin'), JSON_EXTRACT(priv, '$.auth_or[*].plugin')) AS plugins, MIN(user) AS account
			FROM mysql.global_priv WHERE CONCAT_WS('', JSON_EXTRACT(priv, '$.account_locked'), JSON_EXTRACT(priv, '$.is_role')) NOT LIKE '%true%'
			GROUP BY 1 ORDER BY 1`,
		// The column create_options would open every table.
		Kinds: `SELECT name, GROUP_CONCAT(kind ORDER BY kind) AS value FROM (SELECT name, CONCAT(flag) AS kind FROM information_schema.innodb_sys_tablespaces
			UNION ALL SELECT name, CONCAT('key', current_key_id) FROM information_schema.innodb_tablespaces_encryption) AS kinds GROUP BY name`,
		UnlessUndone: " AND NOT " + hasWriteBlock,
		LoadPlugin: func(string) string {
			return "install the plugin on that node, load it with plugin_load_add in the server's option file, and restart the server"
		},
		Keys: "give that server the primary's key file and key management options, and restart it",
	}
}
