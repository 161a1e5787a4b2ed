package mysql

import "github.com/solevip/solevip/database/internal/mysqlbase"

// newRehearsal lists what [role.catchUp] and [role.Promote] use.
func newRehearsal(host *mysqlbase.Host) *mysqlbase.Rehearsal {
	return &mysqlbase.Rehearsal{
		Host:       host,
		Variables:  []string{"read_only", "rpl_semi_sync_source_enabled"},
		Privileges: []string{"REPLICATION_SLAVE_ADMIN", "RELOAD", "PROCESS", "CONNECTION_ADMIN"},
		Notes:      []string{promotedNote},
		NoWait:     "SELECT /*+ MAX_EXECUTION_TIME(200) */ ", // lock_wait_timeout is at least a second
		Accounts: `SELECT CONCAT_WS(' ', plugin, user_attributes->'$.multi_factor_authentication[*].plugin') AS plugins, MIN(user) AS account
			FROM mysql.user WHERE account_locked = 'N' GROUP BY 1 ORDER BY 1`,
		Kinds: `SELECT CONCAT(table_schema, '/', table_name) AS name, create_options AS value
			FROM information_schema.tables WHERE create_options <> ''`,
		LoadPlugin: func(name string) string {
			if name == "mysql_native_password" {
				return "set mysql_native_password = ON in that server's option file, and restart the server; MySQL 9 lacks the plugin, so change those accounts on the primary"
			}
			return "install the plugin on that node, load it with plugin_load_add in the server's option file, and restart the server"
		},
		Keys: "copy the primary's keyring file to that node, and restart the server",
	}
}
