package db_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/go-sql-driver/mysql"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/mariadbd"
)

// mariaDB is Debian's. more is added to the settings of both servers.
type mariaDB struct {
	more    string
	crowded bool // its connections are used up on purpose
}

func (mariaDB) missing() error {
	for _, tool := range []string{"mariadbd", "mariadb", "mariadb-install-db", "mariadb-backup", "mariadb-binlog"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("needs %s (Debian packages mariadb-server-core, mariadb-client, mariadb-backup): %w", tool, err)
		}
	}
	return nil
}

func (mariaDB) install(dir string) error { return mariadbd.Initialize(dir) }

// mariaDBSettings are those of a plain server with a binary log. The name of a log that nobody
// writes tells the judge which server it speaks to.
const mariaDBSettings = `[mariadbd]
user = root
datadir = /srv/data
tmpdir = /srv
socket = /srv/mysqld.sock
pid_file = /srv/mysqld.pid
port = 3306
bind_address = 0.0.0.0
skip_name_resolve
ssl_cert = /srv/solevip-cert.pem
ssl_key = /srv/solevip-key.pem
general_log_file = %s
server_id = %d
log_bin = binlog
log_slave_updates = ON
gtid_strict_mode = ON
read_only = ON
` + mariadbd.Signals + `innodb_buffer_pool_size = 32M
innodb_log_file_size = 8M
%s
`

// mariaDBControl does what a unit of systemd does. It leaves a server that runs alone.
const mariaDBControl = `#!/bin/sh
# start [OPTIONS] | boot | stop
set -eu
runs() { [ -s /srv/mysqld.pid ] && grep -qsx mariadbd "/proc/$(cat /srv/mysqld.pid)/comm" && grep -qs . "/proc/$(cat /srv/mysqld.pid)/cmdline"; }
stage=$1
shift
case $stage in
start)
	! runs || exit 0
	[ ! -e /srv/hosts ] || mount --bind /srv/hosts /etc/hosts
	setsid mariadbd --defaults-file=/srv/my.cnf "$@" </dev/null >>/srv/mysqld.log 2>&1 &
	;;
boot) # what comes after it in a boot finds a server that answers
	"$0" start
	until mariadb --no-defaults --user=root --socket=/srv/mysqld.sock -e "SELECT 1"; do sleep 0.1; done >/dev/null 2>&1
	;;
stop)
	! runs || kill "$(cat /srv/mysqld.pid)"
	while runs; do sleep 0.05; done
	;;
esac
`

func (m mariaDB) furnish(dir string, n lab.Node) error {
	return errors.Join(
		mariadbd.WriteCertificate(dir, lab.Nodes[0].Addr, lab.Nodes[1].Addr, n.Addr, lab.VIP),
		os.WriteFile(filepath.Join(dir, "my.cnf"), fmt.Appendf(nil, mariaDBSettings, n.Name, n.Priority, m.more), 0o644),
		os.WriteFile(filepath.Join(dir, "server"), []byte(mariaDBControl), 0o755))
}

func (mariaDB) promise() string {
	return `relay_log = relay-bin
sync_binlog = 1
innodb_flush_log_at_trx_commit = 1
rpl_semi_sync_master_wait_point = AFTER_SYNC
rpl_semi_sync_master_timeout = 31536000000
slave_net_timeout = 10`
}

func (mariaDB) optional(o options) (settings string) {
	if o.fewPlaces {
		settings += "\nmax_connections = 30"
	}
	if o.names {
		settings += "\nskip_name_resolve = OFF"
	}
	if o.production {
		settings += connectionLimit + "\nloose_extra_port = " + backupPort + "\nloose_extra_max_connections = 4"
	}
	if o.size > 0 || o.measured {
		settings += "\ninnodb_buffer_pool_size = 256M\nloose_innodb_log_file_size = 128M\nloose_innodb_redo_log_capacity = 128M"
	}
	if o.measured { // without the kernel's cache, each round would take a minute to fill the buffers
		settings += fmt.Sprintf("\ninnodb_flush_method = fsync\ninnodb_use_native_aio = OFF\ninnodb_buffer_pool_size = %dM", bufferMiB(o.size))
	}
	return settings
}

func (mariaDB) readLog(b *bed, primary, dir string) []string {
	return []string{"mariadb-binlog", "--no-defaults", "--read-from-remote-server", "--host=" + lab.VIP.String(), "--user=reader", "--raw", "--stop-never",
		"--stop-never-slave-server-id=" + b.newServerID(), "--result-file=" + dir + "/", b.newestBinaryLog(primary)}
}

// newServerID is one that no other reader of the log has.
func (b *bed) newServerID() string { return strconv.Itoa(1000 + int(beds.Add(1))) }

// newestBinaryLog is the name of the file that a server writes to.
func (b *bed) newestBinaryLog(node string) string {
	b.t.Helper()
	index, err := os.ReadFile(b.file(node, "data", "binlog.index"))
	b.must(err)
	return filepath.Base(slices.Max(strings.Fields(string(index))))
}

func (mariaDB) followAndAnswer(b *bed, _ string) []string {
	return []string{"STOP SLAVE", "SET GLOBAL server_id = " + b.newServerID(), "SET GLOBAL rpl_semi_sync_slave_enabled = ON",
		"CHANGE MASTER TO master_host = '" + lab.VIP.String() + "', master_user = 'reader', master_password = ''", "START SLAVE"}
}

