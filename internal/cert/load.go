package cert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/solevip/solevip/internal/host/input"
	"github.com/solevip/solevip/internal/problem"
)

// TLS is a node's end of every connection between nodes. All configurations demand TLS 1.3 and a
// certificate of the cluster's authority from the other side. A renewed certificate is picked up
// from its files with the next connection; a new authority with the next reload of the daemon.
type TLS struct {
	Server      *tls.Config
	files       Files
	authorities []*x509.Certificate // in files.CA
	guest       bool                // the certificate is a guest's

	mu     sync.Mutex
	loaded tls.Certificate
	stamp  time.Time // of the newer of the two files
	end    End       // for other nodes
	dated  End       // for programs that check the dates of solevip's own certificates too
	unused error     // why the files that are there now are not what is loaded
	since  time.Time
}

// ErrKeyAsAuthority is the cause when a key was copied in place of the authority's certificate.
var ErrKeyAsAuthority = problem.Mistake("a private key", "put ca.crt there, and keep ca.key away from the nodes")

// Load reads a node's files and checks that they belong together and were issued by that authority.
func Load(ca, certificate, key string) (*TLS, error) {
	return load(Files{CA: ca, Cert: certificate, Key: key}, false)
}

func load(files Files, guest bool) (*TLS, error) {
	authorities, err := input.Certificates(files.CA)
	if err != nil {
		if text, _ := input.PEM(files.CA); bytes.Contains(text, []byte("PRIVATE KEY-----")) {
			err = fmt.Errorf("%s holds no certificate but %w", files.CA, ErrKeyAsAuthority)
		}
		return nil, fmt.Errorf("cluster authority: %w", err)
	}
	t := &TLS{files: files, authorities: authorities, guest: guest}
	if _, err := t.current(); err != nil {
		return nil, err
	}
	t.Server = &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true, // every connection proves its certificate anew
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return t.current() },
		// The usual verification would check all dates. ClientCAs only lets a browser choose its certificate.
		ClientAuth: tls.RequireAnyClientCert, ClientCAs: poolOf(authorities),
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := t.verify(state, x509.ExtKeyUsageClientAuth)
			return err
		},
	}
	return t, nil
}

// ClientFor returns the configuration for dialling a node. The other side's certificate must have
// that name among its DNS names or addresses.
func (t *TLS) ClientFor(name string) *tls.Config {
	c := t.client(func(state tls.ConnectionState) error {
		leaf, err := t.verify(state, x509.ExtKeyUsageServerAuth)
		if err != nil {
			return err
		}
		if err := leaf.VerifyHostname(name); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	})
	c.ServerName = name
	return c
}

// client returns a configuration in which verify replaces the usual verification, which would check
// all dates.
func (t *TLS) client(verify func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: verify,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return t.current() },
	}
}

// Node is the name that the certificate gives this node.
func (t *TLS) Node() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.guest {
		g, _ := guestOf(t.loaded.Leaf)
		return g.Node
	}
	name, _ := nameOf(t.loaded.Leaf)
	return name
}

// Files are the paths that this was loaded from.
func (t *TLS) Files() Files { return t.files }

// PeerName is the node name that the other side of a finished handshake proved. The handshake
// must have used a configuration of this package, which has verified the certificate.
func PeerName(state tls.ConnectionState) (string, error) {
	if !state.HandshakeComplete || len(state.PeerCertificates) == 0 {
		return "", errors.New("the peer presented no valid certificate")
	}
	return nameOf(state.PeerCertificates[0])
}

// nameOf is the common name, which the certificate must also carry as a DNS name: dialling checks
// the one, accepting the other.
func nameOf(c *x509.Certificate) (string, error) {
	name := c.Subject.CommonName
	if uris := guestURIs(c); len(uris) > 0 {
		return "", fmt.Errorf("certificate %q belongs to another cluster (%v)", c.Subject, uris[0])
	}
	if !nodeName.MatchString(name) {
		return "", fmt.Errorf("certificate %q carries no node name as its common name (CN)", c.Subject)
	}
	if err := c.VerifyHostname(name); err != nil {
		return "", problem.Remedied(fmt.Errorf("certificate %q: its name is not among its DNS names", c.Subject), problem.PathUnusable,
			"issue it with solevip cert issue, or request the subjectAltName DNS:"+name)
	}
	return name, nil
}

// current is the certificate as its files hold it. When a renewal is half written or wrong, the
// one before stays in use.
func (t *TLS) current() (*tls.Certificate, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	stamp := newest(t.files.Cert, t.files.Key)
	if t.loaded.Leaf != nil && stamp.Equal(t.stamp) {
		t.unused = nil
		return &t.loaded, nil
	}
	c, end, err := t.read()
	if err != nil && t.loaded.Leaf == nil {
		return nil, err
	}
	if err == nil {
		t.loaded, t.stamp, t.end, t.dated = c, stamp, end, end
		if ca := ownIssuer(c.Leaf, t.authorities); ca != nil {
			t.dated = firstEnd([][]*x509.Certificate{{c.Leaf, ca}}, t.files, t.authorities)
		}
	} else if t.unused == nil {
		t.since = time.Now()
	}
	t.unused = err
	return &t.loaded, nil
}

// read reads the files, and sees when the certificate ends.
func (t *TLS) read() (c tls.Certificate, end End, err error) {
	c, err = input.KeyPair(t.files.Cert, t.files.Key)
	if err != nil {
		return c, end, fmt.Errorf("node certificate %s: %w", t.files.Cert, err)
	}
	uses := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if t.guest {
		uses = uses[1:]
		_, err = guestOf(c.Leaf)
	} else {
		_, err = nameOf(c.Leaf)
	}
	if err != nil {
		return c, end, fmt.Errorf("node certificate %s: %w", t.files.Cert, err)
	}
	for _, use := range uses {
		chains, err := verifyNode(chainOf(c), t.authorities, use)
		if err != nil {
			return c, end, fmt.Errorf("node certificate %s can't be verified with %s: %w", t.files.Cert, t.files.CA, t.whyRefused(chainOf(c), err))
		}
		end = firstEnd(chains, t.files, t.authorities)
	}
	return c, end, nil
}

func newest(paths ...string) time.Time {
	var newest time.Time
	for _, p := range paths {
		st, err := os.Stat(p)
		if err != nil {
			return time.Time{}
		}
		if st.ModTime().After(newest) {
			newest = st.ModTime()
		}
	}
	return newest
}
