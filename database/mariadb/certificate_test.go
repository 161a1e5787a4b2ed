package mariadb

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/account"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/logincheck"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// connect gives a server's driver the members' channel, which makes it protect replication.
func (n *node) connect(other *node) {
	o := *n.o
	o.Account = &account.Options{Self: n.name, Members: []dbstate.Peer{n.peer, other.peer},
		Exchange: func(ctx context.Context, _ string, m account.Message) (account.Message, error) {
			return other.Admit(ctx, n.name, netip.Addr{}, m)
		},
		Logins: func(ctx context.Context, _ string) (logincheck.Facts, error) { return other.Logins(ctx) },
	}
	n.Stop()
	var err error
	n.Server, err = New(o)
	must(n.t, err)
}

func (n *node) isUnprotected() bool {
	return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool {
		return p.Code == problem.ReplicationUnprotected
	})
}

func (n *node) restartAsReplica() {
	must(n.t, n.Shutdown(n.ctx()))
	must(n.t, n.Start(n.ctx(), database.Replica))
}

// TestAPairWithoutCertificatesIsProtectedAfterItsRestarts begins as release 0.5.0 leaves a pair.
func TestAPairWithoutCertificatesIsProtectedAfterItsRestarts(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	const options = "log_bin = binlog\nlog_slave_updates\nskip_name_resolve"
	a, b := newPlain(t, "a", options), newPlain(t, "b", options)
	for i, n := range []*node{a, b} {
		must(t, n.Start(n.ctx(), database.Primary))
		steps, err := n.Setup(n.ctx(), Plan{Group: "orders", Managed: true, Data: n == a, ID: uint32(10 + i)})
		must(t, err)
		for _, step := range steps {
			must(t, step.Do(n.ctx()))
		}
	}
	must(t, errors.Join(a.Promote(a.ctx(), false), b.Follow(b.ctx(), a.peer, true), a.EnableSync(a.ctx(), b.peer)))

	// b's certificate is a copy from the time when it was no member.
	copied, err := servercert.New([]netip.Addr{netip.MustParseAddr("192.0.2.1")})
	dir := filepath.Dir(b.o.Settings)
	must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, servercert.CertName), copied.Cert, 0o644),
		os.WriteFile(filepath.Join(dir, servercert.KeyName), copied.Key, 0o600)))
	a.connect(b)
	b.connect(a)
	orders := a.shop(2)
	for _, n := range []*node{a, b} {
		before := n.host.Find()
		if must(t, n.Fix(n.ctx())); !n.isUnprotected() || n.host.Find() != before {
			t.Errorf("%s was restarted, or doesn't ask for it: %s", n.name, text(n.check()))
		}
	}
	orders.more(20)
	b.restartAsReplica()
	must(t, errors.Join(b.Follow(b.ctx(), a.peer, true), a.EnableSync(a.ctx(), b.peer)))
	orders.more(20)
	orders.stop()

	must(t, a.Demote(a.ctx(), true))
	_, err = b.CatchUp(b.ctx())
	must(t, errors.Join(err, b.Promote(b.ctx(), false)))
	a.restartAsReplica()
	must(t, errors.Join(a.Follow(a.ctx(), b.peer, true), b.EnableSync(b.ctx(), a.peer)))
	b.has(orders)
	status, err := mysqlbase.Once(a.ctx(), a.host.Session, "SHOW SLAVE STATUS")
	if err != nil || status["master_ssl_verify_server_cert"] != "Yes" || status["master_ssl_ca_file"] == "" ||
		a.isUnprotected() || b.isUnprotected() {
		t.Errorf("%v: %v\n%s%s", err, status, text(a.check()), text(b.check()))
	}
}
