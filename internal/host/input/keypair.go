package input

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"

	"github.com/solevip/solevip/internal/problem"
)

func unusable(remedy, format string, args ...any) error {
	return problem.Remedied(fmt.Errorf(format, args...), problem.PathUnusable, remedy)
}

// Certificates reads the certificates of a PEM file, and skips anything else in it.
func Certificates(path string) (all []*x509.Certificate, err error) {
	text, err := PEM(path)
	if err != nil {
		return nil, err
	}
	var damage error
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		} else {
			damage = err
		}
	}
	switch {
	case len(all) > 0:
		return all, nil
	case damage != nil: // Windows labels PKCS #7 as a certificate
		return nil, unusable("convert PKCS #7 with openssl pkcs7 -print_certs", "%s holds no certificate that can be read (%w)", path, damage)
	}
	return nil, unusable("convert DER, PKCS #7 or PKCS #12 with openssl", "%s holds no certificate in PEM form", path)
}

// KeyPair is [tls.LoadX509KeyPair] with the checks of [PEM]. The key's certificate may be anywhere
// in its chain, because authorities deliver chains in either order.
func KeyPair(certFile, keyFile string) (pair tls.Certificate, err error) {
	chain, err := Certificates(certFile)
	if err != nil {
		return pair, err
	}
	key, err := PEM(keyFile)
	switch {
	case err != nil:
		return pair, err
	case bytes.Contains(key, []byte("BEGIN ENCRYPTED")) || bytes.Contains(key, []byte("Proc-Type: 4,ENCRYPTED")):
		return pair, unusable("remove it with openssl pkey", "%s has a passphrase", keyFile)
	case !bytes.Contains(key, []byte("PRIVATE KEY-----")):
		return pair, unusable("convert DER or PKCS #12 with openssl", "%s holds no private key in PEM form", keyFile)
	}
	for i, leaf := range chain {
		if pair, err = tls.X509KeyPair(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}), key); err == nil {
			for _, c := range slices.Delete(chain, i, i+1) {
				pair.Certificate = append(pair.Certificate, c.Raw)
			}
			break
		}
	}
	return pair, err
}
