package cert

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/aged"
)

const day = 24 * time.Hour

// age has a certificate end so long from now.
func age(t *testing.T, dir, file string, left time.Duration) {
	t.Helper()
	if err := aged.Certificate(dir, file, time.Now().Add(left)); err != nil {
		t.Fatal(err)
	}
}

// Prometheus and browsers check the dates that earlier releases wrote.
func TestACertificateIsToldOfBeforeItEnds(t *testing.T) {
	const node = "run solevip cert issue db1 --renew beside ca.key, and put both files on db1: no restart is needed"
	on := func(left time.Duration) string { return time.Now().Add(left).UTC().Format(time.DateOnly) }
	for _, row := range []struct {
		name     string
		node, ca time.Duration // left
		want     []string      // nothing: no warning
	}{
		{"there is time", 61 * day, 3000 * day, nil},
		{"the node's ends in two months", 59*day + time.Hour, 3000 * day, []string{"the certificate of db1 (", "db1.crt) expires on " + on(59*day+time.Hour) + ", in 59 days; " + node}},
		{"the node's ends today", time.Hour, 3000 * day, []string{"expires within a day, on "}},
		{"the authority's ends before", 50 * day, 40*day + time.Hour, []string{`the certificate of the authority "solevip orders" (`, "ca.crt) expires on ", "in 40 days; run solevip cert init --renew beside ca.key, put ca.crt on every node"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			dir := authorityIn(t)
			f, err := Issue(dir, "db1")
			if err != nil {
				t.Fatal(err)
			}
			age(t, dir, "db1.crt", row.node)
			age(t, dir, AuthorityCert, row.ca)
			x, err := Load(f.CA, f.Cert, f.Key)
			if err != nil {
				t.Fatal(err)
			}
			got := x.EndForOthers().Warning(time.Now())
			if got != "" && row.want == nil {
				t.Errorf("told %q", got)
			}
			for _, want := range row.want {
				if !strings.Contains(got, want) {
					t.Errorf("told %q, want %q", got, want)
				}
			}
		})
	}
}

func TestARenewalEndsTheWarning(t *testing.T) {
	dir := companyIn(t)
	f, err := Issue(dir, "db1")
	if err != nil {
		t.Fatal(err)
	}
	age(t, dir, "db1.crt", 10*day)
	x, err := Load(f.CA, f.Cert, f.Key)
	if err != nil {
		t.Fatal(err)
	}
	if x.End().Warning(time.Now()) == "" {
		t.Error("nothing is told")
	}
	if _, err := Renew(dir, "", "db1"); err != nil {
		t.Fatal(err)
	}
	if got := x.End().Warning(time.Now()); got != "" {
		t.Errorf("after the renewal: %s", got)
	}
	// The certificate of a renewal without its key is told of, but not while it may still be on its way.
	if err := os.Remove(f.Key); err != nil {
		t.Fatal(err)
	}
	if got := x.End().Warning(time.Now()); got != "" {
		t.Errorf("at once: %s", got)
	}
	x.since = x.since.Add(-2 * settled)
	if got := x.End().Warning(time.Now()); !strings.Contains(got, "the new certificate can't be used, and the previous one expires on ") || !strings.Contains(got, "db1.key") {
		t.Errorf("later: %q", got)
	}
}

func TestAHandshakeSaysWhichCertificateIsOver(t *testing.T) {
	dir := companyIn(t)
	a, b := issued(t, dir, "db1"), issued(t, dir, "db2")
	old := a.loaded
	for _, row := range []struct {
		name string
		left time.Duration
		want string
	}{
		{"over", -3 * day, "the certificate of db1 expired on "},
		{"not begun", 800 * day, "the certificate of db1 is not valid before "},
	} {
		t.Run(row.name, func(t *testing.T) {
			// db1 was started long ago, with what was good then.
			age(t, dir, "db1.crt", row.left)
			c, err := readCertificate(filepath.Join(dir, "db1.crt"))
			if err != nil {
				t.Fatal(err)
			}
			a.loaded = old
			a.loaded.Certificate, a.loaded.Leaf, a.end = [][]byte{c.Raw}, c, endOf(c, "", false)
			for _, end := range []struct {
				name                 string
				clientErr, serverErr error
			}{handshakes(t, "db1 dials", a, b), handshakes(t, "db2 dials", b, a)} {
				if end.clientErr == nil || end.serverErr == nil {
					t.Errorf("%s: accepted: %v, %v", end.name, end.clientErr, end.serverErr)
				}
				dialler, other := a, b
				if end.name == "db2 dials" {
					dialler, other = b, a
				}
				for at, err := range map[string]error{"client": dialler.Explain(end.clientErr), "server": other.Explain(end.serverErr)} {
					if row.left > 0 && strings.Contains(err.Error(), "remote error") {
						continue // only who looked at it knows
					}
					if !strings.Contains(err.Error(), row.want) ||
						row.left < 0 && !strings.Contains(err.Error(), askIssuer) {
						t.Errorf("%s, %s: %v", end.name, at, err)
					}
				}
			}
		})
	}
}

func handshakes(t *testing.T, name string, client, server *TLS) (out struct {
	name                 string
	clientErr, serverErr error
}) {
	t.Helper()
	out.name = name
	_, out.clientErr, out.serverErr = handshake(t, client.ClientFor(server.Node()), server.Server, server.Node())
	return out
}

func TestWhatIsOverIsNotLoaded(t *testing.T) {
	dir := companyIn(t)
	f, err := Issue(dir, "db1")
	if err != nil {
		t.Fatal(err)
	}
	age(t, dir, "db1.crt", -day)
	if _, err := Load(f.CA, f.Cert, f.Key); err == nil || !strings.Contains(err.Error(), askIssuer) {
		t.Errorf("a node's: %v", err)
	}
	age(t, dir, AuthorityCert, -day)
	if _, err := Load(f.CA, f.Cert, f.Key); err == nil || !strings.Contains(err.Error(), askIssuer) {
		t.Errorf("both: %v", err)
	}
	for _, issue := range []func() (Files, error){
		func() (Files, error) { return Issue(dir, "db2") }, func() (Files, error) { return Renew(dir, "", "db1") }, func() (Files, error) { return Admit(dir, "shop", "db1") },
	} {
		if _, err := issue(); err == nil || !strings.Contains(err.Error(), "get its successor") {
			t.Errorf("signed by an authority that is over: %v", err)
		}
	}
	age(t, dir, "db1.crt", day)
	if _, err := Load(f.CA, f.Cert, f.Key); err == nil || !strings.Contains(err.Error(), "get its successor") {
		t.Errorf("the authority's: %v", err)
	}
	age(t, dir, AuthorityCert, day)
	if _, err := Load(f.CA, f.Cert, f.Key); err != nil {
		t.Errorf("under the renewed authority: %v", err)
	}
}

func TestNobodyIsAskedToRenewAnOutsidersCertificate(t *testing.T) {
	var nodes []*TLS
	for range 2 {
		f, err := Issue(companyIn(t), "db1")
		if err != nil {
			t.Fatal(err)
		}
		x, err := Load(f.CA, f.Cert, f.Key)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, x)
	}
	expired := x509.CertificateInvalidError{Cert: nodes[0].loaded.Leaf, Reason: x509.Expired}
	for i, want := range []string{askIssuer, "did not sign it"} {
		if err := nodes[i].Explain(expired); !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