func (mariaDB) mapping() string {
	return "kind: mariadb, socket: /srv/mysqld.sock, data: /srv/data, port: 3306"
}

func (mariaDB) port() string    { return "3306" }
func (mariaDB) socket() string  { return "mysqld.sock" }
func (mariaDB) pidFile() string { return "mysqld.pid" }
func (mariaDB) logFile() string { return "mysqld.log" }
func (mariaDB) aloneOptions() []string {
	return []string{"--skip-networking", "--skip-slave-start", "--rpl-semi-sync-master-enabled=OFF"}
}

func (m mariaDB) open(user string, dial dialer) *sql.DB {
	c := mysql.NewConfig()
	c.User, c.DBName, c.Logger = user, "shop", &mysql.NopLogger{}
	if user == "root" {
		c.DBName = "" // it may not exist yet
	}
	c.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	connector, err := mysql.NewConnector(c)
	if err != nil {
		panic(err) // of a constant
	}
	return openDB(connector, m.crowded)
}

func (mariaDB) say(what phrase) []string {
	return map[phrase][]string{
		accounts: {
			"CREATE USER app@'%'", "GRANT SELECT, INSERT, UPDATE ON shop.* TO app@'%'", "CREATE DATABASE shop",
			"CREATE USER reader@'%'", "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO reader@'%'",
			// Without a unique key, a row that is applied twice is there twice.
			"CREATE TABLE shop.orders (id BIGINT NOT NULL, KEY (id)) ENGINE=InnoDB",
			"CREATE TABLE shop.odd (id INT PRIMARY KEY) ENGINE=InnoDB",
		},
		answer:        {"STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = ON", "START SLAVE", "DO SLEEP(1)"},
		waitAndOpen:   {"STOP SLAVE", "SET GLOBAL rpl_semi_sync_master_enabled = ON", "SET GLOBAL read_only = OFF"},
		promoteByHand: {"SET GLOBAL read_only = OFF"},
		whoAreYou:     {"SELECT @@general_log_file"},
		closed:        {"SELECT @@global.read_only"},
		holdApplier:   {"STOP SLAVE SQL_THREAD"},
		freeApplier:   {"START SLAVE SQL_THREAD"},
		bounceCopy:    {"STOP SLAVE", "START SLAVE"},
		spoilReplica:  {"SET sql_log_bin = 0", "INSERT INTO shop.odd VALUES (1)", "SET sql_log_bin = 1"},
		spoilPrimary:  {"INSERT INTO shop.odd VALUES (1)"},
		fixReplica:    {"SET sql_log_bin = 0", "DELETE FROM shop.odd", "SET sql_log_bin = 1", "START SLAVE"},
		slowRead:      {"SELECT SLEEP(60) FROM shop.orders LIMIT 1"}, // a disconnect ends only the sleep of one row
		backup:        {"FLUSH TABLES WITH READ LOCK", "DO SLEEP(60)"},
		prepare:       {"XA START 'x'", "INSERT INTO shop.odd VALUES (5)", "XA END 'x'", "XA PREPARE 'x'"},
		settle:        {"XA COMMIT 'x'"},
		waitOff:       {"SET GLOBAL rpl_semi_sync_master_enabled = OFF"},
		waitBriefly:   {"SET GLOBAL rpl_semi_sync_master_timeout = 1000"},
		slowWrite:     {"UPDATE shop.odd SET id = id + SLEEP(60)"},
		secretWrite:   {"INSERT INTO shop.odd VALUES (" + secretValue + ")"},
		purgeLogs:     {"FLUSH BINARY LOGS", "DO SLEEP(3)", "PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY"}, // a log stays until its checkpoint

		copyByHand:      {"CHANGE MASTER TO master_host = '" + lab.Nodes[0].Addr.String() + "', master_user = 'reader', master_use_gtid = slave_pos", "START SLAVE"},
		resumeCopy:      {"STOP SLAVE", "SET GLOBAL rpl_semi_sync_slave_enabled = ON", "START SLAVE"},
		stopAnswering:   {"STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = OFF", "START SLAVE IO_THREAD"},
		delayApplier:    {"STOP SLAVE", "CHANGE MASTER TO master_delay = 3600", "START SLAVE"},
		lockHeartbeat:   {"FLUSH TABLES WITH READ LOCK", "DO SLEEP(120)"},
		blockApplier:    {"FLUSH TABLES WITH READ LOCK", "DO SLEEP(60)"},
		filterOn:        {"STOP SLAVE SQL_THREAD", "SET GLOBAL replicate_wild_ignore_table = 'shop.ord%'", "START SLAVE SQL_THREAD"},
		filterOff:       {"STOP SLAVE SQL_THREAD", "SET GLOBAL replicate_wild_ignore_table = ''", "START SLAVE SQL_THREAD"},
		syncOff:         {"SET GLOBAL sync_binlog = 0"},
		syncOn:          {"SET GLOBAL sync_binlog = 1"},
		synced:          {"SELECT @@global.sync_binlog"},
		rotateLog:       {"FLUSH LOCAL BINARY LOGS"},
		heartbeatNumber: {"SELECT number FROM solevip.heartbeat"},
	}[what]
}

// refuses: the server is read-only, or nobody listens.
func (mariaDB) refuses(err error) bool {
	var answer *mysql.MySQLError
	if errors.As(err, &answer) {
		return answer.Number == 1290 || answer.Number == 1836
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrNotExist)
}
