package mariadb

import (
	"context"
	"sync"

	"github.com/solevip/solevip/database/dbstate"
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

// CatchUp implements [database.RoleChanger].
func (ro *role) CatchUp(ctx context.Context) (dbstate.State, error) {
	state, err := ro.catchUp(ctx)
	state.RunID = ro.host.RunID(state.RunID)
	return state, err
}

// Shutdown implements [database.Process]. It is here because it begins with a demotion.
func (ro *role) Shutdown(ctx context.Context) error { return ro.host.Shutdown(ctx, ro.Demote) }

// StepDown has nothing to do, because this server can follow at once.
func (*role) StepDown(context.Context) {}

// PrepareStop has nothing to do: see [database.Abilities.PreparesStop].
func (*role) PrepareStop(context.Context) error { return nil }
