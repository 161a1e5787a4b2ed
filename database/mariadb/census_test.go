package mariadb

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/dbstate"
	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/database/servercert"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestTheClientsAreListed(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	a := newNode(t, "a", 1)
	must(t, a.Start(a.ctx(), database.Primary))
	must(t, a.Promote(a.ctx(), false))
	a.do("CREATE USER app@'127.0.0.%'", "GRANT ALL ON shop.* TO app@'127.0.0.%'")
	query := func(ctx context.Context, dial drivertest.Dial, user string) (func(), error) {
		c := mysql.NewConfig()
		c.User, c.Net, c.Addr, c.DBName = user, "tcp", a.peer.Address.String(), "shop"
		c.DialFunc, c.Logger = dial, &mysql.NopLogger{}
		connector, err := mysql.NewConnector(c)
		must(t, err)
		return drivertest.QuerySQL(ctx, connector)
	}
	drivertest.ListsClients(t, drivertest.ClientSubject{
		Probe: a.Server, Server: a.peer.Address, Database: "shop", Query: query,
	})
}

func TestTheCensusShowsTLS(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	pair, err := servercert.New(nil)
	must(t, err)
	file := t.TempDir() + "/server.pem"
	must(t, os.WriteFile(file, slices.Concat(pair.Cert, pair.Key), 0o600))
	a := newNode(t, "a", 1, "--ssl-cert="+file, "--ssl-key="+file).startWritable()
	a.do("CREATE USER secure, plain")
	for user, mode := range map[string]string{"secure": "skip-verify", "plain": "false"} {
		db, err := sql.Open("mysql", fmt.Sprintf("%s@tcp(%s)/?tls=%s", user, a.peer.Address, mode))
		must(t, err)
		defer db.Close()
		must(t, db.PingContext(a.ctx()))
	}
	census, err := a.Census(a.ctx(), false)
	isWrong := func(s dbstate.ClientSession) bool { return s.TLS != (s.User == "secure") }
	if err != nil || len(census.Sessions) != 2 || slices.ContainsFunc(census.Sessions, isWrong) {
		t.Errorf("got %+v, %v", census, err)
	}
}
