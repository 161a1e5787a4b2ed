package machines_test

import (
	"context"
	"database/sql/driver"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/mariadbd"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
)

const serverPort, nodePort = 5432, 5000

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// server is a kind of database server. It lives in /srv, and logs its clients' statements in /srv/log.
type server struct {
	mapping  string   // the keys of database in solevip's file
	hostDirs []string // that have its programs
	install  func(c cluster, n lab.Node)
	start    string // a shell command
	pidFile  string
	stop     string // the signal
	client   string // a command that runs its argument as the administrator
	schema   []string
	connect  func(dialFunc) (driver.Connector, error)
	session  string // asks for the session's id
	cancel   string // interrupts the statement of the session with an id
	// cancelCommits says that a cancel ends a commit's wait for the standby with a success.
	cancelCommits bool
	// cancelDiverges says that only a rebuild removes such a commit.
	cancelDiverges bool
}

const controlScript = `#!/bin/sh
cd /
pid=$(head -n 1 %s 2>/dev/null)
alive() { [ "/proc/$pid/cwd" -ef /srv/data ]; }
if [ "$1" = start ]; then
	shift
	alive && exit
	%s "$@" </dev/null >>/srv/log 2>&1 &
elif alive; then
	shift
	"$@" && kill -%s "$pid" || kill -KILL "$pid"
	while alive; do sleep 0.2; done
fi
`

func postgreSQL(t *testing.T) server {
	programs, err := postgres.Programs()
	need.Available(t, err)
	setpriv, err := exec.LookPath("setpriv") // the one of busybox can't change the user
	need.Available(t, err)
	asOwner := fmt.Sprintf("%s --reuid=%s --regid=%[2]s --clear-groups ", setpriv, postgres.Owner())
	prefix := filepath.Dir(programs)
	if debian := filepath.Join(programs, "../../../.."); filepath.Base(debian) == "usr" {
		prefix = debian
	}
	return server{
		mapping: "kind: postgresql, socket: /srv/run, username: postgres", hostDirs: []string{prefix},
		install: func(c cluster, n lab.Node) {
			c.onHost(n.Name, "cd /srv; install -d -o "+postgres.Owner()+" data run; "+asOwner+programs+`/initdb -D data -U postgres -A trust -N --no-locale -E UTF8 --wal-segsize=1
echo "host all app all trust" >>data/pg_hba.conf
echo "listen_addresses = '*'
unix_socket_directories = '/srv/run'
shared_buffers = 16MB
jit = off
wal_log_hints = on" >>data/postgresql.conf`)
		},
		start:   asOwner + "touch /srv/data/standby.signal; setsid " + asOwner + programs + "/postgres -D /srv/data",
		pidFile: "/srv/data/postmaster.pid", stop: "INT", client: programs + "/psql -h /srv/run -U postgres -c",
		schema: []string{"SELECT pg_promote()",
			"CREATE USER app; ALTER USER app SET log_statement = mod; CREATE SCHEMA shop AUTHORIZATION app CREATE TABLE orders (id bigint)"},
		connect: func(dial dialFunc) (driver.Connector, error) {
			config, err := pgx.ParseConfig("host=" + lab.VIP.String() + " user=app dbname=postgres sslmode=disable default_query_exec_mode=simple_protocol")
			if err != nil {
				return nil, err
			}
			config.DialFunc = dial
			return stdlib.GetConnector(*config), nil
		},
		session: "SELECT pg_backend_pid()", cancel: "SELECT pg_cancel_backend(%d)", cancelCommits: true,
	}
}

func mariaDB(t *testing.T) server {
	program, err := exec.LookPath("mariadbd")
	need.Available(t, err)
	initialize := func(dir string) error {
		if err := mariadbd.Initialize(dir); err != nil {
			return err
		}
		return mariadbd.WriteCertificate(filepath.Dir(dir), lab.Nodes[0].Addr, lab.Nodes[1].Addr)
	}
	s := mySQLFamily("mariadb", initialize, `user = root
innodb_buffer_pool_size = 32M
innodb_log_file_size = 8M
ssl_cert = /srv/solevip-cert.pem
ssl_key = /srv/solevip-key.pem
log_bin = binlog
relay_log = relay-bin
log_slave_updates
gtid_strict_mode
sync_binlog = 1
slave_net_timeout = 10
rpl_semi_sync_master_timeout = 31536000000
rpl_semi_sync_master_wait_point = AFTER_SYNC
`+mariadbd.Signals)
	s.hostDirs, s.cancelCommits, s.cancelDiverges = []string{filepath.Join(program, "../..")}, true, true
	return s
}

