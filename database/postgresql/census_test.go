package postgresql

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestTheClientsAreListed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a")
	const access = "local all,replication all peer\nhost all app 127.0.0.0/8 trust\n"
	must(t, os.WriteFile(a.pg.o.Data+"/pg_hba.conf", []byte(access), 0o600))
	a.promote()
	query := func(ctx context.Context, dial drivertest.Dial, user string) (func(), error) {
		must(t, a.pg.endpoint().TryLogin(ctx)) // solevip's own logins explain no connection
		config, err := pgconn.ParseConfig(fmt.Sprintf("postgres://%s@%s/postgres", user, a.peer.Address))
		must(t, err)
		config.DialFunc, config.TLSConfig, config.Fallbacks = dial, nil, nil
		c, err := pgconn.ConnectConfig(ctx, config)
		if err != nil {
			return nil, err
		}
		return func() { c.Close(ctx) }, c.Exec(ctx, "SELECT 1").Close()
	}
	drivertest.ListsClients(t, drivertest.ClientSubject{
		Probe: a.Server, Server: a.peer.Address, Database: "postgres", Query: query,
	})
}
