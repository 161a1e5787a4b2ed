package mysql

import (
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlclients"
)

// newRehearsal lists what [role.catchUp] and [role.Promote] use.
func newRehearsal(host *mysqlbase.Host) *mysqlbase.Rehearsal {
	return &mysqlbase.Rehearsal{
		Host:       host,
		Variables:  []string{"read_only", "rpl_semi_sync_source_enabled"},
		Privileges: []string{"REPLICATION_SLAVE_ADMIN", "RELOAD", "PROCESS", "CONNECTION_ADMIN"},
		Notes:      []string{promotedNote},
		NoWait:     "SELECT /*+ MAX_EXECUTION_TIME(200) */ ", // lock_wait_timeout is at least a second
		Clients:    host.NewClientRehearsal(mysqlclients.MySQL),
		Kinds: `SELECT CONCAT(table_schema, '/', table_name) AS name, create_options AS value
			FROM information_schema.tables WHERE create_options <> ''`,
		Keys: "copy the primary's keyring file to that node, and restart the server",
	}
}
