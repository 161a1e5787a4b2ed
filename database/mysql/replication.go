package mysql

import (
	"context"
	"log/slog"

	"github.com/solevip/solevip/database/dbstate"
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

// Expect implements [database.Replication].
func (r *replication) Expect(e dbstate.Expected) { r.replicas.expect(e) }

// EnableSync implements [database.Replication].
func (r *replication) EnableSync(ctx context.Context, standby dbstate.Peer) error {
	return r.host.EnableSync(standby, func() error { return r.enableSync(ctx, standby) })
}
