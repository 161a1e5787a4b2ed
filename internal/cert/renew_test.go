package cert

import (
	"crypto/ecdsa"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestRenewedCertificatesKeepTheirNames(t *testing.T) {
	dir := authorityIn(t)
	issued(t, dir, "db1", "10.0.0.5", "db1.example.net")
	admitted(t, dir, "shop", "db1")
	if err := os.WriteFile(filepath.Join(dir, "db1.key.new"), []byte("half a ke"), 0o600); err != nil { // a renewal that was interrupted
		t.Fatal(err)
	}
	for _, row := range []struct {
		name, cluster string
		addresses     []string
		want          string
	}{
		{"as it was", "", nil, "db1 db1.example.net 10.0.0.5"},
		{"with another address", "", []string{"10.0.0.6"}, "db1 10.0.0.6"},
		{"a guest", "shop", nil, "solevip://shop/db1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := filesOf(dir, row.cluster, "db1")
			before, err := readCertificate(f.Cert)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := Renew(dir, row.cluster, "db1", row.addresses...); err != nil {
				t.Fatal(err)
			}
			if _, err := load(f, row.cluster != ""); err != nil {
				t.Error(err)
			}
			c, err := readCertificate(f.Cert)
			if err != nil {
				t.Fatal(err)
			}
			names := slices.Clone(c.DNSNames)
			for _, ip := range c.IPAddresses {
				names = append(names, ip.String())
			}
			for _, u := range c.URIs {
				names = append(names, u.String())
			}
			if got := strings.Join(names, " "); got != row.want {
				t.Errorf("names %q, want %q", got, row.want)
			}
			if before.PublicKey.(*ecdsa.PublicKey).Equal(c.PublicKey) {
				t.Error("the key is the old one")
			}
		})
	}
	if left, err := filepath.Glob(filepath.Join(dir, "*.new")); err != nil || len(left) > 0 {
		t.Errorf("left over: %v, %v", left, err)
	}
}

func TestWhatCannotBeRenewed(t *testing.T) {
	dir := authorityIn(t)
	for _, row := range []struct{ name, cluster, node, want string }{
		{"one that was never made", "", "db1", "leave --renew out"},
		{"a guest that was never admitted", "shop", "db1", "leave --renew out"},
		{"the authority", "", "ca", `belongs to "solevip orders"`},
	} {
		t.Run(row.name, func(t *testing.T) {
			if _, err := Renew(dir, row.cluster, row.node); err == nil || !strings.Contains(err.Error(), row.want) {
				t.Errorf("got %v, want %q", err, row.want)
			}
		})
	}
	if _, err := RenewAuthority(t.TempDir()); err == nil || !strings.Contains(err.Error(), "set --dir") {
		t.Errorf("an authority that was never made: %v", err)
	}
}

// While an authority is renewed some nodes have its old certificate and some the new one.
func TestARenewedAuthorityAndTheOldOneAreOne(t *testing.T) {
	dir := authorityIn(t)
	a, b := issued(t, dir, "db1"), issued(t, dir, "db2")
	if _, err := RenewAuthority(dir); err != nil {
		t.Fatal(err)
	}
	c := issued(t, dir, "db3")
	for _, pair := range [][2]*TLS{{a, c}, {c, a}, {b, c}, {a, b}} {
		_, cErr, sErr := handshake(t, pair[0].ClientFor(pair[1].Node()), pair[1].Server, pair[1].Node())
		if cErr != nil || sErr != nil {
			t.Errorf("%s to %s: %v, %v", pair[0].Node(), pair[1].Node(), cErr, sErr)
		}
	}
}
