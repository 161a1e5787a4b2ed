package mysql

import (
	"context"
	"testing"

	driver "github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestTheClientsAreListed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newServer(t, "performance_schema = ON")
	must(t, a.Promote(a.ctx, false))
	a.do("CREATE USER app@'127.0.0.%'", "GRANT ALL ON shop.* TO app@'127.0.0.%'")
	query := func(ctx context.Context, dial drivertest.Dial, user string) (func(), error) {
		c := driver.NewConfig()
		c.User, c.Net, c.Addr, c.DBName = user, "tcp", a.peer.Address.String(), "shop"
		c.DialFunc, c.Logger = dial, &driver.NopLogger{}
		connector, err := driver.NewConnector(c)
		must(t, err)
		return drivertest.QuerySQL(ctx, connector)
	}
	drivertest.ListsClients(t, drivertest.ClientSubject{
		Probe: a.Server, Server: a.peer.Address, Database: "shop", Query: query,
	})
}
