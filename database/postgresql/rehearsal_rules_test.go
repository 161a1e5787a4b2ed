package postgresql

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/postgresql/internal/clientauth"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

const rolePassword = "secret"

// writeOwn writes a file in the data directory, as the server's user.
func (n *node) writeOwn(name, text string) {
	n.t.Helper()
	must(n.t, n.pg.data().Owner().WriteFile(n.pg.data().Path(name), []byte(text)))
}

// writeRules keeps the lines that solevip and the replication need.
func (n *node) writeRules(rules string) {
	n.t.Helper()
	const own = "local all all peer\nhost replication,postgres solevip_replica all scram-sha-256\n"
	n.writeOwn("pg_hba.conf", own+rules+"\n")
}

func (n *node) reloadFiles() { must(n.t, n.conns.reloading()(n.ctx())) }

// configFor is for a login as a client, with the right password.
func (n *node) configFor(c dbstate.Client) *pgconn.Config {
	n.t.Helper()
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=127.0.0.1 port=%d user=%s dbname=%s password=%s sslmode=%s",
		n.pg.o.Port, c.User, c.Database, rolePassword, map[bool]string{true: "require", false: "disable"}[c.TLS]))
	must(n.t, err)
	config.DialFunc = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: c.Addr.AsSlice()}}).DialContext
	return config
}

func (n *node) admits(c dbstate.Client) bool {
	n.t.Helper()
	conn, err := pgconn.ConnectConfig(n.ctx(), n.configFor(c))
	if refused, is := errors.AsType[*pgconn.PgError](err); is && strings.HasPrefix(refused.Code, "28") {
		return false
	}
	must(n.t, err)
	conn.Close(context.Background())
	return true
}

func newClient(addr, user, database string, usesTLS bool) dbstate.Client {
	return dbstate.Client{
		Addr: netip.MustParseAddr(addr), Local: netip.MustParseAddrPort("127.0.0.1:5432"),
		User: user, Database: database, TLS: usesTLS,
	}
}

func (n *node) createRoles() {
	n.do("SET password_encryption = md5", "CREATE ROLE old LOGIN PASSWORD '"+rolePassword+"'",
		"SET password_encryption = 'scram-sha-256'", "CREATE ROLE crm LOGIN PASSWORD '"+rolePassword+"'",
		"CREATE ROLE late LOGIN PASSWORD '"+rolePassword+"' VALID UNTIL '2001-01-01'",
		"CREATE ROLE boss LOGIN SUPERUSER", `CREATE ROLE "all" LOGIN`,
		"CREATE ROLE staff", "CREATE ROLE team NOINHERIT IN ROLE staff ROLE crm", "GRANT staff TO old",
		"CREATE DATABASE crm", "CREATE DATABASE staff", "CREATE DATABASE replication")
}

func TestTheRehearsalJudgesRandomRulesAsTheServerDoes(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", "ssl = on")
	n.promote()
	n.createRoles()
	n.writeOwn("names", "crm, +staff\n")
	databases := []string{"all", "all", "crm", "staff", "sameuser", "samerole", "replication", `"replication"`,
		`"all"`, "postgres,crm", "@names", "/^c"}
	users := []string{"all", "all", "crm", "+staff", "+team", `"+staff"`, `"all"`, "old, late", "@names",
		`"/^(o|cr)\w+\M"`}
	addresses := []string{"all", "127.0.0.0/8", "127.0.0.1/32", "127.0.1.9/24", "127.0.0.1 255.0.0.255", "::/0",
		"samehost", "samenet", "LocalHost", ".example.org"}
	verdicts := map[bool]int{}
	for seed := range tier.Size[uint64](25, 300) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(from ...string) string { return from[random.IntN(len(from))] }
		var rules string
		for range 2 + random.IntN(12) {
			rules += fmt.Sprintln(pick("host", "host", "hostssl", "hostnossl", "hostnogssenc"), pick(databases...),
				pick(users...), pick(addresses...),
				pick("trust", "trust", "reject", "md5", "scram-sha-256", "password"))
		}
		if n.major() >= 16 && seed%2 == 0 {
			n.writeOwn("more.conf", rules)
			n.writeRules("include more.conf")
		} else {
			n.writeRules(rules)
		}
		n.reloadFiles()
		for range 12 {
			// Package net sends no query for an address in /etc/hosts, so the others meet no host name.
			addr := "127.0.0.1"
			if !strings.Contains(rules, "LocalHost") && !strings.Contains(rules, ".org") {
				addr = pick("127.0.0.1", "127.0.1.1", "127.0.2.2")
			}
			c := newClient(addr, pick("crm", "old", "late", "boss", "all", "app"),
				pick("crm", "staff", "postgres", "replication"), random.IntN(2) == 0)
			found, err := n.rules.Check(n.ctx(), []dbstate.Client{c})
			must(t, err)
			admitted := n.admits(c)
			if verdicts[admitted]++; admitted != (len(found) == 0) {
				t.Fatalf("seed %d: the server admits %+v: %t, but the rehearsal finds %v in\n%s",
					seed, c, admitted, found, rules)
			}
		}
	}
	if verdicts[true] < verdicts[false]/8 || verdicts[false] < verdicts[true]/8 {
		t.Errorf("the random files are one-sided: %v", verdicts)
	}
}

// findRefusal returns what a standby finds for a client that the primary has described.
func findRefusal(a, b *node, c dbstate.Client) string {
	a.t.Helper()
	clients := []dbstate.Client{c}
	if found, err := a.Rehearse(a.ctx(), clients); err != nil || len(found) > 0 {
		a.t.Fatalf("the primary finds %v, %v", found, err)
	}
	found, err := b.rules.Check(b.ctx(), clients)
	must(a.t, err)
	if len(found) == 0 {
		return ""
	}
	if f := found[0]; f.Code != problem.ClientRefused || f.Remedy == "" || f.Needs == "" {
		a.t.Errorf("the finding is incomplete: %+v", f)
	}
	return found[0].Text
}

