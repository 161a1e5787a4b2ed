package mariadb

import (
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlclients"
)

// newRehearsal lists what [role.catchUp] and [role.Promote] use.
func newRehearsal(host *mysqlbase.Host) *mysqlbase.Rehearsal {
	return &mysqlbase.Rehearsal{
		Host:       host,
		Variables:  []string{"read_only", "rpl_semi_sync_master_enabled", "rpl_semi_sync_slave_enabled"},
		Privileges: []string{"REPLICATION SLAVE ADMIN", "RELOAD", "PROCESS", "CONNECTION ADMIN"},
		NoWait:     "SET STATEMENT lock_wait_timeout = 0 FOR SELECT ",
		Clients:    host.NewClientRehearsal(mysqlclients.MariaDB),
		// The column create_options would open every table.
		Kinds: `SELECT name, GROUP_CONCAT(kind ORDER BY kind) AS value FROM (SELECT name, CONCAT(flag) AS kind FROM information_schema.innodb_sys_tablespaces
			UNION ALL SELECT name, CONCAT('key', current_key_id) FROM information_schema.innodb_tablespaces_encryption) AS kinds GROUP BY name`,
		UnlessUndone: " AND NOT " + hasWriteBlock,
		Keys:         "give that server the primary's key file and key management options, and restart it",
	}
}
