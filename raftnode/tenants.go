package raftnode

import (
	"context"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/host/room"
	"github.com/solevip/solevip/raftnode/internal/commit"
	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/fsm"
	"github.com/solevip/solevip/raftnode/internal/lifecycle"
	"github.com/solevip/solevip/raftnode/internal/mesh"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
	"github.com/solevip/solevip/raftnode/internal/routing"
)

// tenantBackend implements [tenant.Backend] with the parts of a node.
type tenantBackend struct {
	state     *lifecycle.State
	engine    *engine.Engine
	stalls    *stallNotifier
	committer *commit.Committer
	machine   *fsm.Machine
	routes    *routing.Table
	mesh      *mesh.Mesh
}

func (b *tenantBackend) Commit(ctx context.Context, items []proposal.Item) ([]proposal.Outcome, error) {
	return b.committer.Commit(ctx, items)
}

func (b *tenantBackend) Read(ctx context.Context, cluster string) (wire.Agreed, error) {
	return b.committer.Read(ctx, cluster)
}

func (b *tenantBackend) Record(cluster string) arbiter.Record { return b.machine.Record(cluster) }

func (b *tenantBackend) Leader() (string, context.Context) { return b.routes.Leader() }

func (b *tenantBackend) Link(peer string) *wire.Link { return b.mesh.LinkToLeader(peer) }

func (b *tenantBackend) Lease(cluster, node string) (bool, time.Time) {
	return b.machine.Lease(cluster, node)
}

func (b *tenantBackend) Accepts(cluster string, c arbiter.Command) error {
	if err := b.machine.Own().Readable(c); err != nil { // an arbiter that can't read it would stop
		return reply.Denied("%v", err)
	}
	return b.committer.Permits(cluster, c)
}

func (b *tenantBackend) Leads() bool { return b.engine.Leads() }

func (b *tenantBackend) Leading(ctx context.Context) error {
	_, _, err := b.engine.Leading(ctx)
	return err
}

func (b *tenantBackend) Keepalive() wire.Beacon {
	leader, _ := b.routes.Leader()
	ledger, server := b.state.Identity()
	level := b.stalls.room()
	k := wire.Beacon{Ledger: ledger, Leader: leader, Stalled: b.stalls.monitor.Hangs() || level == room.None, LowOnRoom: level != room.Enough}
	if r := b.state.Raft(); r != nil && server != "" {
		term := r.CurrentTerm()
		k.Leads = b.engine.Leads() && r.CurrentTerm() == term
		k.Term = term
	}
	return k
}
