package db_test

import (
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/companyca"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestCompanyCertificates has servers with certificates from an intermediate CA whose root the machines
// trust. The certificates have only host names, until verify-full has asked for the addresses.
func TestCompanyCertificates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for mode, on := range map[string]kinds{
		"prefer": onAll, "require": onAll, "verify-ca": onMySQL | onPostgreSQL, "verify-full": onAll,
	} {
		playOn(t, 0, on, companyTLS{mode: mode}, scenario{name: mode, befall: func(b *bed, primary, standby string) {
			b.failsOver(primary, standby)
			b.must(b.PowerOn(primary))
			b.rejoins(primary, standby)
			b.rebuild(primary)
		}})
	}
}

type companyTLS struct {
	builtIn
	mode string
}

// certificateDir is inside the data directory for the servers whose rebuild keeps such files.
func certificateDir(e engine) string {
	if _, is := e.(postgreSQL); is {
		return "tls"
	}
	return "data/.tls"
}

func (companyTLS) settings(e engine) string {
	lines := "\nssl_cert = DIR/server.crt\nssl_key = DIR/server.key\nssl_ca = /srv/ca.crt"
	if _, is := e.(postgreSQL); is {
		lines = "\nssl = on\nssl_cert_file = 'DIR/server.crt'\nssl_key_file = 'DIR/server.key'"
	}
	return e.promise() + strings.ReplaceAll(lines, "DIR", "/srv/"+certificateDir(e))
}

func (c companyTLS) options(lo *lab.Options, e engine, o options) {
	c.builtIn.options(lo, e, o)
	keys := "mode: " + c.mode
	if strings.HasPrefix(c.mode, "verify-") {
		keys += ", ca_file: /srv/ca.crt"
	}
	last := &lo.Group[len(lo.Group)-1]
	*last = strings.TrimSuffix(*last, "}") + ", replication_tls: {" + keys + "}}"
}

func (c companyTLS) prepare(b *bed) error {
	ca := companyca.New(b.t)
	for _, node := range b.servers {
		b.must(os.Mkdir(b.file(node, certificateDir(b.engine)), 0o755))
		b.must(os.WriteFile(b.file(node, "ca.crt"), slices.Concat(ca.Root, ca.Intermediate), 0o644))
		b.shell("", `sed -i '1a export SSL_CERT_FILE=/srv/ca.crt' "$0"`, b.file(node, "server")) // the trust store
		n, _ := lab.NodeNamed(node)
		// The later certificate waits outside the data, of which a rebuild keeps only the files in use.
		for dir, addresses := range map[string][]netip.Addr{certificateDir(b.engine): nil, ".": {n.Addr}} {
			chain, key := ca.Issue(node+".example.net", addresses...)
			b.must(os.WriteFile(b.file(node, dir, "server.crt"), chain, 0o644))
			b.must(os.WriteFile(b.file(node, dir, "server.key"), key, 0o600))
		}
		if b.isPostgreSQL() {
			b.shell("", `chown -R "$1" "$0"`, b.file(node, certificateDir(b.engine)), postgres.Owner())
		}
	}
	return nil
}

func (c companyTLS) pair(b *bed) error {
	if c.mode != "verify-full" {
		return c.builtIn.pair(b)
	}
	b.must(b.startServers())
	b.must(b.initFirst())
	b.t.Log(b.ask(b.servers[1], "db", "init", group, "--yes"))
	b.tells(b.servers[1], "verify-full needs IP:"+lab.Nodes[0].Addr.String())
	for _, node := range b.servers {
		b.shell(node, `cd /srv; cp server.crt server.key "$0"`, certificateDir(b.engine))
		b.mustDo(node, reloadTLS(b))
	}
	return b.command(b.servers[1], "db", "init", group, "--yes")
}

func reloadTLS(b *bed) string {
	switch {
	case b.isPostgreSQL():
		return "SELECT pg_reload_conf()"
	case b.isMySQL():
		return "ALTER INSTANCE RELOAD TLS"
	}
	return "FLUSH LOCAL SSL"
}
