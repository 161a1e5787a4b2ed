package mariadb

import (
	"context"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/contract"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestContract(t *testing.T) {
	tier.Lab(t)
	need.Programs(t, "mariadbd", "mariadb-install-db", "mariadb-backup")
	need.OtherUsers(t)
	t.Parallel()
	contract.Run(t, contract.Subject{
		New: newContractMember,
		Traits: map[contract.Trait]string{
			contract.CatchUpKeepsSource: "the server discards its relay log if both replication threads stop",
		},
		Lab: []string{
			"Follow replicates, and may be repeated",
			"EnableSync fails while the standby is far behind",
			"UndoDemote undoes Demote",
			"a comparison finds a missing row, and nothing else",
			"a frozen primary blocks neither Check, CatchUp nor Demote",
			"Demote acknowledges no waiting commit",
			"a primary that restarts keeps its commits",
			"CatchUp applies all that was received",
			"CatchUp applies what was received before a restart",
			"a former primary rejoins with every acknowledged row",
			"Detach leaves a primary and an asynchronous replica",
		},
	})
}

// contractMember is a node for the contract suite.
type contractMember struct {
	contract.SQLClient
	*contract.Link
	n *node
}

func newContractMember(t *testing.T, index int) contract.Member {
	n := newNode(t, string(rune('a'+index)), index+1)
	c := mysql.NewConfig()
	c.User, c.Net, c.Addr, c.Logger = "app", "unix", n.o.Socket, &mysql.NopLogger{}
	connector, err := mysql.NewConnector(c)
	must(t, err)
	return contractMember{contract.SQLClient{Connector: connector, Table: "shop.orders"}, contract.NewLink(t), n}
}

func (m contractMember) Driver() database.Driver { return m.n.Server }
func (m contractMember) Peer() dbstate.Peer      { return m.n.peer }

func (m contractMember) Crash(ctx context.Context) error { return contract.Crash(ctx, m.n.host.Find()) }
func (m contractMember) Freeze(ctx context.Context) error {
	return contract.Freeze(ctx, m.n.host.Find())
}

func (m contractMember) PauseReplay(ctx context.Context) error {
	return m.n.probe.db.withSession(ctx, func(c *session) error { return c.Exec(ctx, "STOP SLAVE SQL_THREAD") })
}
