package postgresql

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database"
	accounts "github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/postgresql/internal/access"
	"github.com/solevip/solevip/database/postgresql/internal/autoconf"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// newMembers are a primary, and a standby that can ask the primary's daemon but doesn't follow yet.
func newMembers(t *testing.T, prepare func(primary *node)) (a, b *node) {
	t.Helper()
	t.Parallel()
	a, b = newNode(t, "a"), newNode(t, "b")
	prepare(a)
	a.promote()
	b.join(a, a.peer.Address)
	must(t, b.Start(b.ctx(), database.Replica))
	return a, b
}

// join gives a node a new driver, which takes the server at an address for another node's.
func (n *node) join(other *node, at netip.AddrPort) {
	n.t.Helper()
	n.restartDriver(&accounts.Options{
		Self: n.name, Members: []dbstate.Peer{n.peer, {Node: other.name, Address: at}},
		Exchange: func(context.Context, string, accounts.Message) (m accounts.Message, err error) { return m, nil },
		Logins:   func(ctx context.Context, _ string) (logincheck.Facts, error) { return other.Logins(ctx) },
	})
}

func (n *node) restartDriver(account *accounts.Options) {
	n.t.Helper()
	o := n.pg.o
	o.Account = account
	n.Server.Stop()
	var err error
	n.Server, err = New(o)
	must(n.t, err)
}

// issue writes NAME.crt and NAME.key into the data directory. An empty issuer makes it self-signed.
func (n *node) issue(name, issuer string, options ...string) {
	n.t.Helper()
	_, err := exec.LookPath("openssl")
	need.Available(n.t, err)
	options = append(options, "-nodes", "-subj", "/CN="+name, "-keyout", name+".key", "-out", name+".crt")
	if issuer != "" {
		options = append(options, "-CA", issuer+".crt", "-CAkey", issuer+".key")
	}
	openssl := exec.Command("openssl", append([]string{"req", "-x509"}, options...)...)
	openssl.Dir = n.pg.o.Data
	if out, err := openssl.CombinedOutput(); err != nil {
		n.t.Fatalf("%v: %s", err, out)
	}
	must(n.t, local.ChownLike(n.pg.data().Path(name+".key"), n.pg.o.Data))
}

func (n *node) file(name string) string {
	n.t.Helper()
	text, err := n.pg.data().Read(name)
	must(n.t, err)
	return string(text)
}

// prependRules puts lines of the operator's at the top of pg_hba.conf.
func (n *node) prependRules(lines string) {
	must(n.t, n.pg.data().Write(access.HBAName, lines+n.file(access.HBAName)))
}

// withoutTLS makes a stopped server one that release 0.5.0 has set up.
func withoutTLS(n *node) {
	aboutSSL := func(line string) bool { return strings.HasPrefix(line, "ssl") }
	must(n.t, n.pg.data().Write(datadir.SettingsFile, autoconf.Without(n.file(datadir.SettingsFile), aboutSSL)))
	must(n.t, n.pg.data().Remove("server.crt"))
	must(n.t, n.pg.data().Remove("server.key"))
}

