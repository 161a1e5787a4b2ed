package mariadb

import (
	"cmp"
	"strings"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/internal/mysqlblocks"
	"github.com/solevip/solevip/database/internal/mysqlclients"
	"github.com/solevip/solevip/database/locate"
	"github.com/solevip/solevip/database/mariadb/internal/tablefiles"
)

// Options say where the server is. What is empty is found; the unit is mariadb.service.
type Options = mysqlbase.Options

// Server is the MariaDB server on this machine, as a [database.Driver].
type Server struct {
	o     *Options
	host  *mysqlbase.Host
	tasks *primaryTasks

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
	host, err := mysqlbase.New(mysqlbase.Kind{Name: "MariaDB", Locator: locate.MariaDB, TimeLimit: "max_statement_time", Sections: []string{"--mysqld"},
		Member: memberAccount, Privileges: privileges, TakesHashes: true,
		LoginSettings: "SELECT @@global.init_connect AS statement",
		InitUnsaved:   "SELECT 1 FROM information_schema.system_variables WHERE variable_name = 'INIT_CONNECT' AND global_value_origin = 'SQL'",

		OffersTLS: "SELECT 1 FROM DUAL WHERE @@have_ssl = 'YES'", UnblockHosts: mysqlblocks.FlushMariaDBHosts,
		Dialect:               mysqlclients.MariaDB,
		VerifiesOnlyByAddress: true,
	}, &o)
	if err != nil {
		return nil, err
	}
	o.RoleFile = cmp.Or(o.RoleFile, "/run/solevip/"+strings.TrimSuffix(o.Unit, ".service")+".env")
	db, data, file := &connections{o: &o, host: host}, &dataDir{o: &o, host: host}, &optionFile{o: &o}
	replicas := &replicaSet{db: db, turn: make(chan struct{}, 1), logins: map[string]login{}}
	thread, tasks := &sqlThread{o: &o}, &primaryTasks{}
	s := &Server{o: &o, host: host, tasks: tasks}
	s.probe = &probe{o: &o, host: host, db: db, data: data, optionFile: file, replicas: replicas, sqlThread: thread, tasks: tasks}
	s.process = &process{o: &o, host: host, db: db, data: data, probe: s.probe}
	s.role = &role{o: &o, host: host, db: db, data: data, probe: s.probe, replicas: replicas, sqlThread: thread, tasks: tasks}
	s.role.replayer = &replayer{o: &o, host: host, db: db, probe: s.probe, process: s.process, sqlThread: thread}
	s.replication = &replication{o: &o, host: host, db: db, data: data, optionFile: file, replicas: replicas, role: s.role, sqlThread: thread, tasks: tasks}
	s.seeder = &seeder{o: &o, host: host, db: db, data: data, probe: s.probe, fileLimit: tablefiles.ReadLimit}
	s.installer = &installer{o: &o, host: host, db: db, optionFile: file, replication: s.replication}
	s.Shared = mysqlbase.Shared{Host: host, Rebuilder: host.Rebuilder, Rehearsal: newRehearsal(host)}
	own := lifecycle{s.probe, s.process, s.role, s.Shared}
	s.seeder.server, s.installer.server = own, own
	return s, nil
}

// Stop closes the connections. The server keeps running.
func (s *Server) Stop() {
	s.tasks.lane.Close()
	s.probe.reads.Close()
	s.role.replayer.whole.stop()
	s.role.replayer.end.stop()
	s.host.Disconnect()
}

// Port is where replicas connect.
func (s *Server) Port() uint16 { return s.o.Port }

// Abilities implements [database.Driver].
func (*Server) Abilities() database.Abilities {
	return database.Abilities{Trims: true, Swaps: true, MarksGaps: true, MayDiffer: true}
}
