package raftnode

import (
	"context"
	"net"
	"time"

	"github.com/solevip/solevip/arbiter"
	"github.com/solevip/solevip/raftnode/internal/transport"
)

// Greet connects to a peer as this node would, and sends no request. Its error explains what
// separates the two: the network, a certificate, or a different file.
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
		o.Dial = o.tcp().Dial
	}
	o.knows = arbiter.Version
	return transport.DialOnce(ctx, o.untimed(), o.TLS, o.Dial, peer)
}

// Disk describes the disk of a state directory.
type Disk struct {
	Free      uint64          // bytes
	FewInodes bool            // hardly any file can be created
	Measured  bool            // Free is known, even if the trial failed
	InMemory  bool            // its content is lost at a reboot
	Commits   []time.Duration // how long the log's commits would take
}
