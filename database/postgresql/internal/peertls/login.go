package peertls

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/logincheck"
)

// Attempt is one login by pgx.
type Attempt struct {
	Parameters string // the end of the connection string
	// Verify is called after the checks that Parameters ask for.
	Verify func(tls.ConnectionState) error
}

// Target is a server to log in at.
type Target struct {
	Address netip.AddrPort
	// Try logs in, and keeps the connection if it returns nil.
	Try func(Attempt) error
	// Conclusive reports whether other TLS parameters would meet the same error, as when the server is
	// down or refuses the password.
	Conclusive func(error) bool
	// Ask returns what the member's daemon reports of the server. It is nil where the daemons have no
	// authenticated channel.
	Ask func(context.Context) (logincheck.Facts, error)
}

// Chooser finds the way to each server. Its zero value is ready.
type Chooser struct {
	mu sync.Mutex
	// reports stand in for a daemon that doesn't answer, as during its upgrade.
	reports map[netip.AddrPort]logincheck.Facts
	// bound are the servers at which a login with channel binding has succeeded.
	bound map[netip.AddrPort]bool
}

// LogIn logs in by the strongest way that a server allows, and returns that way.
func (ch *Chooser) LogIn(ctx context.Context, settings account.TLS, t Target) (Way, error) {
	way := Usual(settings)
	var shown [][]byte
	first := Attempt{" sslmode=require channel_binding=require sslrootcert=''" + clientCertificate(settings),
		func(s tls.ConnectionState) error {
			way.Served, shown = s.PeerCertificates[0], nil
			for _, c := range s.PeerCertificates {
				shown = append(shown, c.Raw)
			}
			return nil
		}}
	if way.Method == Configured {
		first.Parameters = way.Parameters()
	}
	err := t.Try(first)
	switch {
	case err == nil:
		ch.recordBound(t.Address)
		return way, nil
	case way.Method == Configured && settings.CA != "" && way.Served != nil && !Bindable(way.Served):
		way.unbound = true // the CA proves the server
		return way, t.Try(Attempt{way.Parameters(), first.Verify})
	case way.Method == Configured || ctx.Err() != nil || t.Conclusive(err):
		return way, err
	}
	report, unknown := ch.report(ctx, t, shown)
	if unknown != nil {
		return way, fmt.Errorf("%w; %w", err, unknown)
	}
	way, second, unusable := fallBack(settings, report, t.Ask != nil, time.Now())
	if unusable != nil {
		return way, unusable
	}
	again := t.Try(second)
	if again != nil && !t.Conclusive(again) {
		return way, err
	}
	return way, again
}

func (ch *Chooser) recordBound(at netip.AddrPort) {
	ch.mu.Lock()
	defer ch.mu.Unlock()
	if ch.bound == nil {
		ch.bound = map[netip.AddrPort]bool{}
	}
	ch.bound[at] = true
	delete(ch.reports, at)
}

// report says what a server serves. Without a channel that is the chain which the server has shown.
func (ch *Chooser) report(ctx context.Context, t Target, shown [][]byte) (f logincheck.Facts, err error) {
	if t.Ask != nil {
		if f, err = t.Ask(ctx); err == nil && f.HandshakeError != "" {
			err = errors.New(f.HandshakeError)
		}
	}
	ch.mu.Lock()
	defer ch.mu.Unlock()
	last, known := ch.reports[t.Address]
	switch {
	case t.Ask == nil && ch.bound[t.Address]:
		return f, errors.New("that server has been verified before, so solevip accepts no weaker connection")
	case t.Ask == nil:
		return logincheck.Facts{Chain: shown}, nil
	case err != nil && known:
		return last, nil
	case err != nil:
		return f, fmt.Errorf("the member's daemon doesn't report the server's certificate: %w", err)
	case ch.reports == nil:
		ch.reports = map[netip.AddrPort]logincheck.Facts{}
	}
	ch.reports[t.Address] = f
	return f, nil
}

// The logins that an attempt accepts.
const (
	onlySCRAM  = " require_auth=scram-sha-256"
	noPassword = " require_auth=scram-sha-256,none"
	noSCRAM    = " require_auth=!scram-sha-256" // only at a pinned certificate, as it may send the password
)

// fallBack returns the way to a server at which a login with channel binding has failed, and the
// attempt that must succeed first. Somebody on the network can make any login fail. So the attempt
// succeeds only if the real server can't bind one.
func fallBack(settings account.TLS, f logincheck.Facts, authentic bool, now time.Time) (Way, Attempt, error) {
	way, login := Way{Method: Plain, settings: settings}, noPassword
	if !authentic {
		login = onlySCRAM // nothing else proves the server
	}
	if len(f.Chain) == 0 {
		return way, Attempt{Parameters: " sslmode=disable channel_binding=disable" + login}, nil
	}
	leaf, err := x509.ParseCertificate(f.Chain[0])
	if err != nil {
		return way, Attempt{}, fmt.Errorf("the server's certificate: %w", err)
	}
	known := slices.Concat(f.Chain, f.Cert.Certificates, f.CA.Certificates)
	if Bindable(leaf) { // so a line of pg_hba.conf, such as trust or cert, must be the cause
		login = noSCRAM
	} else {
		known = append(known, systemRoots(leaf)...)
	}
	switch issuer := findIssuer(leaf, known, now); {
	case Bindable(leaf) && !authentic:
		return way, Attempt{}, errors.New("the server doesn't prove itself by SCRAM with channel binding; " +
			"pg_hba.conf there must ask the replication account for scram-sha-256")
	case !Bindable(leaf) && libpqBinds(leaf):
		way.Method = Binding
	case issuer != nil:
		way.Method, way.Issuer = Issuer, trustedPEM(issuer)
	case Bindable(leaf):
		way.Method = Unverified
	default:
		return way, Attempt{}, errors.New("the server's certificate can't be verified: the signature allows no " +
			"channel binding, and the certificate has expired or has an unknown issuer; " + IssuerRemedy)
	}
	way.Served = leaf
	parameters := " sslmode=require channel_binding=disable sslrootcert=''" + login + clientCertificate(settings)
	return way, Attempt{parameters, func(s tls.ConnectionState) error {
		if !bytes.Equal(s.PeerCertificates[0].Raw, leaf.Raw) {
			return errors.New("the server's certificate is not the one that the member's daemon reports")
		}
		return nil
	}}, nil
}

// IssuerRemedy makes a server's certificate verifiable without channel binding.
const IssuerRemedy = "append the issuer's certificate to that server's ssl_cert_file, and reload it"
