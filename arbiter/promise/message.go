// Package promise carries a holder's requests for a promise to its heirs, and their answers back,
// over mutual TLS on the cluster port. It checks who speaks. Package claim decides when to ask and
// what to answer.
//
// A connection carries one request at a time, and is closed unless that request was answered. So a
// late answer is never read, and no request waits behind another.
package promise

import (
	"context"
	"crypto/tls"
	"net/netip"
	"time"

	"github.com/solevip/solevip/arbiter/claim"
	"github.com/solevip/solevip/internal/cert"
)

// Protocol is the ALPN name (RFC 7301) by which the embedded Raft's port recognizes these
// connections. An older release selects none, and is sent nothing.
const Protocol = "solevip-promise/1"

const (
	maxMessage = 4 << 10
	maxText    = 300 // of an error, in bytes
	// maxConns limits the connections from one member to another. A holder overlaps 12 requests.
	maxConns = 32
	// serverLimit is the server's time for a handshake, and for an answer.
	serverLimit = 10 * time.Second
	idleLimit   = time.Minute
)

// Options describe one member and its peers.
type Options struct {
	Cluster string
	Peers   map[string]netip.AddrPort // the other members
	TLS     *cert.TLS
	// Check answers a member's [Client.Check]. It may be nil.
	Check func(ctx context.Context, member string) error
	// Others serve the connections to [Server.Serve] that select their ALPN name.
	Others map[string]func(context.Context, *tls.Conn)
}

func (o Options) tlsConfig() *tls.Config {
	c := o.TLS.BetweenMembers(o.Cluster)
	c.NextProtos = []string{Protocol}
	return c
}

type request struct {
	ID      uint64                `json:"id"`
	Cluster string                `json:"cluster"`         // one authority may serve several
	Ask     *claim.PromiseRequest `json:"ask,omitempty"`   // nil for a probe
	Check   bool                  `json:"check,omitempty"` // see [Client.Check]
}

type answer struct {
	ID      uint64        `json:"id"`
	Error   string        `json:"error,omitempty"`
	Promise claim.Promise `json:"promise,omitzero"`
	// Ready and Obstacle answer a check. An older release sets neither.
	Ready    bool   `json:"ready,omitempty"`
	Obstacle string `json:"obstacle,omitempty"`
}
