package web

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"github.com/solevip/solevip/internal/problem"
)

// Trust says how a device's certificate is checked: by authority and name, or by being exactly the
// pinned one, whatever its names and dates.
type Trust struct {
	CA          []byte // PEM of the authorities; the system's unless given
	Fingerprint string // SHA-256 of the certificate, in hexadecimal; instead of CA
	ServerName  string // the name in the certificate, where it isn't the URL's host
}

var errNotPinned = errors.New("not the pinned one")

// Config returns the TLS configuration for [Client].
func (o Trust) Config() (*tls.Config, error) {
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: o.ServerName}
	if o.Fingerprint == "" {
		var err error
		conf.RootCAs, err = Authorities(o.CA)
		return conf, err
	}
	if len(o.CA) > 0 || o.ServerName != "" {
		return nil, errors.New("fingerprint excludes ca and server name: it pins one certificate, whoever signed it")
	}
	pinned, err := hex.DecodeString(strings.ReplaceAll(o.Fingerprint, ":", ""))
	if err != nil || len(pinned) != sha256.Size {
		return nil, problem.Mistake(fmt.Sprintf("fingerprint %q isn't a SHA-256 in hexadecimal, 64 digits", o.Fingerprint), "openssl x509 -noout -fingerprint -sha256 prints it")
	}
	conf.InsecureSkipVerify = true // VerifyConnection does it
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		if sum := sha256.Sum256(s.PeerCertificates[0].Raw); string(sum[:]) != string(pinned) {
			return fmt.Errorf("the certificate has the fingerprint %s, %w", Fingerprint(s.PeerCertificates[0]), errNotPinned)
		}
		return nil
	}
	return conf, nil
}

// Fingerprint is written as BMCs and openssl show it.
func Fingerprint(c *x509.Certificate) string {
	return strings.ToUpper(strings.ReplaceAll(fmt.Sprintf("% x", sha256.Sum256(c.Raw)), " ", ":"))
}

// Untrusted returns why a certificate was refused, and how to go on; nil for other errors.
func Untrusted(err error) error {
	if errors.Is(err, errNotPinned) {
		return err
	}
	bad, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(bad.UnverifiedCertificates) == 0 {
		return nil
	}
	return fmt.Errorf("%w; if the device itself shows the fingerprint %s, pin it with the key fingerprint", bad.Err, Fingerprint(bad.UnverifiedCertificates[0]))
}
