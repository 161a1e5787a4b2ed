// Package mariadb drives the MariaDB server on this machine, 10.6 to 11.8, as a [database.Server].
// It owns the statements, their order within a step, and their time limits. It doesn't decide when
// a step comes, and knows nothing of leases.
//
// Semi-synchronous replication makes commits wait, always AFTER_SYNC and without a time-out: only
// the caller may end a wait. What differs from what one would expect of a server, and shapes this
// package:
//
//   - A replica with GTIDs throws its relay log away when its threads start after both were stopped, and
//     with that what it acknowledged and hasn't applied. So never both are stopped before all is applied, and
//     [database.State.Life] changes with the relay log.
//   - KILL of a commit that waits for the replica ends the wait, and the row stays, on this server alone.
//     KILL QUERY even has it acknowledged. So a server on which a client's commit waits is closed by kill -9.
//   - A client that hangs up leaves its statement behind in the server. So each statement that is given up
//     is ended over a second connection.
package mariadb

import (
	"cmp"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/relaysync"
)

// Options say where the server is. What is empty is found; the unit is mariadb.service.
type Options = mysqlbase.Options

// Server is the MariaDB server on this machine.
type Server struct {
	o      *Options
	host   *mysqlbase.Host
	tables mysqlbase.Survey

	relaySync relaysync.Leftover

	trimmed   atomic.Bool // Trim has seen the log since the last start
	variables atomic.Pointer[variableList]

	calling sync.Mutex // one call of the roll at a time, and no bar is lifted meanwhile

	mu       sync.Mutex
	closed   closing // what Close did, for Reopen
	expected database.Expected
	partner  *database.Peer // the one that Pair proved, or that the ledger named last
	last     facts          // that Look was told as a whole
	tending  tending
	binlog   binlog
	applier  applier
	doubt    doubt
	roll     roll
	logins   map[string]login // with which each member was last seen to acknowledge
	bars     []bar
	harmful  string // the log's state when the applier could not be let past its end
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	o.Unit = cmp.Or(o.Unit, "mariadb.service")
	o.RoleFile = cmp.Or(o.RoleFile, "/run/solevip/"+strings.TrimSuffix(o.Unit, ".service")+".env")
	host, err := mysqlbase.New(mysqlbase.Kind{Name: "MariaDB", TimeLimit: "max_statement_time", Sections: []string{"--mysqld"},
		Member: memberAccount, Privileges: privileges, TakesHashes: true}, &o)
	if err != nil {
		return nil, err
	}
	return &Server{o: &o, host: host, logins: map[string]login{}}, nil
}

// Stop closes the connections. The server runs on.
func (s *Server) Stop() {
	s.barTending()
	s.tables.End()
	s.host.Disconnect()
}

// Port is where replicas connect.
func (s *Server) Port() uint16 { return s.o.Port }
