package mariadb

import (
	"os"
	"testing"

	"github.com/solevip/solevip/database/internal/drivertest"
	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/mysqllogins"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestClientsAfterAMove(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	n := newNode(t, "a", 1, "--skip-name-resolve=0", "--skip-ssl")
	mysqllogins.GiveHosts(t, n.o.Control)
	n.startWritable()
	n.Clients.LookUp = mysqllogins.LookUp
	mysqllogins.Run(t, mysqllogins.Server{Driver: n.Server, Client: n.client, Address: n.peer.Address, IsMariaDB: true})
	must(t, os.RemoveAll(n.dir+"/tmp"))
	drivertest.Finds(t, n, problem.ClientRefused, "its tmpdir")
}
