package mysql

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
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
}

func (r *replication) expect(e database.Expected) { r.replicas.expect(e) }

func (r *replication) admit(ctx context.Context, node string, seen netip.Addr, m account.Message) (account.Message, error) {
	return r.host.Admit(ctx, node, seen, m)
}

func (r *replication) markGap(ctx context.Context, name string) error {
	return r.host.MarkGap(ctx, name)
}
