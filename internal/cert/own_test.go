package cert

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/aged"
)

// companyIn returns the directory of a company's authority, with its key.
func companyIn(t *testing.T) string {
	t.Helper()
	dir := authorityIn(t)
	if err := aged.Company(dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDatesOfOwnCertificatesAreIgnored(t *testing.T) {
	for name, left := range map[string]struct{ node, ca time.Duration }{
		"the nodes' have expired":          {-day, 3000 * day},
		"the authority's has expired":      {day, -day},
		"the clock is twenty years ahead":  {-18 * 365 * day, -10 * 365 * day},
		"the clock is twenty years behind": {22 * 365 * day, 30 * 365 * day},
	} {
		t.Run(name, func(t *testing.T) {
			dir := authorityIn(t)
			files := []Files{
				must(Issue(dir, "db1")), must(Issue(dir, "db2")),
				must(Admit(dir, "shop", "a")), must(Admit(dir, "shop", "b")),
			}
			for _, file := range []string{"db1.crt", "db2.crt", "shop/a.crt", "shop/b.crt"} {
				age(t, dir, file, left.node)
			}
			age(t, dir, AuthorityCert, left.ca)
			var all []*TLS
			for i, f := range files {
				x, err := load(f, i >= 2)
				if err != nil {
					t.Fatal(err)
				}
				if end := x.End(); !end.At.Equal(NoEnd) || end.Warning(time.Now()) != "" {
					t.Errorf("%s ends: %+v", f.Cert, end)
				}
				all = append(all, x)
			}
			expectLinks(t, all[0], all[1])
			expectLinks(t, all[0], issued(t, dir, "db3"))
			if _, _, guestErr, hostErr := meet(t, all[2], all[0].Server); errors.Join(guestErr, hostErr) != nil {
				t.Errorf("at a shared arbiter: %v, %v", guestErr, hostErr)
			}
			_, err, _ := handshake(t, all[2].BetweenMembers("shop"), all[3].BetweenMembers("shop"), "b")
			if err != nil {
				t.Errorf("between guests: %v", err)
			}
		})
	}
}

func TestAnExpiredCertificateOfAnotherClusterIsRefused(t *testing.T) {
	dir := authorityIn(t) // it has the same name as the node's authority
	f := must(Issue(dir, "db2"))
	age(t, dir, "db2.crt", -day)
	node, outsider := issued(t, authorityIn(t), "db1"), must(Load(f.CA, f.Cert, f.Key))
	trusting := outsider.ClientFor("db1")
	trusting.VerifyConnection = nil
	_, _, atServer := handshake(t, trusting, node.Server, "db1")
	_, atClient, _ := handshake(t, node.ClientFor("db2"), outsider.Server, "db2")
	for _, err := range []error{atServer, atClient} {
		if err = node.Explain(err); err == nil || !strings.Contains(err.Error(), "unknown authority") {
			t.Errorf("got %v", err)
		}
	}
}

func TestACompanysAuthorityIsNotMistakenForSolevips(t *testing.T) {
	likeOurs := func(c *x509.Certificate) {
		asCA(c)
		c.Subject = pkix.Name{CommonName: "solevip orders", Organization: []string{"orders"}}
		c.MaxPathLenZero, c.KeyUsage = true, authorityUsage
	}
	root, _ := company()
	for name, ca := range map[string]delivered{
		"an intermediate": root.sign("", nil, likeOurs),
		"a root that may sign intermediates": delivered{}.sign("", nil, likeOurs,
			func(c *x509.Certificate) { c.MaxPathLenZero = false }),
		"a root with another kind of key": delivered{}.sign("",
			must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)), likeOurs),
		"a root with a longer name": delivered{}.sign("", nil, likeOurs,
			func(c *x509.Certificate) { c.Subject.Country = []string{"DE"} }),
	} {
		t.Run(name, func(t *testing.T) {
			own := must(readCertificate(filesOf(authorityIn(t), "", "db1").CA))
			trusted := delivered{Certificate: own}.pem() + ca.pem() // as during a replacement
			db1 := ca.sign("db1", nil, endingIn(-time.Minute))
			if _, err := loadSaved(t, trusted, db1.pem(), db1.pkcs8()); !errors.Is(err, ErrOver) {
				t.Errorf("an expired certificate: %v", err)
			}
			db1 = ca.sign("db1", nil, endingIn(day))
			got := must(loadSaved(t, trusted, db1.pem(), db1.pkcs8())).End().Warning(time.Now())
			if !strings.Contains(got, askIssuer) {
				t.Errorf("the warning is %q", got)
			}
		})
	}
}

func TestACompanysKeyIssuesCertificatesThatEnd(t *testing.T) {
	x := issued(t, companyIn(t), "db1")
	if left := time.Until(x.End().At); left < nodeLifetime-day || left > nodeLifetime {
		t.Errorf("the certificate lasts %v", left)
	}
}

func TestRenewingAllRemovesEveryEnd(t *testing.T) {
	dir := authorityIn(t)
	f := must(Issue(dir, "db1"))
	age(t, dir, "db1.crt", -day)
	age(t, dir, AuthorityCert, 3000*day)
	must(RenewAll(dir, ""))
	if end := must(Load(f.CA, f.Cert, f.Key)).EndForOthers(); !end.At.Equal(NoEnd) {
		t.Errorf("%s ends at %v", end.Of, end.At)
	}
}
