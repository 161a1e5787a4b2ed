package servercert

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"testing"
	"time"
)

var db1, db2, db3 = netip.MustParseAddr("10.0.0.5"), netip.MustParseAddr("fd00::6"), netip.MustParseAddr("10.0.0.7")

func must(t *testing.T) func(Pair, error) Pair {
	return func(p Pair, err error) Pair {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
}

// verify does what a client does that trusts a file, in a thousand years.
func verify(served Pair, trusted []byte, at netip.Addr) error {
	pair, err := tls.X509KeyPair(served.Cert, served.Key)
	if err != nil {
		return err
	}
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), DNSName: at.String()}
	o.CurrentTime = time.Now().AddDate(1000, 0, 0)
	o.Roots.AppendCertsFromPEM(trusted)
	_, err = pair.Leaf.Verify(o)
	return err
}

func TestClientsOfTheFirstCertificateAcceptALaterMember(t *testing.T) {
	first := must(t)(New([]netip.Addr{db1, db2}))
	if verify(first, first.Cert, db1) != nil || verify(first, first.Cert, db2) != nil {
		t.Error("the certificate doesn't name its members")
	}
	if verify(first, first.Cert, db3) == nil {
		t.Error("the certificate names another address")
	}
	extended := must(t)(first.Extend([]netip.Addr{db1, db2}))
	extended = must(t)(extended.Extend([]netip.Addr{db1, db2, db3}))
	if err := verify(extended, first.Cert, db3); err != nil {
		t.Error(err)
	}
	if pair, _ := tls.X509KeyPair(extended.Cert, extended.Key); len(pair.Certificate) != 2 || !IsOwn(pair.Leaf) {
		t.Errorf("the file has %d certificates, or they are not recognized", len(pair.Certificate))
	}
}

func TestMembersWithOneKeyRenewAlike(t *testing.T) {
	old := must(t)(New(nil))
	here, there := must(t)(old.Renew([]netip.Addr{db1, db2})), must(t)(old.Renew([]netip.Addr{db2, db1}))
	if !bytes.Equal(here.Cert, there.Cert) || !bytes.Equal(here.Key, old.Key) || verify(here, there.Cert, db1) != nil {
		t.Error("the members' certificates differ, or don't verify")
	}
}
