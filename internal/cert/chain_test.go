package cert

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/internal/problem"
)

// delivered is a certificate of a company's CA, with its key.
type delivered struct {
	*x509.Certificate
	key crypto.Signer
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (d delivered) pem() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: d.Raw}))
}

func (d delivered) pkcs8() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(d.key))}))
}

// sign makes a node's certificate, unless the changes make it another. The zero value signs a root.
func (d delivered) sign(name string, key crypto.Signer, changes ...func(*x509.Certificate)) delivered {
	if key == nil {
		key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	}
	c := must(template(pkix.Name{CommonName: name, Organization: []string{"Example Ltd"}}))
	c.NotBefore, c.NotAfter = time.Now().Add(-backdate), time.Now().Add(nodeLifetime)
	c.DNSNames = []string{name}
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	for _, change := range changes {
		change(c)
	}
	if d.key == nil {
		d = delivered{c, key}
	}
	return delivered{must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, c, d.Certificate, key.Public(), d.key)))), key}
}

func asCA(c *x509.Certificate) {
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage, c.DNSNames, c.ExtKeyUsage = true, true, x509.KeyUsageCertSign, nil, nil
	c.NotAfter = c.NotAfter.Add(nodeLifetime)
}

func endingIn(left time.Duration) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.NotAfter = time.Now().Add(left) }
}

func withURI(text string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.URIs = append(c.URIs, must(url.Parse(text))) }
}

func company() (root, issuing delivered) {
	root = delivered{}.sign("Root", nil, asCA)
	return root, root.sign("Issuing", nil, asCA)
}

func saved(t *testing.T, ca, chain, key string) Files {
	t.Helper()
	f := filesOf(t.TempDir(), "", "node")
	for path, text := range map[string]string{f.CA: ca, f.Cert: chain, f.Key: key} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func loadSaved(t *testing.T, ca, chain, key string) (*TLS, error) {
	f := saved(t, ca, chain, key)
	return Load(f.CA, f.Cert, f.Key)
}

// expectLinks connects two nodes in both directions, as Raft does and as members do.
func expectLinks(t *testing.T, a, b *TLS) {
	t.Helper()
	for _, ends := range [][2]*TLS{{a, b}, {b, a}} {
		from, to := ends[0], ends[1]
		for _, client := range []*tls.Config{from.ClientFor(to.Node()), from.BetweenMembers("orders")} {
			if got, errC, errS := handshake(t, client, to.Server, to.Node()); got != from.Node() || errC != nil || errS != nil {
				t.Errorf("%s is known as %q: %v, %v", from.Node(), got, errC, errS)
			}
		}
	}
}

func TestWhatACompanyDeliversWorks(t *testing.T) {
	root, issuing := company()
	db1, db2 := issuing.sign("db1", nil), issuing.sign("db2", nil)
	rsaKey := must(rsa.GenerateKey(rand.Reader, 2048))
	withRSA := issuing.sign("db1", rsaKey)
	pkcs1 := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(rsaKey)}))
	edwards := issuing.sign("db1", ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	spiffe := issuing.sign("db1", nil, withURI("spiffe://example.com/db1"), func(c *x509.Certificate) { c.Subject.Organization = nil })
	lower := issuing.sign("Lower", nil, asCA)
	deep := lower.sign("db1", nil)
	windows := func(text string) string {
		return strings.ReplaceAll("Bag Attributes\n    friendlyName: db1\n"+text, "\n", "\r\n")
	}
	for name, files := range map[string][3]string{
		"a chain, and the root":       {root.pem(), db1.pem() + issuing.pem(), db1.pkcs8()},
		"only the intermediate":       {issuing.pem(), db1.pem(), db1.pkcs8()},
		"both in ca.crt":              {root.pem() + issuing.pem(), db1.pem(), db1.pkcs8()},
		"everything twice":            {issuing.pem() + root.pem(), db1.pem() + issuing.pem() + root.pem(), db1.pkcs8()},
		"the root first":              {root.pem(), root.pem() + issuing.pem() + db1.pem(), db1.pkcs8()},
		"two intermediates, shuffled": {root.pem(), issuing.pem() + deep.pem() + lower.pem(), deep.pkcs8()},
		"exported on Windows":         {windows(root.pem()), windows(db1.pem()) + windows(issuing.pem()), windows(db1.pkcs8())},
		"key and chain in one file":   {root.pem(), db1.pkcs8() + db1.pem() + issuing.pem(), db1.pem() + db1.pkcs8()},
		"RSA in PKCS 8":               {root.pem(), withRSA.pem() + issuing.pem(), withRSA.pkcs8()},
		"RSA in PKCS 1":               {root.pem(), withRSA.pem() + issuing.pem(), pkcs1},
		"Ed25519":                     {root.pem(), edwards.pem() + issuing.pem(), edwards.pkcs8()},
		"a URI, and no organization":  {root.pem(), spiffe.pem() + issuing.pem(), spiffe.pkcs8()},
	} {
		t.Run(name, func(t *testing.T) {
			own, err := loadSaved(t, files[0], files[1], files[2])
			if err != nil {
				t.Fatal(err)
			}
			expectLinks(t, own, must(loadSaved(t, files[0], db2.pem()+issuing.pem(), db2.pkcs8())))
			if warning := own.End().Warning(time.Now()); warning != "" {
				t.Error(warning)
			}
		})
	}
}

