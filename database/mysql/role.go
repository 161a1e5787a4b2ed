package mysql

import (
	"context"
	"log/slog"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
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
	demoted local.Process // was writable when a demotion began; see [role.UndoDemote]
}

// CatchUp implements [database.RoleChanger].
func (r *role) CatchUp(ctx context.Context) (dbstate.State, error) {
	state, err := r.catchUp(ctx)
	state.RunID = r.host.RunID(state.RunID)
	return state, err
}

// Shutdown implements [database.Process]. It is here because it begins with a demotion.
func (r *role) Shutdown(ctx context.Context) error { return r.host.Shutdown(ctx, r.Demote) }
