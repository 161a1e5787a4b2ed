package certs

import (
	"fmt"
	"os"
	"testing"

	"github.com/solevip/solevip/cmd/solevip/internal/wire/startup/startuptest"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/cert"
)

func issue(t *testing.T, node string) config.TLS {
	t.Helper()
	dir := t.TempDir()
	if _, err := cert.Init(dir, "orders"); err != nil {
		t.Fatal(err)
	}
	f, err := cert.Issue(dir, node)
	if err != nil {
		t.Fatal(err)
	}
	return config.TLS{CA: f.CA, Cert: f.Cert, Key: f.Key}
}

func TestANodeNeedsItsOwnCertificate(t *testing.T) {
	files := issue(t, "a")
	if err := Validator("a")(Cluster, files); err != nil {
		t.Error(err)
	}
	if Validator("b")(Cluster, files) == nil {
		t.Error("b may use the certificate of a")
	}
}

func TestARollbackRestoresACertificateThatWasOverwritten(t *testing.T) {
	files := issue(t, "a")
	env := startuptest.RolledBack(t, fmt.Sprintf(`
cluster:
  name: orders
  tls: {ca: %q, cert: %q, key: %q}
  nodes: {a: {address: 192.0.2.1}, b: {address: 192.0.2.2}, c: {address: 192.0.2.3}}
groups:
  web: {protection: lease, instances: [{interface: lo, vrid: 1, addresses: [192.0.2.10/24]}]}
`, files.CA, files.Cert, files.Key), "a")
	if err := os.WriteFile(files.Key, []byte("no key"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := Configured(env.Conf, "a"); len(got) != 1 || got[0].Problem.IsZero() {
		t.Errorf("doctor sees %+v, want one certificate with a problem", got)
	}
	store := NewStore(env)
	if _, err := store.Load(Cluster, files); err != nil {
		t.Fatal(err)
	}
	if got := store.Status(); len(got) != 1 || got[0].Ends == "" || len(env.Degraded()) != 1 {
		t.Errorf("the status has %+v and %v, want one certificate and one warning", got, env.Degraded())
	}
}
