package mysqlclients

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
)

// The drivers' tests have the refusals that need no restart of a real server.
func TestFindRefusals(t *testing.T) {
	addr := netip.MustParseAddr("10.0.0.5")
	app := account{user: "app", host: "%", plugins: []string{"caching_sha2_password"}}
	named, certified, locked := app, app, app
	named.host, named.secret, certified.sslType, locked.isLocked = "app1", "other", "X509", true
	plain, secure := dbstate.Client{Addr: addr, User: "app"}, dbstate.Client{Addr: addr, User: "app", TLS: true}
	brief, noKey := dbstate.Client{Addr: addr}, map[string]bool{"caching_sha2_password": true}
	isNamed := map[netip.Addr]hostName{addr: {name: "app1"}}
	for name, row := range map[string]struct {
		server  server
		clients []dbstate.Client
		needs   []string
	}{
		"many clients of one account give one finding": {
			server{accounts: []account{locked}}, manyClients(), []string{"unlocked 'app'@'%'"}},
		"skip_name_resolve loses an account": {
			server{accounts: []account{named}}, []dbstate.Client{{Addr: addr, User: "app", Name: "app1"}},
			[]string{"account 'app'@'app1'"}},
		"a name that only this server knows leads to another password": {
			server{accounts: []account{named, app}, resolvesNames: true, names: isNamed}, []dbstate.Client{plain},
			[]string{"account 'app'@'%'"}},
		"a client without a session may have that name on the primary too": {
			server{accounts: []account{named, app}, resolvesNames: true, names: isNamed}, []dbstate.Client{brief}, nil},
		"a client without a session needs one usable account": {
			server{accounts: []account{locked, {user: "other", host: "10.%"}}}, []dbstate.Client{brief}, nil},
		"a client without a session may use TLS": {
			server{accounts: []account{app}, offersTLS: true, requiresTLS: true}, []dbstate.Client{brief}, nil},
		"a cause that the primary may share hides no other": {
			server{accounts: []account{locked}}, []dbstate.Client{secure}, []string{"unlocked 'app'@'%'", "TLS"}},
		"port checks come last": {
			server{}, []dbstate.Client{brief, plain}, []string{"account for app@10.0.0.5", "account for @10.0.0.5"}},
		"a client's certificate needs a CA": {
			server{accounts: []account{certified}, offersTLS: true}, []dbstate.Client{secure}, []string{"ssl_ca"}},
		"an expired certificate": {
			server{accounts: []account{app}, offersTLS: true, hasExpiredCertificate: true},
			[]dbstate.Client{plain, secure}, []string{"valid certificate"}},
		"a password without TLS needs the RSA key": {
			server{accounts: []account{app}, offersTLS: true, lacksRSAKey: noKey},
			[]dbstate.Client{secure, plain}, []string{"RSA key"}},
	} {
		var needs []string
		for _, f := range row.server.findRefusals(row.clients) {
			needs = append(needs, f.Needs)
		}
		if !slices.Equal(needs, row.needs) {
			t.Errorf("%s: got %q, want %q", name, needs, row.needs)
		}
	}
}
