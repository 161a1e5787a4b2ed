//go:build linux

package mysql

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/internal/db/servercert"
	"github.com/solevip/solevip/test/kit/companyca"
)

func TestAnExpiredCertificateDoesNotCostTheOperatorsCA(t *testing.T) {
	data := t.TempDir()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	named := func(kind string) *x509.Certificate {
		name := pkix.Name{CommonName: "MySQL_Server_5.7.9_Auto_Generated_" + kind + "_Certificate"}
		return &x509.Certificate{Subject: name, NotAfter: time.Now().Add(-time.Hour)}
	}
	generate := func(kind string) []byte {
		der, err := x509.CreateCertificate(rand.Reader, named(kind), named("CA"), key.Public(), key)
		must(t, err)
		return servercert.Encode(der)
	}
	for name, text := range map[string][]byte{
		"server-cert.pem": generate("Server"), "ca.pem": generate("CA"),
		"clients.pem": slices.Concat(generate("CA"), companyca.New(t).Root),
	} {
		must(t, os.WriteFile(filepath.Join(data, name), text, 0o644))
	}
	s, err := New(Options{Socket: data + "/sock", Data: data, Port: 3306, Control: "/bin/false",
		Account: &account.Options{Self: "db1", Members: []database.Peer{{Node: "db1"}, {Node: "db2"}}}})
	must(t, err)
	defer s.Stop()
	for ca, want := range map[string]bool{"": true, "ca.pem": true, "clients.pem": false} {
		f := facts{set: map[string]string{"ssl_cert": "server-cert.pem", "ssl_ca": ca}}
		if got := s.probe.db.needsCertificate(f); got != want {
			t.Errorf("ssl_ca = %q: the certificate is replaced: %v", ca, got)
		}
	}
}
