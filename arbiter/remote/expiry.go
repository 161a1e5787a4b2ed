package remote

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/solevip/solevip/arbiter/wire"
	"github.com/solevip/solevip/internal/problem"
)

// expiryPause is how often an arbiter whose certificate has expired is checked for a new one.
const expiryPause = 5 * time.Second

// expired returns the problem of an arbiter whose certificate has expired, or zero. An open
// connection keeps working, but the next one would fail.
func (p *post) expired(node string) problem.Problem {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.certEnd.At.IsZero() || time.Now().Before(p.certEnd.At) {
		return problem.Problem{}
	}
	found := p.certEnd.Problem(time.Now())
	found.Node, found.Device, found.What = node, p.address, "arbiter "+p.address+": "+found.What
	return found
}

// watchRenewal notices that an arbiter has renewed an expired certificate. It leaves the open
// connection alone.
func (l *Ledger) watchRenewal(ctx context.Context, p *post) {
	for ; ctx.Err() == nil; wire.Pause(ctx, nil, expiryPause) {
		if !p.expired(l.o.Node).IsZero() {
			l.rereadCertificate(ctx, p)
		}
	}
}

func (l *Ledger) rereadCertificate(ctx context.Context, p *post) {
	ctx, cancel := context.WithTimeout(ctx, wire.GreetLimit)
	defer cancel()
	raw, err := l.o.Dial(ctx, p.address)
	if err != nil {
		return
	}
	defer raw.Close()
	if c := tls.Client(raw, l.o.TLS.ClientForHosts()); c.HandshakeContext(ctx) == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.certEnd = l.o.TLS.PeerEnd(c.ConnectionState())
	}
}
