package raftnode

import (
	"context"

	"github.com/solevip/solevip/raftnode/internal/engine"
	"github.com/solevip/solevip/raftnode/internal/membership"
)

var ErrDenied, ErrNotLeader = membership.ErrDenied, engine.ErrNotLeader

// TransferLeadership hands leadership to another node, if this one leads and that one is able to.
func (n *Node) TransferLeadership(ctx context.Context, to string) error {
	return n.steerer.Transfer(ctx, to)
}
