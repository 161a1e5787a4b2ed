package tenant

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/raftnode/internal/reply"
)

// A follower sends these requests to the leader, which answers with [Server.ServeRelayed].
const (
	AskProposeFor = "propose-for"
	AskReadFor    = "read-for"
)

// relayedRequest is the body of such a request. The leader trusts the follower to name the right
// tenant and node, as it trusts its votes.
type relayedRequest struct {
	Tenant  string `json:"space"`
	Node    string `json:"guest"`
	Command []byte `json:"command,omitempty"`
}

const (
	// maxOverloadRelays limits the beats, and separately the other requests, in flight for nodes
	// that have just left an overloaded leader. A slow leader looks like a broken path, so all
	// nodes turn to the followers when the leader is slowest. A relayed request costs the leader
	// several times as much as a direct one, so without a limit it would never catch up.
	maxOverloadRelays = 16

	// smallTenantPending is the most requests that a node of a small tenant has pending.
	smallTenantPending = 16
)

// relay sends tenant nodes' requests from a follower to the leader, and limits those in flight.
type relay struct {
	backend Backend
	load    *loadMonitor
	self    string

	inFlight                         atomic.Int64 // all requests except beats
	overloadRenewals, overloadOthers atomic.Int64 // see [maxOverloadRelays]
}

// preventsFence reports whether a node may be fenced, or reset by its watchdog, unless its request
// is served.
func (r *relay) preventsFence(req *request) bool {
	return req.isRelease() || req.isRenewal() && r.backend.Record(req.item.Tenant).Nodes[req.node].Watchdog.Armed()
}

// reserveDuringOverload takes one of the [maxOverloadRelays] slots for a request.
func (r *relay) reserveDuringOverload(req *request) (release func(), _ error) {
	count := &r.overloadOthers
	if req.isRenewal() {
		count = &r.overloadRenewals
	}
	release = func() { count.Add(-1) }
	if count.Add(1) > maxOverloadRelays {
		release()
		// The error names no pause, because the leader would give the node no grace period for it.
		return nil, &wire.Error{Code: wire.Later, Text: "the Raft leader is overloaded, so this arbiter is not forwarding requests"}
	}
	return release, nil
}

// send relays a request, and returns the leader's answer unchanged. Pending is the number of
// requests that its node has pending. A lost answer leaves the outcome unknown; only a request that
// was never sent fails with [wire.Nothing].
func (r *relay) send(ctx context.Context, leader string, req *request, pending int) (wire.Agreed, error) {
	ask := AskProposeFor
	if req.isRead() {
		ask = AskReadFor
	}
	// All nodes share one connection to the leader, which must keep room for beats and small
	// tenants.
	if !req.isRenewal() {
		defer r.inFlight.Add(-1)
		if all := r.inFlight.Add(1); all > wire.MaxPending*3/4 || all > wire.MaxPending/2 && pending > smallTenantPending {
			return wire.Agreed{}, reply.Nothing("%s is busy", r.self)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// With many nodes keepalives are rare, and a node would wait long for a deposed leader's
	// answer.
	if _, leadership := r.backend.Leader(); r.load.manyNodes() {
		defer context.AfterFunc(leadership, cancel)()
	}
	var answer wire.Agreed
	err := r.backend.Link(leader).Call(ctx, ask, relayedRequest{req.item.Tenant, req.node, req.item.Command}, &answer)
	if err == nil {
		return answer, nil
	}
	if errors.Is(err, wire.ErrUnsent) {
		return wire.Agreed{}, reply.Nothing("%v", err)
	}
	return wire.Agreed{}, err
}
