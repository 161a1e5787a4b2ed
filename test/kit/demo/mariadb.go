package demo

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/mariadbd"
)

// serverDir is where each machine sees its own server's files.
const serverDir = "/run/mariadb"

// serverSettings take the server ID. They are small, and have what docs/databases.md requires.
const serverSettings = `[mariadbd]
user = root
datadir = /run/mariadb/data
tmpdir = /run/mariadb
socket = /run/mariadb/socket
pid_file = /run/mariadb/pid
skip_name_resolve
ssl_cert = /run/mariadb/solevip-cert.pem
ssl_key = /run/mariadb/solevip-key.pem
innodb_buffer_pool_size = 32M
innodb_log_file_size = 8M
server_id = %d
log_bin = binlog
relay_log = relay-bin
log_slave_updates = ON
gtid_strict_mode = ON
sync_binlog = 1
read_only = ON
rpl_semi_sync_master_wait_point = AFTER_SYNC
rpl_semi_sync_master_timeout = 31536000000
slave_net_timeout = 10
` + mariadbd.Signals

// serverControl takes the place of the server's systemd unit.
const serverControl = `#!/bin/sh
cd /run/mariadb || exit
pid=$(cat pid 2>/dev/null)
running() { kill -0 "$pid" 2>/dev/null; }
action=$1
shift
case $action in
start) running || setsid mariadbd --defaults-file="$PWD/my.cnf" "$@" </dev/null >>log 2>&1 & ;;
stop)
	! running || kill "$pid"
	while running; do sleep 0.1; done
	;;
esac
`

// MariaDBAvailable says which program [Database] lacks, or nil.
func MariaDBAvailable() error {
	for _, program := range []string{"mariadbd", "mariadb-install-db", "mariadb-backup", "mbstream", "nsenter", "unshare", "setsid", "mount"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("needs the program %s: install the packages mariadb-server, mariadb-backup and util-linux", program)
		}
	}
	return nil
}

// installServer gives a machine a new, empty server.
func (c *cluster) installServer(node string, id int) error {
	dir := c.Own(node, serverDir)
	return errors.Join(
		mariadbd.WriteCertificate(dir, lab.Nodes[0].Addr, lab.Nodes[1].Addr, lab.VIP),
		os.WriteFile(filepath.Join(dir, "my.cnf"), fmt.Appendf(nil, serverSettings, id), 0o644),
		os.WriteFile(filepath.Join(dir, "control"), []byte(serverControl), 0o755),
		mariadbd.Initialize(filepath.Join(dir, "data"), "--skip-name-resolve"))
}

// startServer starts a machine's server, and runs statements as soon as it answers.
func (c *cluster) startServer(ctx context.Context, node string, statements ...string) error {
	if err := c.RunInside(ctx, node, serverDir+"/control", "start"); err != nil {
		return err
	}
	db := c.admin(node)
	defer db.Close()
	for db.PingContext(ctx) != nil {
		if err := c.observer.Watch(ctx, c.StatusInterval); err != nil {
			log, _ := os.ReadFile(c.Own(node, serverDir+"/log"))
			return fmt.Errorf("start of MariaDB on %s: %w\n%s", node, context.Cause(ctx), log)
		}
	}
	for _, s := range statements {
		if _, err := db.ExecContext(ctx, s); err != nil {
			return fmt.Errorf("%s on %s: %w", s, node, err)
		}
	}
	return nil
}

// admin connects to the socket of one machine's server.
func (c *cluster) admin(node string) *sql.DB {
	return open("root", func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", c.Own(node, serverDir+"/socket"))
	})
}

// application connects from the client's machine to the VIP.
func (c *cluster) application() *sql.DB {
	return open("app", func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 250*time.Millisecond) // TCP would retry only after 1 s
		defer cancel()
		return c.Dial(ctx, "client", lab.VIP.String()+":3306")
	})
}

func open(user string, dial func(context.Context) (net.Conn, error)) *sql.DB {
	config := mysql.NewConfig()
	config.User, config.InterpolateParams, config.Logger = user, true, &mysql.NopLogger{}
	config.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	connector, err := mysql.NewConnector(config)
	if err != nil {
		panic(err) // the configuration is constant
	}
	return sql.OpenDB(connector)
}
