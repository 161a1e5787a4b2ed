package cert

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Guest is a node of another cluster that has its ledger with this authority's nodes. Its
// certificate says both, as the URI solevip://CLUSTER/NODE, and it is all that they go by: a guest
// has no DNS name and may not serve, so it can't pass for one of them.
type Guest struct {
	Cluster, Node string
}

func (g Guest) String() string { return g.Node + " of cluster " + g.Cluster }

const guestScheme = "solevip"

// Admit makes the certificate of a node of another cluster, signed by the authority in dir, in
// dir/CLUSTER. Like Issue it never overwrites.
func Admit(dir, cluster, node string) (Files, error) {
	what := fmt.Sprintf("admit node %q of cluster %q", node, cluster)
	for _, name := range []string{cluster, node} {
		if !nodeName.MatchString(name) {
			return Files{}, fmt.Errorf("%s: a name has letters, digits, '.', '-' and '_' and at most 63 of them", what)
		}
	}
	ca, caKey, err := issuingAuthority(dir)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	if slices.Contains(ca.Subject.Organization, cluster) {
		return Files{}, fmt.Errorf("%s: that is the cluster of the authority in %s itself: leave --cluster out", what, dir)
	}
	f := filesOf(dir, cluster, node)
	if err := absent(f.Cert, f.Key); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	if err := os.MkdirAll(filepath.Dir(f.Cert), 0o700); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	tmpl, err := template(pkix.Name{CommonName: node, Organization: []string{cluster}})
	if err != nil {
		return Files{}, err
	}
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	tmpl.URIs = []*url.URL{{Scheme: guestScheme, Host: cluster, Path: "/" + node}}
	der, key, err := sign(tmpl, ca, caKey)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	return f, writePair(f.Cert, der, f.Key, key)
}

// LoadGuest reads a guest's files, as Load does a node's. The result has no Server, and
// dials with [TLS.ClientForHosts].
func LoadGuest(ca, certificate, key string) (*TLS, error) {
	t, err := load(Files{CA: ca, Cert: certificate, Key: key}, true)
	if err != nil {
		return nil, err
	}
	t.Server = nil
	return t, nil
}

// ClientForHosts returns the configuration with which a guest dials. It doesn't know the name of
// the node that it will reach, so it accepts any node of the authority.
func (t *TLS) ClientForHosts() *tls.Config {
	return t.client(func(state tls.ConnectionState) error {
		_, err := t.host(state)
		return err
	})
}

// Guest is who the certificate says that this node is; zero when it isn't a guest's.
func (t *TLS) Guest() Guest {
	t.mu.Lock()
	defer t.mu.Unlock()
	g, _ := guestOf(t.loaded.Leaf)
	return g
}

// Host is the node that a guest reached, of a finished handshake.
func (t *TLS) Host(state tls.ConnectionState) (string, error) {
	if !state.HandshakeComplete {
		return "", errors.New("the handshake isn't finished")
	}
	return t.host(state)
}

func (t *TLS) host(state tls.ConnectionState) (string, error) {
	leaf, err := t.verify(state, x509.ExtKeyUsageServerAuth)
	if err != nil {
		return "", err
	}
	return nameOf(leaf)
}

// verify returns the other side's certificate, and an error unless the authority allows this use.
func (t *TLS) verify(state tls.ConnectionState, use x509.ExtKeyUsage) (*x509.Certificate, error) {
	if len(state.PeerCertificates) == 0 {
		return nil, errors.New("the peer presented no valid certificate")
	}
	if _, err := verifyNode(state.PeerCertificates, t.authorities, use); err != nil {
		return nil, &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return state.PeerCertificates[0], nil
}

// GuestOf is the guest that the other side of a finished handshake proved to be. The handshake must
// have used [TLS.Server].
func GuestOf(state tls.ConnectionState) (Guest, error) {
	if !state.HandshakeComplete || len(state.PeerCertificates) == 0 {
		return Guest{}, errors.New("the peer presented no valid certificate")
	}
	return guestOf(state.PeerCertificates[0])
}

// guestURIs leaves out the URIs that a company's authority adds for other purposes.
func guestURIs(c *x509.Certificate) []*url.URL {
	return slices.DeleteFunc(slices.Clone(c.URIs), func(u *url.URL) bool { return u.Scheme != guestScheme })
}

func guestOf(c *x509.Certificate) (Guest, error) {
	uris := guestURIs(c)
	if len(uris) != 1 {
		return Guest{}, fmt.Errorf("certificate %q names no cluster by a URI solevip://CLUSTER/NODE: make one with solevip cert issue --cluster CLUSTER NODE", c.Subject)
	}
	g := Guest{Cluster: uris[0].Host, Node: strings.TrimPrefix(uris[0].Path, "/")}
	if !nodeName.MatchString(g.Cluster) || !nodeName.MatchString(g.Node) || g.Node != c.Subject.CommonName {
		return Guest{}, fmt.Errorf("certificate %q: %v is not a valid cluster and node name, or not the common name's", c.Subject, uris[0])
	}
	return g, nil
}
