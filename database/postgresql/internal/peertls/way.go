// Package peertls decides how a connection to another member's server is encrypted and verified,
// both for the daemon's logins and for the WAL receiver. It opens no connection itself.
//
// The usual way is SCRAM with channel binding (RFC 5929). The server proves that it has the
// account's verifier, and the proof covers its certificate, so any certificate will do. Where that
// can't work, the member's daemon says which certificate its server has. Nothing that the server's
// port answers can weaken a connection, as long as the daemons have an authenticated channel.
package peertls

import (
	"crypto/x509"

	"github.com/solevip/solevip/database/account"
)

// Method is how the WAL receiver verifies a server.
type Method int

// The methods.
const (
	Configured Method = iota // as replication_tls says
	Binding                  // by SCRAM with channel binding
	Issuer                   // by the certificate that signed the server's
	Unverified               // encrypted only: the server doesn't use SCRAM, and its issuer is unknown
	Plain                    // the server offers no TLS
)

// IssuerFile is the WAL receiver's copy of [Way.Issuer], in the data directory.
const IssuerFile = "solevip-primary-issuer.crt"

// noFile keeps libpq from using ~/.postgresql. It would verify against a root.crt there, and it fails
// if the server was started with the HOME of another user.
const noFile = "none"

// Way is how one server is reached.
type Way struct {
	Method Method
	// Served is the server's certificate. It is nil for a plain connection.
	Served *x509.Certificate
	// Issuer is the text of [IssuerFile], for the method [Issuer].
	Issuer string

	settings account.TLS
	unbound  bool // a configured mode must do without channel binding
}

// Usual returns the way that is tried first.
func Usual(settings account.TLS) Way {
	if settings.Mode == account.Automatic {
		return Way{Method: Binding, settings: settings}
	}
	return Way{Method: Configured, settings: settings}
}

// Weak reports whether the WAL receiver would accept any server, although nobody has chosen that.
func (w Way) Weak() bool { return w.Method == Unverified || w.Method == Plain }

// Parameters returns the end of the WAL receiver's connection string.
func (w Way) Parameters() string {
	var text string
	switch w.Method {
	case Configured:
		text = parameter("sslmode", string(w.settings.Mode))
		if w.unbound {
			text += " channel_binding=disable"
		}
		text += parameter("sslrootcert", w.settings.CA)
	case Binding:
		text = " sslmode=require channel_binding=require sslrootcert=" + noFile
	case Issuer:
		text = " sslmode=verify-ca channel_binding=disable sslrootcert=" + IssuerFile
	case Unverified:
		text = " sslmode=require sslrootcert=" + noFile
	}
	if w.Method != Configured && w.Method != Plain && w.settings.Cert == "" {
		return text + " sslcert=" + noFile
	}
	return text + clientCertificate(w.settings)
}

// Matches reports whether a parsed connection string has the parameters of this way. A configured
// mode is the same with and without channel binding.
func (w Way) Matches(source map[string]string) bool {
	has := ParametersIn(source)
	return has == w.Parameters() || has == Way{Method: w.Method, settings: w.settings, unbound: true}.Parameters()
}

// ParametersIn returns those of a parsed connection string, as [Way.Parameters] writes them.
func ParametersIn(source map[string]string) (text string) {
	for _, name := range []string{"sslmode", "channel_binding", "sslrootcert", "sslcert", "sslkey"} {
		text += parameter(name, source[name])
	}
	return text
}

func clientCertificate(settings account.TLS) string {
	return parameter("sslcert", settings.Cert) + parameter("sslkey", settings.Key)
}

func parameter(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + "=" + value
}
