// Package companyca issues certificates for tests as a company does: from an intermediate CA below a
// root. It writes no file.
package companyca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/netip"
	"testing"
	"time"
)

// CA is a root with one intermediate.
type CA struct {
	Root, Intermediate []byte // in PEM

	t      testing.TB
	issuer *x509.Certificate
	key    *ecdsa.PrivateKey
}

// New makes both.
func New(t testing.TB) *CA {
	ca := &CA{t: t}
	for _, level := range []struct {
		name string
		pem  *[]byte
	}{{"Root CA", &ca.Root}, {"Issuing CA", &ca.Intermediate}} {
		*level.pem, ca.issuer, ca.key = ca.sign(&x509.Certificate{Subject: pkix.Name{CommonName: level.name},
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	}
	return ca
}

// Issue returns a server's certificate, followed by the intermediate, and its key.
func (ca *CA) Issue(host string, addresses ...netip.Addr) (chain, key []byte) {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, at := range addresses {
		template.IPAddresses = append(template.IPAddresses, at.AsSlice())
	}
	leaf, _, private := ca.sign(template)
	der, err := x509.MarshalPKCS8PrivateKey(private)
	ca.must(err)
	return append(leaf, ca.Intermediate...), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

func (ca *CA) sign(template *x509.Certificate) ([]byte, *x509.Certificate, *ecdsa.PrivateKey) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.must(err)
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	issuer, signer := ca.issuer, ca.key
	if issuer == nil {
		issuer, signer = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), signer)
	ca.must(err)
	signed, err := x509.ParseCertificate(der)
	ca.must(err)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), signed, key
}

func (ca *CA) must(err error) {
	if err != nil {
		ca.t.Fatal(err)
	}
}
