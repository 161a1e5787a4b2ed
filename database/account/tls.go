package account

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/host/input"
)

// Mode is how much a member demands of another's server, in the words of libpq's sslmode.
type Mode string

// The modes. All but Automatic are an operator's explicit choice.
const (
	// Automatic requires TLS, and each driver verifies the other server without a configured CA.
	Automatic  Mode = ""
	Prefer     Mode = "prefer"  // TLS if it is offered, with any certificate
	Require    Mode = "require" // TLS with any certificate
	VerifyCA   Mode = "verify-ca"
	VerifyFull Mode = "verify-full" // the certificate must name the member's address
)

// TLS is how members connect to each other's servers. The server's user reads the files, too.
type TLS struct {
	Mode          Mode
	CA, Cert, Key string // CA is set only with VerifyCA and VerifyFull
}

// Required reports whether the operator has chosen a mode that refuses a connection without TLS.
// With Automatic the driver decides, because an upgraded server may have no certificate yet.
func (t TLS) Required() bool { return t.Mode != Automatic && t.Mode != Prefer }

// Config is the client's side for the server at an address. It reads the files, which may be renewed.
func (t TLS) Config(at netip.Addr) (*tls.Config, error) {
	c := &tls.Config{ServerName: bare(at).String(), InsecureSkipVerify: t.Mode != VerifyFull}
	if err := unmarked(t.CA, t.Cert, t.Key); err != nil {
		return nil, err
	}
	if t.Cert != "" {
		pair, err := t.keyPair()
		if err != nil {
			return nil, fmt.Errorf("certificate for replication: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	if t.CA == "" {
		return c, nil
	}
	text, err := confine.ReadConfig(t.CA)
	if err != nil {
		return nil, fmt.Errorf("CA for replication: %w", err)
	}
	if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("CA for replication: %s has no certificate", t.CA)
	}
	if t.Mode == VerifyCA {
		c.VerifyConnection = func(state tls.ConnectionState) error { return verifyChain(state.PeerCertificates, c.RootCAs) }
	}
	return c, nil
}

func (t TLS) keyPair() (tls.Certificate, error) {
	cert, err1 := confine.ReadConfig(t.Cert)
	key, err2 := confine.ReadConfig(t.Key)
	if err := cmp.Or(err1, err2); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}

// unmarked refuses a file with a byte-order mark. The database server reads these files, too, and
// not every TLS library skips one.
func unmarked(paths ...string) error {
	for _, path := range paths {
		saved, _ := confine.ReadConfig(path) // the callers report a file that can't be read
		if text, _ := input.Decode(saved); !bytes.Equal(text, saved) || bytes.Contains(text, []byte("\ufeff-----")) {
			return fmt.Errorf("TLS for replication: %s has a byte-order mark; save it as plain ASCII", path)
		}
	}
	return nil
}

func verifyChain(chain []*x509.Certificate, roots *x509.CertPool) error {
	if len(chain) == 0 {
		return errors.New("the server has no certificate")
	}
	o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return err
}

// explainTLS adds the remedy to the error of a login that refused the server's certificate.
func explainTLS(err error) error {
	if wrong, is := errors.AsType[x509.HostnameError](err); is {
		return fmt.Errorf("%w; members connect by address, so verify-full needs IP:%s in that certificate's subjectAltName: "+
			"have it added, or choose another replication_tls mode", err, wrong.Host)
	}
	if _, is := errors.AsType[x509.UnknownAuthorityError](err); is {
		return fmt.Errorf("%w; put the root CA and all intermediate certificates into replication_tls.ca_file", err)
	}
	return err
}
