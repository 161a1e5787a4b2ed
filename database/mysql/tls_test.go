package mysql

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/test/kit/companyca"
	"github.com/solevip/solevip/test/kit/tier"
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
		Account: &account.Options{Self: "db1", Members: []dbstate.Peer{{Node: "db1"}, {Node: "db2"}}}})
	must(t, err)
	defer s.Stop()
	for ca, want := range map[string]bool{"": true, "ca.pem": true, "clients.pem": false} {
		f := facts{set: map[string]string{"ssl_cert": "server-cert.pem", "ssl_ca": ca}}
		if got := s.probe.db.needsCertificate(f); got != want {
			t.Errorf("ssl_ca = %q: the certificate is replaced: %v", ca, got)
		}
	}
}

// A primary that dies during a handshake leaves its replicas with a TLS error.
func TestAReplicaDoesNotWaitForItsFormerSourcesNode(t *testing.T) {
	tier.Lab(t)
	a, b, l := newPair(t, "")
	b.do("STOP REPLICA", "CHANGE REPLICATION SOURCE TO SOURCE_SSL = 1, SOURCE_SSL_CA = 'none.pem'", "START REPLICA")
	b.await("the handshake fails", func() bool {
		return b.get("SELECT last_error_number FROM performance_schema.replication_connection_status") == "2026"
	})
	type inFollow struct{}
	o := *b.o
	o.Account = &account.Options{Self: b.peer.Node,
		Members: []dbstate.Peer{b.peer, a.peer, {Node: "dead", Address: l.peer.Address}}}
	o.Account.Logins = func(ctx context.Context, node string) (logincheck.Facts, error) {
		if node != "dead" {
			return a.Logins(ctx)
		} else if ctx.Value(inFollow{}) != nil {
			t.Error("the replica waits for the former source's node")
		}
		return logincheck.Facts{}, errors.New("no answer")
	}
	s, err := New(o)
	must(t, err)
	defer s.Stop()
	must(t, s.Follow(context.WithValue(b.ctx, inFollow{}, true), a.peer, true))
}
