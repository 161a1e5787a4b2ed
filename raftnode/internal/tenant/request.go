package tenant

import (
	"log/slog"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/proposal"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// request is a tenant node's proposal or read.
type request struct {
	item    proposal.Item   // the tenant and the encoded command
	command arbiter.Command // nil for a read
	node    string
	arrived time.Time

	// Only requests that are served in [rounds] have the remaining fields.
	deadline time.Time
	answer   func(wire.Agreed, error) // is called once
	lease    lease                    // set by [admission.rank]
	class    class                    // set by [admission.rank]
}

// newRequest returns a read. [request.setCommand] turns it into a proposal.
func newRequest(from Caller) *request {
	return &request{item: proposal.Item{Tenant: from.Tenant}, node: from.Node, arrived: time.Now()}
}

// setCommand decodes a command, and denies it unless it acts in the name of the node that sent it.
func (r *request) setCommand(encoded []byte, log *slog.Logger) error {
	cmd, err := arbiter.Decode(encoded)
	if err != nil {
		return reply.Denied("%v", err)
	}
	if cmd.Actor() != r.node {
		log.Warn("ledger proposal denied", "cluster", r.item.Tenant, "peer", r.node, "command", cmd.String())
		return reply.Denied("%v: proposed by %s: %v", cmd, r.node, arbiter.ErrNotYou)
	}
	r.command, r.item.Command = cmd, encoded
	return nil
}

func (r *request) from() Caller { return Caller{Tenant: r.item.Tenant, Node: r.node} }

func (r *request) isRead() bool { return r.command == nil }

func (r *request) isRenewal() bool {
	_, is := r.command.(arbiter.Renew)
	return is
}

func (r *request) isRelease() bool {
	_, is := r.command.(arbiter.Release)
	return is
}
