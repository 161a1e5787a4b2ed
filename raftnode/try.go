package raftnode

import (
	"context"
	"net"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/arbiter/wire"
)

// Greet connects to a peer as this node would, asks nothing, and returns what keeps the two apart: the network, a
// certificate, or another file.
func Greet(ctx context.Context, o Options, peer string) error {
	c, err := dialOnce(ctx, o, peer)
	if err != nil {
		return err
	}
	return c.Close()
}

// dialOnce opens a request stream without a running node.
func dialOnce(ctx context.Context, o Options, peer string) (net.Conn, error) {
	if o.Dial == nil {
		o.Dial = o.tcp().dial
	}
	o.knows = arbiter.Version
	p := &port{opt: &o, identity: func() (ledger, server string) { return "", "" }, record: func(string) arbiter.Record { return arbiter.Record{} }}
	return p.open(ctx, wire.KindRequest, peer, peer, p.at(o.peer(peer).Address))
}

// Disk is what a state directory's disk is like.
type Disk struct {
	Free     uint64          // bytes
	Measured bool            // Free is known, even if the trial failed
	InMemory bool            // what is on it ends with the machine's boot
	Commits  []time.Duration // what the log's commits would take
}
