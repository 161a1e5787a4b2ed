// Package logincheck finds what would keep a client that works on one member from logging in at
// another: certificates and RSA keys. Package drift compares the plain settings,
// such as the TLS versions. This comparison runs only for db init and doctor, so it costs an idle
// daemon nothing. It also decides which generated files package keycopy gives to a replica. It
// changes nothing: its fixes are commands for the operator, and no private key is in its facts.
package logincheck

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// Facts are what clients can rely on at one server. Members send them to each other as JSON.
type Facts struct {
	// Chain has the certificates that the server sends in a handshake, in DER. It is empty without TLS.
	Chain [][]byte `json:"chain,omitempty"`
	// HandshakeError says why Chain is unknown.
	HandshakeError string `json:"handshake_error,omitempty"`
	// Ephemeral says that the server makes a new certificate at each start, as MariaDB 11.4 does.
	Ephemeral bool `json:"ephemeral,omitempty"`
	// OwnNames are the machine's host name, and the names in Chain that resolve to this machine alone.
	OwnNames []string `json:"own_names,omitempty"`

	Cert File `json:"cert,omitzero"`
	Key  File `json:"key,omitzero"`
	CA   File `json:"ca,omitzero"` // for clients' certificates
	// IgnoreCA says that the server made its CA by itself, and no account asks for a certificate.
	IgnoreCA bool `json:"ignore_ca,omitempty"`
	// VerifiesItself says that the server refuses a certificate that its own CA file doesn't verify.
	VerifiesItself bool `json:"verifies_itself,omitempty"`
	// NewCert and NewKey are where another certificate belongs, and Load makes the server use it.
	NewCert string `json:"new_cert,omitempty"`
	NewKey  string `json:"new_key,omitempty"`
	// NewNeedsRoot says that both are in root's directory. No setting of the server may have named it.
	NewNeedsRoot bool `json:"new_needs_root,omitempty"`
	// SpareCert and SpareKey take a copy of the primary's generated files where Cert and Key can't be
	// replaced with the server's rights. The driver chooses them, and no setting of the server does.
	SpareCert string `json:"spare_cert,omitempty"`
	SpareKey  string `json:"spare_key,omitempty"`

	RSAKeys []RSAKey `json:"rsa_keys,omitempty"`
	// CachesLogins says that a login without TLS or an RSA key works only after one with either.
	CachesLogins bool `json:"caches_logins,omitempty"`

	Data  DataDir `json:"-"`
	Owner string  `json:"owner,omitempty"` // the server's system user
	// These are shell commands. Load and Restart are empty where only the operator knows them.
	Load    string `json:"load,omitempty"`
	Reload  string `json:"reload,omitempty"` // reads Cert, Key and CA again
	Restart string `json:"restart,omitempty"`
}

// RSAKey is a key pair with which MySQL's clients encrypt a password if they use no TLS.
type RSAKey struct {
	Served  string `json:"served,omitempty"` // the public key that the server has loaded
	Public  File   `json:"public,omitzero"`
	Private File   `json:"private,omitzero"`
}

// Handshake fills in what the server really serves, which may not be what its files hold. The
// function connect makes one connection with a configuration, and closes it.
func (f *Facts) Handshake(ctx context.Context, connect func(context.Context, *tls.Config) error) {
	config := &tls.Config{InsecureSkipVerify: true}
	config.VerifyPeerCertificate = func(served [][]byte, _ [][]*x509.Certificate) error {
		for _, der := range served {
			f.Chain = append(f.Chain, bytes.Clone(der))
		}
		return nil
	}
	if err := connect(ctx, config); f.Chain == nil && err != nil && !errors.Is(err, ErrNoTLS) {
		f.HandshakeError = err.Error()
	}
}

// ErrNoTLS is the result of connecting to a server that offers no TLS.
var ErrNoTLS = errors.New("the server offers no TLS")
