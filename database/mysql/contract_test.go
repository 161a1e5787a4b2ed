package mysql

import (
	"context"
	"os"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/test/kit/contract"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestContract(t *testing.T) {
	tier.Lab(t)
	template(t)
	t.Parallel()
	contract.Run(t, contract.Subject{
		New: newContractMember,
		Traits: map[contract.Trait]string{
			contract.CatchUpKeepsSource: "removing the source would delete the relay log",
			contract.EnableSyncEvicts:   "a login with a replica's UUID stops that replica for good",
		},
		Lab: []string{
			"Follow replicates, and may be repeated",
			"EnableSync lets no other replica end a commit",
			"a comparison finds a missing row, and nothing else",
		},
	})
}

// contractMember is a node for the contract suite.
type contractMember struct {
	contract.SQLClient
	*contract.Link
	n *node
}

func newContractMember(t *testing.T, _ int) contract.Member {
	n := newNode(t, "")
	must(t, os.CopyFS(n.o.Data, os.DirFS(template(t))))
	c := driver.NewConfig()
	c.User, c.Net, c.Addr, c.Logger = "app", "unix", n.o.Socket, &driver.NopLogger{}
	connector, err := driver.NewConnector(c)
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
	return m.n.db.with(ctx, func(c session, _ facts) error { return c.Exec(ctx, "STOP REPLICA SQL_THREAD") })
}