func TestAStandbyMustAdmitWhomThePrimaryAdmits(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t, "ssl = on", "ssl_ca_file = 'server.crt'")
	a.createRoles()
	searchAgain(a, b)
	a.writeOwn("pg_ident.conf", "same alice crm\nfewer alice crm\nfewer bob crm\nmore alice crm\nother alice crm\n")
	b.writeOwn("pg_ident.conf", "same alice crm\nfewer alice crm\nmore alice crm\nmore \"bob\" crm\nother alice old\n")
	crm, old := newClient("127.0.0.1", "crm", "crm", true), newClient("127.0.0.1", "old", "crm", false)
	unnamed, inCRM := newClient("127.0.0.1", "", "", false), newClient("127.0.0.1", "", "crm", false)
	const open, scram = "host all all all trust", "host all all all scram-sha-256"
	const cert = "hostssl all all all cert map="
	expect := func(name string, c dbstate.Client, want string) {
		t.Helper()
		if got := findRefusal(a, b, c); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: found %q, want %q", name, got, want)
		}
	}
	for _, row := range []struct {
		name, primary, standby string
		client                 dbstate.Client
		want                   string
	}{
		{"equal files", scram, scram, crm, ""},
		{"other lines to the same effect", "host all all all md5", "hostssl crm +staff samenet scram-sha-256", crm, ""},
		{"a line is missing", open, "host staff all all trust", crm,
			"(role crm, database crm) would be refused: no line"},
		{"an earlier line rejects", open, "host all +staff all reject\n" + open, crm, "line 3 of pg_hba.conf rejects"},
		{"both refuse", "", "", crm, ""},
		{"only the primary refuses", "", open, crm, ""},
		{"the standby asks for less", scram, open, crm, ""},
		{"the standby asks for a password", open, scram, crm, "where the primary has trust"},
		{"SCRAM meets an MD5 password", "host all all all md5", scram, old, "MD5 password"},
		{"the standby demands TLS", open, "hostssl all all all trust", old, "no line"},
		{"the standby asks for a certificate", scram, "hostssl all all all md5 clientcert=verify-ca", crm,
			"certificate"},
		{"equal maps", cert + "same", cert + "same", crm, ""},
		{"the standby maps more names", cert + "more", cert + "more", crm, ""},
		{"the standby maps fewer names", cert + "fewer", cert + "fewer", crm, "every name"},
		{"the standby's map lacks the role", cert + "other", cert + "other", crm, "lacks the role"},
		{"a host name that isn't the client's", "host all all localhost trust", "host all all .invalid trust", crm,
			"no line"},
		{"an error in the standby's file", open, open + "\nhost all all all nonsense", crm,
			"line 4 of pg_hba.conf has an error"},
		{"a missing list of names", open, "host all @gone all trust", crm, "has an error"},
		{"an unnamed client and equal files", scram, scram, unnamed, ""},
		{"an unnamed client that both refuse", "", "", unnamed, ""},
		{"an unnamed client may be the application", "host crm crm all trust\nhost all boss all trust",
			"host all boss all trust", unnamed, "if it is role crm in database crm"},
		{"an unnamed client may use sameuser", "host sameuser all all trust", "", unnamed, "role crm in database crm"},
		{"an unnamed client in another database", "host staff,crm all all trust", "host crm all all trust", inCRM, ""},
	} {
		a.writeRules(row.primary)
		a.reloadFiles()
		b.writeRules(row.standby) // a promotion would reload it
		expect(row.name, row.client, row.want)
	}

	a.writeRules(open)
	a.reloadFiles()
	expect("the primary's rules are seen", crm, "")
	a.writeRules("")
	b.writeRules("")
	expect("a change to both files is not in force on the primary", crm, "no line")
	a.rules = clientauth.Checker{Data: a.rules.Data, Server: a.rules.Server, Login: a.rules.Login}
	expect("a new daemon finds that change", crm, "no line")
	a.reloadFiles()
	expect("that change is in force", crm, "")

	a.writeRules(open)
	a.reloadFiles()
	b.writeRules(open)
	b.do("ALTER SYSTEM SET ssl_min_protocol_version = 'TLSv1.3'")
	b.reloadFiles()
	for version, want := range map[uint16]string{tls.VersionTLS12: "uses TLSv1.2", tls.VersionTLS13: ""} {
		config := a.configFor(crm)
		config.TLSConfig.MaxVersion = version
		conn, err := pgconn.ConnectConfig(a.ctx(), config)
		must(t, err)
		expect(tls.VersionName(version), crm, want)
		must(t, conn.Close(a.ctx()))
		const session = "SELECT pid FROM pg_stat_activity WHERE usename = 'crm'"
		a.await("the session ends", func() bool { return a.get(session) == "" })
		expect(tls.VersionName(version)+" between two sessions", crm, want)
	}
	b.do("ALTER SYSTEM RESET ssl_min_protocol_version")
	b.reloadFiles()

	a.writeRules(cert + "same")
	a.reloadFiles()
	b.writeRules(cert + "same")
	b.writeOwn("other.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
	b.do("ALTER SYSTEM SET ssl_ca_file = 'other.crt'")
	b.reloadFiles()
	expect("another authority", crm, "lacks an authority")
	b.do("ALTER SYSTEM SET ssl = off")
	b.reloadFiles()
	expect("ssl is off", crm, "ssl is off")
	must(t, os.Chmod(b.pg.data().Path("pg_hba.conf"), 0))
	expect("an unreadable file", crm, "can't read")
}