// receivesWith waits until the WAL receiver streams with some parameters.
func (n *node) receivesWith(parameters ...string) {
	n.t.Helper()
	n.await("the WAL receiver streams with "+strings.Join(parameters, " "), func() bool {
		has := strings.Fields(n.get("SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
		return !slices.ContainsFunc(parameters, func(p string) bool { return !slices.Contains(has, p) })
	})
}

// tlsWarning returns the text of the warning about unprotected replication, or "".
func (n *node) tlsWarning() string {
	for _, p := range n.Check(n.ctx()).Problems {
		if p.Code == problem.ReplicationUnprotected && p.Warns {
			return p.Text
		}
	}
	return ""
}

// fixUntil does what the keeper does about the problems that the driver can fix.
func (n *node) fixUntil(what string, done func() bool) {
	n.t.Helper()
	n.await(what, func() bool {
		if slices.ContainsFunc(n.Check(n.ctx()).Problems, func(p dbstate.Problem) bool { return p.Fixable }) {
			_ = n.Fix(n.ctx()) // a failure shows as a problem
		}
		return done()
	})
}

func TestThePrimaryIsVerifiedWithAnyCertificate(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	const bound, byIssuer = "channel_binding=require", "sslmode=verify-ca"
	pss := []string{"-newkey", "rsa:2048", "-sigopt", "rsa_padding_mode:pss", "-sigopt"}
	signWithPSS := func(salt string) func(*node) {
		return func(a *node) { a.issue("server", "", slices.Concat(pss, []string{"rsa_pss_saltlen:" + salt})...) }
	}
	underIntermediate := func(a *node) {
		a.issue("root", "", "-newkey", "ed25519")
		a.issue("intermediate", "root", "-newkey", "ed25519")
		a.issue("server", "intermediate", "-newkey", "rsa:2048")
	}
	for name, row := range map[string]struct {
		prepare func(*node)
		want    string
	}{
		"solevip's own":      {func(*node) {}, bound},
		"RSA-PSS":            {signWithPSS("digest"), bound},
		"RSA-PSS, long salt": {signWithPSS("max"), bound},
		"Ed25519":            {func(a *node) { a.issue("server", "", "-newkey", "ed25519") }, byIssuer},
		"an Ed25519 intermediate without its root": {func(a *node) {
			underIntermediate(a)
			must(t, a.pg.data().Write("server.crt", a.file("server.crt")+a.file("intermediate.crt")))
		}, byIssuer},
		"md5 rules and passwords": {func(a *node) {
			a.prependRules("host replication,postgres all 127.0.0.1/32 md5\n")
			must(t, a.pg.autoconf().Configure(autoconf.Set("password_encryption", "md5")))
		}, bound},
		"a rule that trusts the account": {func(a *node) {
			a.prependRules("host replication,postgres solevip_replica 127.0.0.1/32 trust\n")
		}, byIssuer},
		"a rule that trusts it for replication only": {func(a *node) {
			a.prependRules("host replication solevip_replica 127.0.0.1/32 trust\n")
		}, byIssuer},
		"a rule that asks it for the plain password": {func(a *node) {
			a.prependRules("host replication,postgres solevip_replica 127.0.0.1/32 password\n")
		}, byIssuer},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := newMembers(t, row.prepare)
			before := a.file("server.crt")
			b.await("the standby follows", func() bool { // the keeper repeats the step, too
				ctx, cancel := context.WithTimeout(b.ctx(), 5*time.Second)
				defer cancel()
				return b.Follow(ctx, a.peer, true) == nil
			})
			b.receivesWith(row.want)
			if must(t, a.Fix(a.ctx())); a.file("server.crt") != before || b.tlsWarning() != "" {
				t.Errorf("the certificate has changed, or the standby warns: %q", b.tlsWarning())
			}
		})
	}
	t.Run("an unknown Ed25519 issuer is refused", func(t *testing.T) {
		a, b := newMembers(t, underIntermediate)
		if err := b.Follow(b.ctx(), a.peer, true); err == nil || !strings.Contains(err.Error(), "ssl_cert_file") {
			t.Errorf("the standby follows, or gives no remedy: %v", err)
		}
	})
}

func TestAPairWithoutTLSBecomesVerifiedUnderLoad(t *testing.T) {
	tier.Lab(t)
	a, b := newMembers(t, withoutTLS)
	must(t, b.Follow(b.ctx(), a.peer, true))
	must(t, a.EnableSync(a.ctx(), b.peer))
	started, shop := a.get("pg_postmaster_start_time()"), a.shop(2)
	shop.more(20)
	b.await("the standby warns", func() bool { return strings.Contains(b.tlsWarning(), "not encrypted") })
	a.fixUntil("ssl is on", func() bool { return a.get("current_setting('ssl')") == "on" })
	b.fixUntil("the standby reconnects", func() bool {
		return b.tlsWarning() == "" && strings.Contains(b.file(datadir.SettingsFile), "channel_binding")
	})
	b.receivesWith("sslmode=require", "channel_binding=require")
	if shop.more(20); a.get("pg_postmaster_start_time()") != started {
		t.Error("the primary has restarted")
	}
	must(t, a.Kill(a.ctx()))
	b.takeOver()
	b.has(shop)
}

