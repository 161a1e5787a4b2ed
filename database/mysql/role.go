package mysql

import (
	"log/slog"
	"sync"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/runner"
	"github.com/solevip/solevip/database/local"
)

// role promotes and demotes the server, and commits the primary's heartbeat.
type role struct {
	log          *slog.Logger
	host         *mysqlbase.Host
	db           connections
	files        dataDir
	replicas     *replicas
	probe        *probe
	steppingDown runner.Lane

	mu      sync.Mutex
	demoted local.Process // was writable when a demotion began; see [role.undoDemote]
}
