// Package servercert makes the certificate of a database server that has none. The certificate signs
// itself, because MariaDB's clients accept only such a one without a CA file. It never ends, and its
// key is not the node's. The package reads and writes no file.
package servercert

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/netip"
	"slices"
	"time"
)

// The names of the files.
const (
	CertName = "solevip-cert.pem"
	KeyName  = "solevip-key.pem"
)

const organization = "solevip"

// The period suits any clock. RFC 5280, section 4.1.2.5, gives this end to a certificate without one.
var (
	beginning = time.Date(1970, 1, 2, 0, 0, 0, 0, time.UTC)
	noEnd     = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
)

// Pair is the text of a certificate file and of its key file.
type Pair struct{ Cert, Key []byte }

// New makes a key and its certificate. The key is RSA, which every client supports.
func New(addresses []netip.Addr) (Pair, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return Pair{}, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return Pair{}, err
	}
	return selfSign(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), addresses)
}

// Renew replaces a certificate, and keeps its key. Members that share a key get the same result.
func (p Pair) Renew(addresses []netip.Addr) (Pair, error) {
	_, key, err := p.parse()
	if err != nil {
		return Pair{}, err
	}
	return selfSign(key, p.Key, addresses)
}

// Extend adds addresses to a certificate of [New]. It issues another one under it, with the same key,
// so that clients which trust the first one accept the result. The file then has both.
func (p Pair) Extend(addresses []netip.Addr) (Pair, error) {
	chain, key, err := p.parse()
	if err != nil {
		return Pair{}, err
	}
	root, err := x509.ParseCertificate(chain[len(chain)-1])
	if err != nil {
		return Pair{}, err
	}
	leaf := template("solevip database member", key, addresses)
	leaf.SubjectKeyId = leaf.SerialNumber.Bytes() // OpenSSL tells the two apart by their IDs
	der, err := x509.CreateCertificate(rand.Reader, leaf, root, key.Public(), key)
	return Pair{Encode(der, root.Raw), p.Key}, err
}

func (p Pair) parse() (chain [][]byte, key *rsa.PrivateKey, err error) {
	pair, err := tls.X509KeyPair(p.Cert, p.Key)
	if err != nil {
		return nil, nil, err
	}
	key, isRSA := pair.PrivateKey.(*rsa.PrivateKey)
	if !isRSA {
		return nil, nil, errors.New("the server's key is not an RSA key")
	}
	return pair.Certificate, key, nil
}

func selfSign(key *rsa.PrivateKey, keyText []byte, addresses []netip.Addr) (Pair, error) {
	c := template("solevip database server", key, addresses)
	c.IsCA, c.KeyUsage = true, c.KeyUsage|x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	return Pair{Encode(der), keyText}, err
}

func template(name string, key *rsa.PrivateKey, addresses []netip.Addr) *x509.Certificate {
	c := &x509.Certificate{
		Subject:   pkix.Name{Organization: []string{organization}, CommonName: name},
		NotBefore: beginning, NotAfter: noEnd, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
	}
	for _, at := range slices.Compact(slices.SortedFunc(slices.Values(addresses), netip.Addr.Compare)) {
		if at.IsValid() {
			c.IPAddresses = append(c.IPAddresses, at.Unmap().AsSlice())
		}
	}
	sum := sha256.Sum256(fmt.Append(key.N.Bytes(), name, c.IPAddresses))
	c.SerialNumber = new(big.Int).SetBytes(sum[:16])
	return c
}

// IsOwn reports whether this package made a certificate.
func IsOwn(c *x509.Certificate) bool {
	return slices.Equal(c.Issuer.Organization, []string{organization}) && c.NotAfter.Equal(noEnd)
}

// Encode returns the text of a file with some certificates.
func Encode(certificates ...[]byte) []byte {
	var text bytes.Buffer
	for _, der := range certificates {
		text.Write(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return text.Bytes()
}
