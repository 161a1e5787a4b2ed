package clientlist

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/solevip/solevip/internal/cert"
)

// Protocol is the ALPN name (RFC 7301) by which a shared port recognizes these connections.
const Protocol = "solevip-clients/1"

// ErrUnsupported means that a member keeps no lists, as releases before 0.5.0 don't.
var ErrUnsupported = errors.New("the member keeps no lists of connections")

// Link connects to other members. Both ends must be authenticated.
type Link interface {
	Dial(ctx context.Context, node string) (net.Conn, error)
}

// TLSLink is a [Link] by mutual TLS, to a port that the members have for another purpose.
type TLSLink struct {
	Cluster string
	Peers   map[string]netip.AddrPort // the other members
	TLS     *cert.TLS
	// Other is the ALPN name of that purpose. An older release selects it, instead of logging a
	// failed handshake.
	Other string
}

// Dial implements [Link].
func (l TLSLink) Dial(ctx context.Context, node string) (net.Conn, error) {
	config := l.TLS.BetweenMembers(l.Cluster)
	config.NextProtos = []string{Protocol, l.Other}
	dialled, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", l.Peers[node].String())
	if err != nil {
		return nil, err
	}
	conn := dialled.(*tls.Conn)
	proved, err := l.member(conn)
	if err == nil && proved != node {
		err = fmt.Errorf("the certificate is for node %q", proved)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return session{conn}, nil
}

// Serve passes a connection whose handshake is done to a keeper, if it comes from another member.
func (l TLSLink) Serve(ctx context.Context, k *Keeper, conn *tls.Conn) {
	if node, err := l.member(conn); err == nil {
		k.Receive(ctx, node, session{conn})
	}
}

func (l TLSLink) member(conn *tls.Conn) (string, error) {
	state := conn.ConnectionState()
	node, err := l.TLS.Member(l.Cluster, state)
	switch _, listed := l.Peers[node]; {
	case err != nil:
		return "", err
	case !listed:
		return "", fmt.Errorf("the configuration lists no other member %q", node)
	case state.NegotiatedProtocol != Protocol:
		return "", ErrUnsupported
	}
	return node, nil
}

// session closes without the alert of TLS, which would wait for a member that doesn't read.
type session struct{ *tls.Conn }

func (s session) Close() error { return s.NetConn().Close() }