func mySQL(t *testing.T) server {
	root, err := mysqld.Root()
	need.Available(t, err)
	s := mySQLFamily("mysql", mysqld.Initialize, mysqld.Small)
	s.hostDirs = []string{t.TempDir(), root}
	t.Setenv("PATH", os.Getenv("PATH")) // Install changes it
	need.Available(t, mysqld.Install(s.hostDirs[0]))
	return s
}

func mySQLFamily(kind string, initialize func(dir string) error, settings string) server {
	const file = `[mysqld]
port = %d
server_id = %d
datadir = /srv/data
socket = /srv/socket
pid_file = /srv/pid
tmpdir = /srv
general_log_file = /srv/log
general_log
read_only
skip_name_resolve
%s
`
	return server{
		mapping: "socket: /srv/socket, kind: " + kind,
		install: func(c cluster, n lab.Node) {
			c.must(initialize(c.Own(n.Name, "/srv/data")))
			c.must(os.WriteFile(c.Own(n.Name, "/srv/my.cnf"), fmt.Appendf(nil, file, serverPort, n.Priority, settings), 0o644))
		},
		start:   "rm -f /srv/socket.lock; setsid " + kind + "d --defaults-file=/srv/my.cnf",
		pidFile: "/srv/pid", stop: "TERM", client: kind + " --no-defaults -u root -S /srv/socket -e",
		schema: []string{createShop + "; SET GLOBAL read_only = OFF"}, connect: connectMySQL,
		session: "SELECT CONNECTION_ID()", cancel: "KILL QUERY %d",
	}
}

const createShop = "CREATE DATABASE shop; CREATE TABLE shop.orders (id bigint PRIMARY KEY); " +
	"CREATE USER app; GRANT SELECT, INSERT ON shop.* TO app"

func connectMySQL(dial dialFunc) (driver.Connector, error) {
	config := mysql.NewConfig()
	config.User, config.DialFunc, config.Logger = "app", dial, &mysql.NopLogger{}
	return mysql.NewConnector(config)
}

// onHost runs a script on a machine's own directories before its boot, without the cost of emulation.
func (c cluster) onHost(node, script string) {
	c.t.Helper()
	c.must(c.RunInside(c.ctx(), node, "sh", "-ec", script))
}

// newDatabaseCluster starts a pair under protection: lease. Only its primary, db1, is a guest.
func newDatabaseCluster(t *testing.T, s server) cluster {
	c := newUnobservedCluster(t, lab.Options{
		Protection: "lease", TTL: 8 * time.Second, RealServers: true, OwnDirs: []string{"/srv"},
		OnlyGuests: []string{"db1"}, MemoryMB: 2048,
		HostDirs: slices.Compact(append([]string{"/usr"}, s.hostDirs...)),
		Group: []string{
			fmt.Sprintf("database: {%s, port: %d, data: /srv/data, control: /srv/control, alone_after: 30s, down_after: 60s}", s.mapping, serverPort),
			fmt.Sprint("node_port: ", nodePort),
			"announce: {refresh: 0s}", // a refresh would correct the neighbours within a minute in any case
		},
	})
	for _, client := range []string{viaOldMAC.from, bystander} {
		c.must(os.MkdirAll(c.Own(client, "/srv"), 0o755)) // every command mounts it
	}
	members := lab.Nodes[:2]
	for _, n := range members {
		s.install(c, n)
		c.must(os.WriteFile(c.Own(n.Name, "/srv/control"), fmt.Appendf(nil, controlScript, s.pidFile, s.start, s.stop), 0o755))
	}
	c.must(c.Up())
	for _, n := range members {
		c.sh(n.Name, "/srv/control start; for try in $(seq 60); do sleep 2; "+s.client+" 'SELECT 1' && exit; done; cat /srv/log; false")
	}
	for _, statement := range s.schema {
		c.sh("db1", s.client+" '"+statement+"'")
	}
	c.awaitRegistered("db1")
	c.sh("db1", "solevip db init db --yes")
	c.awaitStatus("db2", func(s api.Status) bool { return lab.GroupOf(s).Held })
	c.sh("db2", c.Binary+" db init db --yes --run-dir "+c.RunDir("db2"))
	return c
}

// awaitPair waits until the standby may take over, and returns the primary. It asks a node that is
// no guest, because the command would keep an emulated processor busy.
func (c cluster) awaitPair() string {
	c.t.Helper()
	asked := "db2"
	if slices.Contains(c.OnlyGuests, asked) {
		asked = "arb"
	}
	return lab.GroupOf(c.awaitStatus(asked, func(s api.Status) bool {
		db := lab.GroupOf(s).Database
		return db != nil && slices.ContainsFunc(db.Nodes, func(n api.DatabaseNode) bool { return n.Node == db.Standby && n.MayTakeOver })
	})).Database.Primary
}
