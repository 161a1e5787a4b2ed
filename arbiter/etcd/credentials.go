package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"

	"github.com/solevip/solevip/internal/host/input"
)

// credentials are what a connection needs besides its URL. They hold the files' contents, so they
// keep working after the files have changed. CA is empty for http.
type credentials struct {
	User     string `json:"User"`
	Password string `json:"Password"`
	CA       string `json:"CA"` // in PEM form
	Cert     string `json:"Cert"`
	Key      string `json:"Key"`
}

// read returns the contents of the files as they are now. A nil TLS has none.
func (t *TLS) read() (c credentials, _ error) {
	if t == nil {
		return c, nil
	}
	ca, err := input.PEM(t.CA)
	if err != nil {
		return c, fmt.Errorf("etcd's CA: %w", err)
	}
	if !x509.NewCertPool().AppendCertsFromPEM(ca) {
		return c, fmt.Errorf("etcd's CA: no certificate in %s", t.CA)
	}
	if c.CA = string(ca); t.Cert == "" && t.Key == "" {
		return c, nil
	}
	pair, err := input.KeyPair(t.Cert, t.Key)
	if err != nil {
		return c, fmt.Errorf("certificate for etcd: %w", err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return c, fmt.Errorf("certificate for etcd: %w", err)
	}
	c.Key = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	for _, der := range pair.Certificate {
		c.Cert += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	return c, nil
}

// Check says why nothing could be connected with these files, as they are now.
func (t TLS) Check() error {
	_, err := t.read()
	return err
}

// tlsConfig is nil for http.
func (c credentials) tlsConfig() *tls.Config {
	if c.CA == "" {
		return nil
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	conf.RootCAs.AppendCertsFromPEM([]byte(c.CA))
	if pair, err := tls.X509KeyPair([]byte(c.Cert), []byte(c.Key)); err == nil { // there may be none
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return conf
}

// withoutUser keeps the certificates only.
func (c credentials) withoutUser() credentials {
	c.User, c.Password = "", ""
	return c
}

// configured returns the credentials of the options, with the certificates as they are now.
func (o *Options) configured() (credentials, error) {
	c, err := o.TLS.read()
	c.User, c.Password = o.User, o.Password
	return c, err
}

// current is [Options.configured] with the password as it is now.
func (o *Options) current() (credentials, error) {
	c, err := o.configured()
	if err == nil && o.ReadPassword != nil {
		c.Password, err = o.ReadPassword()
	}
	return c, err
}

// inherited returns the credentials that the previous process used, by endpoint. Without a usable
// file there are none.
func (o *Options) inherited() map[string]credentials {
	var saved map[string]credentials
	if text, err := os.ReadFile(o.InUseFile); !o.Inherit || err != nil || json.Unmarshal(text, &saved) != nil {
		return nil
	}
	return saved
}

// saveCredentials records the credentials in use for the next process. It keeps those of other
// endpoints, to which a rollback may return.
func (l *Ledger) saveCredentials() {
	path := l.opt.InUseFile
	if path == "" {
		return
	}
	all := map[string]credentials{}
	for url, c := range l.opt.inherited() {
		all[url] = c
	}
	for _, link := range l.ends.links {
		all[link.url] = link.inUse()
	}
	if err := replaceFile(path, encode(all)); err != nil {
		_ = os.Remove(path) // older credentials would be worse than none
		l.log.Warn("can't save the etcd credentials in use; after a reload only the configured ones apply", "err", err)
	}
}

func replaceFile(path, text string) error {
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
