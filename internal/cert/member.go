package cert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
)

// BetweenMembers returns the configuration for either end of a connection between two members of a
// cluster. It works for guests too, which accept only guests of the same cluster. The handshake
// proves that the other side is some member; [TLS.Member] says which.
func (t *TLS) BetweenMembers(cluster string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.current() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.current() },
		// A guest's certificate has no DNS name, so VerifyConnection replaces the usual checks.
		ClientAuth: tls.RequireAnyClientCert, InsecureSkipVerify: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := t.Member(cluster, state)
			return err
		},
	}
}

// Member verifies the other side's certificate, and returns the node of the cluster that it names.
func (t *TLS) Member(cluster string, state tls.ConnectionState) (string, error) {
	leaf, err := t.verify(state, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return "", err
	}
	if t.guest {
		g, err := guestOf(leaf)
		if err == nil && g.Cluster != cluster {
			return "", fmt.Errorf("the certificate is for cluster %q, not for %q", g.Cluster, cluster)
		}
		return g.Node, err
	}
	t.mu.Lock()
	own := t.loaded.Leaf
	t.mu.Unlock()
	// An authority may call its cluster otherwise than the file does, for example after a renaming.
	// A company's authority names the cluster there only if this node's own certificate shows that.
	// It says nothing about the other authority of a replacement.
	named := leaf.Subject.Organization
	ours := ownIssuer(leaf, t.authorities) != nil && ownIssuer(own, t.authorities) != nil
	namesCluster := ours ||
		bytes.Equal(leaf.RawIssuer, own.RawIssuer) && slices.Contains(own.Subject.Organization, cluster)
	if namesCluster && !slices.Contains(named, cluster) && !slices.Equal(named, own.Subject.Organization) {
		return "", fmt.Errorf("certificate %q is not for cluster %q", leaf.Subject, cluster)
	}
	return nameOf(leaf)
}
