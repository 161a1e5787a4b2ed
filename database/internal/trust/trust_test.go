package trust

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/test/kit/companyca"
)

var (
	db2 = netip.MustParseAddrPort("10.0.0.6:3306")
	db3 = netip.MustParseAddrPort("10.0.0.7:3306")
)

// site is the node db1. The other nodes answer with what is in reports, and are silent otherwise.
type site struct {
	*Peers
	t       *testing.T
	data    string
	reports map[string]logincheck.Facts
	asked   int
}

const fresh, inherited = `,"verifies":true`, ""

func newSite(t *testing.T, origin string) *site {
	s := &site{t: t, data: filepath.Join(t.TempDir(), "data"), reports: map[string]logincheck.Facts{}}
	record := []byte(`{"password":"Aa1-0123456789abcdef","made":1` + origin + "}")
	err := errors.Join(os.Mkdir(s.data, 0o700), os.WriteFile(account.Open(nil, s.data).Path(), record, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	s.restart()
	return s
}

func (s *site) restart() {
	o := &account.Options{Self: "db1"}
	o.Members = []dbstate.Peer{{Node: "db1"}, {Node: "db2", Address: db2}, {Node: "db3", Address: db3}}
	o.Logins = func(_ context.Context, node string) (logincheck.Facts, error) {
		s.asked++
		if facts, answers := s.reports[node]; answers {
			return facts, nil
		}
		return logincheck.Facts{}, errors.New("no answer")
	}
	s.Peers = Open(o, account.Open(o, s.data), s.data, slog.New(slog.DiscardHandler))
}

func (s *site) refresh() { s.Refresh(s.t.Context(), func(ask func()) { ask() }) }

// logsIn reports whether a server with a chain, or without TLS, gets a login.
func (s *site) logsIn(server netip.AddrPort, chain [][]byte) bool {
	var c tls.Config
	mayLackTLS := s.Secure(s.t.Context(), &c, server)
	if chain == nil {
		return mayLackTLS || s.ConfirmNoTLS(s.t.Context(), server) == nil
	}
	return c.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Raw: chain[0]}}}) == nil
}

func (s *site) expect(want bool, server netip.AddrPort, chain [][]byte, what string) {
	s.t.Helper()
	if s.logsIn(server, chain) != want {
		s.t.Errorf("%s: want login = %v", what, want)
	}
}

func decode(text []byte) (all [][]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block.Bytes)
	}
	return all
}

func issue(ca *companyca.CA, host string, addresses ...netip.Addr) [][]byte {
	chain, _ := ca.Issue(host, addresses...)
	return decode(chain)
}

func TestOnlyTheReportedCertificateGetsALogin(t *testing.T) {
	for name, origin := range map[string]string{"new cluster": fresh, "upgraded cluster": inherited} {
		t.Run(name, func(t *testing.T) {
			s, ca := newSite(t, origin), companyca.New(t)
			first, second := issue(ca, "db2", db2.Addr()), issue(ca, "db2", db2.Addr())
			s.reports["db2"] = logincheck.Facts{Chain: first}
			s.refresh()
			s.expect(false, db2, second, "another certificate of the same CA")
			s.expect(false, db2, nil, "no TLS")

			clear(s.reports)
			s.restart()
			s.asked = 0
			if s.expect(true, db2, first, "the node is silent"); s.asked > 0 {
				t.Error("the login waited for the node")
			}
			s.expect(false, db2, nil, "no TLS while the node is silent")
			s.expect(false, db2, second, "another certificate while the node is silent")
			s.expect(false, db3, nil, "a member that has never answered")

			s.reports["db2"] = logincheck.Facts{HandshakeError: "too many connections"}
			s.expect(false, db2, nil, "the node can't check its server")

			s.reports["db2"] = logincheck.Facts{Chain: second}
			s.expect(true, db2, second, "a renewed certificate")
			s.expect(false, db2, first, "the replaced certificate")
		})
	}
}