func TestACompanysCertificateIsRefusedWithItsCause(t *testing.T) {
	root, issuing := company()
	db1 := issuing.sign("db1", nil)
	changed := func(change func(*x509.Certificate)) [3]string {
		d := issuing.sign("db1", nil, change)
		return [3]string{root.pem(), d.pem() + issuing.pem(), d.pkcs8()}
	}
	expired := root.sign("Old", nil, asCA, endingIn(-time.Minute))
	orphan := expired.sign("db1", nil)
	block := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte{48, 0}}))
	}
	for want, files := range map[string][3]string{
		`the chain ends before "CN=Issuing`: {root.pem(), db1.pem(), db1.pkcs8()},
		`the chain ends before "CN=Root`:    {expired.pem(), db1.pem() + issuing.pem(), db1.pkcs8()},
		`the authority "Old" expired`:       {root.pem(), orphan.pem() + expired.pem(), orphan.pkcs8()},
		"have the issuer renew":             changed(endingIn(-time.Minute)),
		"both server and client":            changed(func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }),
		"subjectAltName DNS:db1":            changed(func(c *x509.Certificate) { c.DNSNames = []string{"db1.example.com"} }),
		"common name":                       changed(func(c *x509.Certificate) { c.Subject.CommonName = "*.example.com" }),
		"has a passphrase":                  {root.pem(), db1.pem(), block("ENCRYPTED PRIVATE KEY")},
		"convert DER or PKCS #12":           {root.pem(), db1.pem(), "\x30\x82\x01"},
		"convert DER, PKCS #7":              {string(root.Raw), db1.pem(), db1.pkcs8()},
		"openssl pkcs7":                     {root.pem(), block("CERTIFICATE"), db1.pkcs8()},
		"without indentation":               {root.pem(), db1.pem() + " " + issuing.pem(), db1.pkcs8()},
		"does not match":                    {root.pem(), db1.pem() + issuing.pem(), orphan.pkcs8()},
	} {
		if _, err := loadSaved(t, files[0], files[1], files[2]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestACAWithNameConstraintsNeedsFullNodeNames(t *testing.T) {
	root, _ := company()
	issuing := root.sign("Issuing", nil, asCA, func(c *x509.Certificate) {
		c.PermittedDNSDomains = []string{"example.com"}
	})
	load := func(node string) (*TLS, error) {
		d := issuing.sign(node, nil)
		return loadSaved(t, root.pem(), d.pem()+issuing.pem(), d.pkcs8())
	}
	if _, err := load("db1"); err == nil || !strings.Contains(problem.Of(err, "").Remedy, "full name") {
		t.Errorf("got %v", err)
	}
	expectLinks(t, must(load("db1.example.com")), must(load("db2.example.com")))
}

func TestAnIntermediateThatExpiresFirstIsNamed(t *testing.T) {
	root, _ := company()
	issuing := root.sign("Issuing", nil, asCA, endingIn(10*24*time.Hour))
	db1 := issuing.sign("db1", nil)
	for file, f := range map[string]Files{
		"node.crt": saved(t, root.pem(), db1.pem()+issuing.pem(), db1.pkcs8()),
		"ca.crt":   saved(t, root.pem()+issuing.pem(), db1.pem(), db1.pkcs8()),
	} {
		for _, end := range []End{must(Load(f.CA, f.Cert, f.Key)).End(), must(ClientEnd(f))} {
			got := end.Warning(time.Now())
			if !strings.Contains(got, `"Issuing"`) || !strings.Contains(got, file+") expires") || strings.Contains(got, "solevip cert") {
				t.Errorf("in %s: %q", file, got)
			}
		}
	}
}

func TestAPeersExpiredIntermediateIsNamed(t *testing.T) {
	root, issuing := company()
	old := root.sign("Old", nil, asCA, endingIn(-time.Minute))
	db1, db2 := issuing.sign("db1", nil), old.sign("db2", nil)
	own := must(loadSaved(t, root.pem(), db1.pem()+issuing.pem(), db1.pkcs8()))
	_, err := own.Member("orders", tls.ConnectionState{PeerCertificates: []*x509.Certificate{db2.Certificate, old.Certificate}})
	if err = own.Explain(err); !errors.Is(err, ErrOver) || !strings.Contains(err.Error(), `"Old" expired`) {
		t.Error(err)
	}
}

func TestAClientCertificateForServersOnlyIsReported(t *testing.T) {
	root, issuing := company()
	d := issuing.sign("db1", nil, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] })
	if got := must(ClientEnd(saved(t, root.pem(), d.pem(), d.pkcs8()))).Warning(time.Now()); !strings.Contains(got, "clientAuth") {
		t.Errorf("got %q", got)
	}
}

