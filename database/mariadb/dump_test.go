package mariadb

import (
	"slices"
	"testing"

	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/tier"
)

// A dump of another server replaces the table of the accounts, which takes effect at the next flush.
func TestTheAccountIsRestoredAfterAForeignDump(t *testing.T) {
	tier.Lab(t)
	a, b := newPair(t)
	a.do("DELETE FROM mysql.global_priv WHERE user LIKE 'solevip%'", "FLUSH PRIVILEGES")
	const accounts = "SELECT COUNT(*) FROM mysql.user WHERE user = 'solevip_replica' AND repl_slave_priv = 'Y'"
	for _, n := range []*node{a, b} {
		n.await("it notices that the account is gone", func() bool {
			return slices.ContainsFunc(n.check().Problems, func(p dbstate.Problem) bool {
				return p.Code == problem.ReplicationAccount && p.Fixable
			})
		})
		must(t, n.Fix(n.ctx()))
		if n.get(accounts) != "1" {
			t.Fatalf("%s lacks the account", n.peer.Node)
		}
	}
	b.do("STOP REPLICA", "START REPLICA")
	a.do("INSERT INTO shop.orders (id) VALUES (1)")
	b.await("the standby logs in again", func() bool { return b.get("SELECT COUNT(*) FROM shop.orders") == "1" })
}
