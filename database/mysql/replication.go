package mysql

import (
	"log/slog"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
)

// replication sets the server's source, and controls which replica its commits wait for.
type replication struct {
	log       *slog.Logger
	host      *mysqlbase.Host
	db        connections
	files     dataDir
	replicas  *replicas
	errant    *errantCheck
	relaySync *relaysync.Leftover
	role      *role
	evicting  mysqlbase.Mutex // held from the classification of replicas until their eviction
	order     orderSearch     // only steps use it
}