func TestSharedArbitersAcceptACompanysChains(t *testing.T) {
	root, issuing := company()
	a1, db1 := issuing.sign("a1", nil), issuing.sign("db1", nil, withURI("spiffe://example.com/db1"), withURI("solevip://shop/db1"))
	f := saved(t, root.pem(), issuing.pem()+db1.pem(), db1.pkcs8())
	host := must(loadSaved(t, root.pem(), a1.pem()+issuing.pem(), a1.pkcs8()))
	if g, name, errG, errH := meet(t, must(LoadGuest(f.CA, f.Cert, f.Key)), host.Server); g != (Guest{"shop", "db1"}) || name != "a1" {
		t.Errorf("%v met %q: %v, %v", g, name, errG, errH)
	}
	if _, err := Load(f.CA, f.Cert, f.Key); err == nil {
		t.Error("a guest passes for an arbiter")
	}
}

func TestNodesOfBothAuthoritiesConnectDuringAReplacement(t *testing.T) {
	root, issuing := company()
	db1, old := issuing.sign("db1", nil), must(Issue(authorityIn(t), "db2"))
	text := func(path string) string { return string(must(os.ReadFile(path))) }
	both := text(old.CA) + root.pem()
	expectLinks(t, must(loadSaved(t, both, db1.pem()+issuing.pem(), db1.pkcs8())), must(loadSaved(t, both, text(old.Cert), text(old.Key))))
}

func TestACompanysCertificateForAnotherClusterIsRefused(t *testing.T) {
	root, issuing := company()
	of := func(cluster string) func(*x509.Certificate) {
		return func(c *x509.Certificate) { c.Subject.Organization = []string{cluster} }
	}
	db1, next := issuing.sign("db1", nil, of("orders")), root.sign("Next", nil, asCA)
	own := must(loadSaved(t, issuing.pem()+next.pem(), db1.pem(), db1.pkcs8()))
	for name, row := range map[string]struct {
		peer     delivered
		accepted bool
	}{
		"the same cluster":        {issuing.sign("db2", nil, of("orders")), true},
		"another cluster":         {issuing.sign("db2", nil, of("billing")), false},
		"the CA of a replacement": {next.sign("db2", nil), true},
	} {
		if _, err := own.Member("orders", tls.ConnectionState{PeerCertificates: []*x509.Certificate{row.peer.Certificate}}); (err == nil) != row.accepted {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestACompanysIntermediateIssuesButIsNotRenewed(t *testing.T) {
	root, _ := company()
	issuing := root.sign("Issuing", must(rsa.GenerateKey(rand.Reader, 2048)), asCA, endingIn(time.Hour))
	dir := filepath.Dir(saved(t, root.pem()+issuing.pem(), "", "").CA)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, AuthorityKey), []byte(issuing.pkcs8()), 0o600), os.Remove(filepath.Join(dir, "node.crt"))); err != nil {
		t.Fatal(err)
	}
	expectLinks(t, issued(t, dir, "db1"), issued(t, dir, "db2"))
	if renewed, err := RenewAll(dir, ""); len(renewed) != 2 || err != nil {
		t.Errorf("renewed %v: %v", renewed, err)
	}
	if _, err := RenewAuthority(dir); err == nil {
		t.Error("the intermediate was replaced by a self-signed certificate")
	}
}
