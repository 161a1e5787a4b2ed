// Package cert makes, renews and loads the certificates by which nodes know each other: one authority per
// cluster, one certificate per node, mutual TLS 1.3.
//
// It owns the files' names, their contents and the rule that a certificate's name is the node's. A
// node of another cluster that has its ledger with this one's nodes gets a certificate as a guest
// (guest.go), which says its cluster too and makes it no node of this one.
// The certificates of solevip's own authority have no end, and their dates are ignored (own.go).
// It doesn't decide what a node may do once it is known (raftnode), and it keeps no revocation list:
// a lost key is answered by a new authority.
package cert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/solevip/solevip/internal/host/input"
)

// The files of an authority's directory. A node's files are named after the node.
const (
	AuthorityCert = "ca.crt"
	AuthorityKey  = "ca.key"
)

// nodeLifetime is the lifetime of a certificate that is signed with the key of a company's authority.
// Its start is set back a little, so that a node whose clock is behind accepts it.
const (
	nodeLifetime = 2 * 365 * 24 * time.Hour
	backdate     = time.Hour
)

// nodeName is what a node may be called: a DNS label or a dotted name.
var nodeName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)

// hostName is a name in DNS, which may be longer than a node's.
var hostName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,251}[A-Za-z0-9])?$`)

// Files are the paths that were written, or that a node's configuration names.
type Files struct {
	CA, Cert, Key string
}

// Init makes a cluster's authority in dir: ca.crt for every node, ca.key for nobody but the
// machine that issues. It never overwrites: a second authority would cut off every node of the first.
func Init(dir, cluster string) (Files, error) {
	if cluster == "" {
		return Files{}, errors.New("make a cluster authority: the cluster has no name")
	}
	f := Files{CA: filepath.Join(dir, AuthorityCert), Key: filepath.Join(dir, AuthorityKey)}
	f.Cert = f.CA
	if err := absent(f.CA, f.Key); err != nil {
		return Files{}, fmt.Errorf("make the authority of cluster %q: %w", cluster, err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Files{}, fmt.Errorf("make the authority of cluster %q: %w", cluster, err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Files{}, fmt.Errorf("authority key: %w", err)
	}
	der, err := signItself(pkix.Name{CommonName: authorityPrefix + cluster, Organization: []string{cluster}}, key)
	if err != nil {
		return Files{}, fmt.Errorf("authority certificate: %w", err)
	}
	return f, writePair(f.CA, der, f.Key, key)
}

// signItself makes an authority's certificate.
func signItself(name pkix.Name, key crypto.Signer) ([]byte, error) {
	tmpl, err := template(name)
	if err != nil {
		return nil, err
	}
	tmpl.IsCA, tmpl.BasicConstraintsValid, tmpl.MaxPathLenZero = true, true, true
	tmpl.KeyUsage = authorityUsage
	return x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
}

// Issue makes a node's certificate, signed by the authority in dir, in dir. The addresses are the
// host names and IP addresses by which people may reach the node; peers go by its name alone.
// It never overwrites: see Renew.
func Issue(dir, node string, addresses ...string) (Files, error) {
	what := "issue a certificate for " + node
	if !nodeName.MatchString(node) {
		return Files{}, fmt.Errorf("issue a certificate for %q: a node's name has letters, digits, '.', '-' and '_' and at most 63 of them", node)
	}
	f := filesOf(dir, "", node)
	if f.Cert == f.CA {
		return Files{}, errors.New(`issue a certificate for "ca": that name is the authority's`)
	}
	ca, caKey, err := issuingAuthority(dir)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	if err := absent(f.Cert, f.Key); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	tmpl, err := template(pkix.Name{CommonName: node, Organization: ca.Subject.Organization})
	if err != nil {
		return Files{}, err
	}
	tmpl.KeyUsage = x509.KeyUsageDigitalSignature
	tmpl.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if err := reachedAt(tmpl, addresses); err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	der, key, err := sign(tmpl, ca, caKey)
	if err != nil {
		return Files{}, fmt.Errorf("%s: %w", what, err)
	}
	return f, writePair(f.Cert, der, f.Key, key)
}

// filesOf are those of a node in an authority's directory; a guest's are in one named after its cluster.
func filesOf(dir, cluster, node string) Files {
	own := filepath.Join(dir, cluster)
	return Files{CA: filepath.Join(dir, AuthorityCert), Cert: filepath.Join(own, node+".crt"), Key: filepath.Join(own, node+".key")}
}