func TestOnlyAnUpgradedClusterLogsInWithoutAnAnswer(t *testing.T) {
	chain := issue(companyca.New(t), "db2")
	for origin, want := range map[string]bool{fresh: false, inherited: true} {
		s := newSite(t, origin)
		s.expect(want, db2, nil, "no TLS")
		s.expect(want, db2, chain, "any certificate")
	}
}

func TestAnOldAnswerAllowsNoPlainLoginInANewCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, fresh)
		s.reports["db2"] = logincheck.Facts{} // before its db init
		s.expect(true, db2, nil, "the node says that its server has no TLS")
		clear(s.reports)
		time.Sleep(plainFor)
		s.expect(false, db2, nil, "the node is silent since")
	})
}

func TestAnUpgradedAccountRequiresTLSOnceAllOfferIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, with := newSite(t, inherited), logincheck.Facts{Chain: issue(companyca.New(t), "db")}
		s.reports["db2"], s.reports["db3"] = with, logincheck.Facts{}
		if s.refresh(); s.AllOfferTLS() {
			t.Error("db3 has no TLS yet")
		}
		s.reports["db3"] = with
		time.Sleep(askPlainEvery)
		if s.refresh(); !s.AllOfferTLS() {
			t.Error("db3's certificate was not noticed")
		}
	})
}

func TestAReplicaGetsTheStrongestCheckThatItCanPass(t *testing.T) {
	ca, now := companyca.New(t), time.Now()
	named, unnamed := issue(ca, "db2", db2.Addr()), issue(ca, "db2")
	issuer := logincheck.File{Certificates: named[1:]}
	for _, row := range []struct {
		name  string
		facts logincheck.Facts
		at    time.Time
		want  Flaw
	}{
		{"no TLS", logincheck.Facts{}, now, NoFile},
		{"ephemeral", logincheck.Facts{Chain: named, Ephemeral: true}, now, NoFile},
		{"self-signed", logincheck.Facts{Chain: decode(ca.Root)}, now, NoIssuer}, // it may only sign
		{"intermediate without its root", logincheck.Facts{Chain: named}, now, NoFlaw},
		{"issuer in ssl_ca", logincheck.Facts{Chain: named[:1], CA: issuer}, now, NoFlaw},
		{"unknown issuer", logincheck.Facts{Chain: named[:1]}, now, NoIssuer},
		{"no address", logincheck.Facts{Chain: unnamed}, now, NoAddress},
		{"expired", logincheck.Facts{Chain: named}, now.AddDate(2, 0, 0), OutOfDate},
	} {
		got := pinOf(row.facts).receiver(db2.Addr(), row.at)
		if got.Flaw != row.want || got.ChecksAddress != (row.want == NoFlaw) ||
			(got.CA != "") != (row.want == NoFlaw || row.want == NoAddress) {
			t.Errorf("%s: %+v, want flaw %d", row.name, got, row.want)
		}
	}
}

func TestAnIntermediateIsTrustedOnlyForTheMembersNames(t *testing.T) {
	ca := companyca.New(t)
	own := issue(ca, "db2.example.net", db2.Addr())
	file := decode([]byte(pinOf(logincheck.Facts{Chain: own}).CA))
	verifies := func(chain [][]byte) bool {
		all, err := x509.ParseCertificates(slices.Concat(chain[0], file[0], file[1]))
		if err != nil {
			t.Fatal(err)
		}
		o := x509.VerifyOptions{Intermediates: x509.NewCertPool(), Roots: x509.NewCertPool()}
		o.Intermediates.AddCert(all[1])
		o.Roots.AddCert(all[2])
		_, err = all[0].Verify(o)
		return err == nil
	}
	if !verifies(own) || verifies(issue(ca, "shop.example.com")) || verifies(issue(ca, "db2.example.net", db3.Addr())) {
		t.Error("the member is refused, or another customer of its CA is accepted")
	}
}
