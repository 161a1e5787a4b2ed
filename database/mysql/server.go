package mysql

import (
	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlblocks"
	"github.com/solevip/solevip/database/internal/mysqlclients"
	"github.com/solevip/solevip/database/internal/relaysync"
	"github.com/solevip/solevip/database/locate"
)

// Options say where the server is. Empty fields are detected.
type Options = mysqlbase.Options

// Server is the MySQL server on this machine, as a [database.Driver].
type Server struct {
	host *mysqlbase.Host

	*probe
	*process
	*role
	*replication
	*seeder
	*installer
	mysqlbase.Shared
}

// lifecycle is the server's [database.Lifecycle].
type lifecycle struct {
	*probe
	*process
	*role
	mysqlbase.Shared
}

// New finds the server. It needn't run.
func New(o Options) (*Server, error) {
	host, err := mysqlbase.New(mysqlbase.Kind{Name: "MySQL", Locator: locate.MySQL, TimeLimit: "max_execution_time", Sections: []string{"server", "mysqld"},
		Member: mysqlbase.Account, Privileges: privileges,
		LoginSettings: "SELECT @@global.init_connect AS statement, @@global.offline_mode AS offline",
		InitUnsaved: `SELECT 1 FROM performance_schema.variables_info WHERE variable_name = 'init_connect' AND variable_source = 'DYNAMIC'
			AND NOT EXISTS (SELECT 1 FROM performance_schema.persisted_variables WHERE variable_name = 'init_connect')`,
		OffersTLS: `SELECT 1 FROM performance_schema.tls_channel_status
			WHERE channel = 'mysql_main' AND property = 'Enabled' AND value = 'Yes'`,
		UnblockHosts: mysqlblocks.FlushMySQLHosts,
		Dialect:      mysqlclients.MySQL,
	}, &o)
	if err != nil {
		return nil, err
	}
	db, files := connections{&o, host}, dataDir{&o, host}
	known, errant, relaySync := &replicas{db: db}, &errantCheck{db: db, files: files}, &relaysync.Leftover{}
	s := &Server{host: host}
	s.probe = &probe{o: &o, host: host, db: db, files: files, replicas: known, errant: errant, relaySync: relaySync}
	s.process = &process{host: host, db: db, files: files, probe: s.probe}
	s.role = &role{log: o.Log, host: host, db: db, files: files, replicas: known, probe: s.probe}
	s.replication = &replication{log: o.Log, host: host, db: db, files: files, replicas: known, errant: errant, relaySync: relaySync,
		role: s.role, evicting: make(chan struct{}, 1)}
	s.seeder = &seeder{o: &o, host: host, db: db, files: files, probe: s.probe}
	s.installer = &installer{o: &o, host: host, db: db, replication: s.replication}
	s.Shared = mysqlbase.Shared{Host: host, Rebuilder: host.Rebuilder, Rehearsal: newRehearsal(host)}
	own := lifecycle{s.probe, s.process, s.role, s.Shared}
	s.seeder.server, s.installer.server = own, own
	return s, nil
}

// Stop ends the background work, and closes the connections. The server keeps running.
func (s *Server) Stop() {
	s.probe.lane.Close()
	s.role.steppingDown.Close()
	s.host.Disconnect()
}

// Abilities implements [database.Driver].
func (*Server) Abilities() database.Abilities {
	return database.Abilities{Trims: true, PreparesStop: true, Swaps: true, MarksGaps: true, MayDiffer: true}
}