// reachedAt writes into a node's certificate by which names and addresses it is reached.
func reachedAt(c *x509.Certificate, addresses []string) error {
	c.DNSNames, c.IPAddresses = []string{c.Subject.CommonName}, nil
	// TLS looks for a name like 10.0.0.5, as router_id often has it, among the IP addresses only.
	for _, a := range slices.Compact(append([]string{c.Subject.CommonName}, addresses...)) {
		switch ip, err := netip.ParseAddr(a); {
		case err == nil:
			c.IPAddresses = append(c.IPAddresses, ip.AsSlice())
		case !hostName.MatchString(a):
			return fmt.Errorf("%q is neither an IP address nor a host name", a)
		case a != c.Subject.CommonName:
			c.DNSNames = append(c.DNSNames, a)
		}
	}
	return nil
}

// sign makes a key and a certificate for it. Only a company's authority gives it an end, which is
// that authority's own at the latest.
func sign(tmpl, ca *x509.Certificate, caKey crypto.Signer) (der []byte, key *ecdsa.PrivateKey, err error) {
	if now := time.Now(); !isOwnAuthority(ca) {
		if !now.Before(ca.NotAfter) {
			return nil, nil, endOf(ca, "", false).over()
		}
		tmpl.NotBefore, tmpl.NotAfter = now.Add(-backdate), now.Add(min(nodeLifetime, ca.NotAfter.Sub(now)))
	}
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, fmt.Errorf("key: %w", err)
	}
	der, err = x509.CreateCertificate(rand.Reader, tmpl, ca, key.Public(), caKey)
	return der, key, err
}

// template holds what every certificate here has in common.
func template(subject pkix.Name) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, fmt.Errorf("certificate serial: %w", err)
	}
	return &x509.Certificate{SerialNumber: serial, Subject: subject, NotBefore: noStart, NotAfter: NoEnd}, nil
}

// findAuthority doesn't suggest a new authority, because the existing nodes would reject its
// certificates.
const findAuthority = "set --dir to the directory with the cluster's ca.key, which solevip init wrote as CLUSTER/ca"

var errNoAuthority = errors.New("no certificate authority")

// issuingAuthority is authority for a node's first certificate, where the cluster may be new.
func issuingAuthority(dir string) (*x509.Certificate, crypto.Signer, error) {
	ca, key, err := authority(dir)
	if errors.Is(err, errNoAuthority) {
		err = fmt.Errorf("%w; only for a new cluster, make one first with solevip cert init", err)
	}
	return ca, key, err
}

// authority reads the authority that Init made, or a company's intermediate with its key.
func authority(dir string) (*x509.Certificate, crypto.Signer, error) {
	certPath, keyPath := filepath.Join(dir, AuthorityCert), filepath.Join(dir, AuthorityKey)
	if _, err := os.Stat(certPath); errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("%w in %s; %s", errNoAuthority, dir, findAuthority)
	}
	if _, err := input.PEM(keyPath); err != nil {
		return nil, nil, fmt.Errorf("read the certificate authority's key: %w; %s", err, findAuthority)
	}
	pair, err := input.KeyPair(certPath, keyPath)
	if err != nil {
		return nil, nil, fmt.Errorf("%s and %s do not belong together: %w", certPath, keyPath, err)
	}
	if !pair.Leaf.IsCA {
		return nil, nil, fmt.Errorf("%s is not a certificate authority, so it can't sign certificates", certPath)
	}
	return pair.Leaf, pair.PrivateKey.(crypto.Signer), nil
}

func readCertificate(path string) (*x509.Certificate, error) {
	all, err := input.Certificates(path)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// absent refuses to go on when a file is already there.
func absent(paths ...string) error {
	for _, p := range paths {
		if _, err := os.Lstat(p); err == nil {
			return fmt.Errorf("%s exists and is never overwritten: to replace it by a new one, add --renew", p)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// writePair writes the key before the certificate, so that a certificate is never there alone.
func writePair(certPath string, der []byte, keyPath string, key *ecdsa.PrivateKey) error {
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return fmt.Errorf("%s: %w", keyPath, err)
	}
	if err := writeNew(keyPath, "EC PRIVATE KEY", keyDER); err != nil {
		return err
	}
	return writeNew(certPath, "CERTIFICATE", der)
}

func writeNew(path, kind string, der []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = pem.Encode(f, &pem.Block{Type: kind, Bytes: der})
	return errors.Join(err, f.Sync(), f.Close())
}