func TestTurningTLSOnChangesNobodysAccess(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a")
	withoutTLS(n)
	n.prependRules("hostssl all shadowed all scram-sha-256\nhost all shadowed all trust\n" +
		"  hostnossl all plain all trust\nhostnossl all banned all reject\nhost all banned all trust\n" +
		"hostssl all \\\n closed all trust\n")
	n.promote()
	n.do("CREATE USER shadowed", "CREATE USER plain", "CREATE USER banned", "CREATE USER closed")
	admitted := func(mode string) []string {
		return slices.DeleteFunc([]string{"shadowed", "plain", "banned", "closed"}, func(user string) bool {
			const text = "host=127.0.0.1 port=%d dbname=postgres user=%s sslmode=%s"
			c, err := pgconn.Connect(n.ctx(), fmt.Sprintf(text, n.pg.o.Port, user, mode))
			return err != nil || c.Close(n.ctx()) != nil
		})
	}
	before := admitted("prefer")
	must(t, n.Fix(n.ctx()))
	for _, mode := range []string{"disable", "require"} {
		if now := admitted(mode); !slices.Equal(now, before) || len(now) != 2 {
			t.Errorf("with sslmode=%s the server admits %v, and before it admitted %v", mode, now, before)
		}
	}
}

func TestTurningTLSOnLeavesTheOperatorsFilesAlone(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for name, row := range map[string]struct {
		algorithm string
		keyMode   os.FileMode
		serves    string
	}{
		"a certificate that works is used":     {"rsa:2048", 0o600, "server.crt"},
		"a key that the server refuses is not": {"rsa:2048", 0o644, "solevip-cert.pem"},
		"one that libpq can't bind to is not":  {"ed25519", 0o600, "solevip-cert.pem"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, "a")
			withoutTLS(n)
			n.issue("server", "", "-newkey", row.algorithm)
			must(t, os.Chmod(n.pg.data().Path("server.key"), row.keyMode))
			before := n.file("server.crt") + n.file("server.key")
			n.promote()
			must(t, n.Fix(n.ctx()))
			f, err := n.Logins(n.ctx())
			must(t, err)
			loaded := f.Chain != nil && bytes.Equal(f.Chain[0], f.Cert.Certificates[0])
			if f.Cert.Path != n.pg.data().Path(row.serves) || !loaded {
				t.Errorf("the server serves %d certificates, and its file is %s", len(f.Chain), f.Cert.Path)
			}
			if n.file("server.crt")+n.file("server.key") != before {
				t.Error("the operator's files have changed")
			}
		})
	}
}

func TestTLSSettingsThatDontLoadAreUndone(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", "ssl_ca_file = 'missing.crt'")
	withoutTLS(n)
	n.promote()
	n.fixUntil("the server warns", func() bool { return strings.Contains(n.tlsWarning(), "can't turn it on") })
	must(t, n.Shutdown(n.ctx()))
	n.promote()
}

func TestAnExplicitModeLeavesSSLOff(t *testing.T) {
	tier.Lab(t)
	a, b := newMembers(t, withoutTLS)
	for _, n := range []*node{a, b} {
		n.restartDriver(&accounts.Options{TLS: accounts.TLS{Mode: accounts.Prefer}})
	}
	must(t, a.Fix(a.ctx()))
	must(t, b.Follow(b.ctx(), a.peer, true))
	if b.receivesWith("sslmode=prefer"); a.get("current_setting('ssl')") != "off" || b.tlsWarning() != "" {
		t.Errorf("ssl is on, or the standby warns: %q", b.tlsWarning())
	}
}

func TestTheWALReceiverCanBeStopped(t *testing.T) {
	tier.Lab(t)
	_, b := newServers(t)
	const receiver = "SELECT pid FROM pg_stat_wal_receiver"
	before := b.get(receiver)
	must(t, b.conns.with((*session).terminateReceiver)(b.ctx()))
	b.await("the WAL receiver has ended", func() bool { return b.get(receiver) != before })
}
