package mariadb

import (
	"sync"

	"github.com/solevip/solevip/database/internal/mysqlbase"
)

// role promotes and demotes the server, and writes the primary's heartbeat.
type role struct {
	o         *Options
	host      *mysqlbase.Host
	db        *connections
	data      *dataDir
	probe     *probe
	replicas  *replicaSet
	replayer  *replayer
	sqlThread *sqlThread
	tasks     *primaryTasks

	mu      sync.Mutex
	demoted demotion
}
