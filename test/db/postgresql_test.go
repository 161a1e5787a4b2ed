package db_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestPostgreSQL plays the scenarios with it.
func TestPostgreSQL(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, s := range scenarios {
		if !s.short && !*all {
			continue
		}
		if s.name[:2] == "12" {
			s.befall = tablespaceOnThePrimaryAlone
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.name, s.o.postgresql = s.name+" (PostgreSQL)", true
			newBed(t, builtIn{}, s.o).mustKeep(s)
		})
	}
}

// tablespaceOnThePrimaryAlone makes replay fail. A standby has no rows of its own that could
// conflict, but it exits when the log names a directory that its machine lacks.
func tablespaceOnThePrimaryAlone(b *bed, primary, standby string) {
	makeRoom := func(node string) {
		b.must(exec.Command("install", "-d", "-o", postgres.Owner(), b.file(node, "space")).Run())
	}
	makeRoom(primary)
	if b.production != nil { // the further replica and the judge's restore apply the same log
		makeRoom(appHost)
		makeRoom(restoreHost)
	}
	_, err := b.do(primary, "CREATE TABLESPACE odd LOCATION '"+private+"/space'", "DROP TABLESPACE odd")
	b.must(err)
	b.saysNo(primary, standby, "although it can't apply")
	b.noSwitchover(primary, standby, "to a standby that can't apply")
	b.more(300)
	b.must(b.PowerOff(primary))
	b.refuses(standby, primary)
	makeRoom(standby)
}

// postgreSQL is Debian's. more is added to the settings of both servers.
type postgreSQL struct {
	more    string
	crowded bool // its connections are used up on purpose
	// fullSegments gives WAL files the usual 16 MB, rather than 1 MB.
	fullSegments bool
}

func (postgreSQL) programs() string {
	dir, _ := postgres.Programs() // missing reports the error
	return dir
}

func (postgreSQL) missing() error {
	_, err := postgres.Programs()
	return err
}

func (p postgreSQL) install(dir string) error {
	const script = `set -e
tmp=$(mktemp -d /tmp/sdbXXXXXX)
chown "$1" "$tmp"
cd /
setpriv --reuid="$1" --regid="$1" --init-groups "$2/initdb" -D "$tmp/data" -U postgres --auth=trust --no-sync --wal-segsize="$3" >/dev/null
# A standby can't have fewer connections than the last run had.
setpriv --reuid="$1" --regid="$1" --init-groups "$2/postgres" --single -D "$tmp/data" -c fsync=off -c max_connections=30 postgres </dev/null >/dev/null
cp -r "$tmp/data" "$0"
rm -r "$tmp"`
	segment := "1"
	if p.fullSegments {
		segment = "16"
	}
	out, err := exec.Command("sh", "-c", script, dir, postgres.Owner(), p.programs(), segment).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// postgreSQLSettings are those of a plain server. Its name tells the judge which one it speaks to.
const postgreSQLSettings = `listen_addresses = '*'
unix_socket_directories = '/srv/run'
cluster_name = '%s'
shared_buffers = 32MB
dynamic_shared_memory_type = mmap
max_prepared_transactions = 5
max_wal_size = 64MB
min_wal_size = 5MB
%s
`

// postgreSQLControl does what a unit of systemd does with solevip's drop-in. With options it starts
// the server as somebody who doesn't know of solevip.
const postgreSQLControl = `#!/bin/sh
# start [OPTIONS] | stop
set -eu
runs() { pid=$(head -n 1 /srv/data/postmaster.pid 2>/dev/null) && grep -qs . "/proc/$pid/cmdline"; }
stage=$1
shift
case $stage in
start)
	! runs || exit 0
	test ! -e /srv/data-solevip-rewind
	if [ $# = 0 ]; then
		touch /srv/data/standby.signal
		chown --reference=/srv/data /srv/data/standby.signal
	else
		rm -f /srv/data/standby.signal
	fi
	[ ! -e /srv/hosts ] || mount --bind /srv/hosts /etc/hosts
	cd /
	setsid setpriv --reuid=%[1]s --regid=%[1]s --init-groups %[2]s/postgres -D /srv/data "$@" </dev/null >>/srv/server.log 2>&1 &
	;;
stop)
	! runs || kill -INT "$pid"
	while runs; do sleep 0.05; done
	;;
esac
`

func (p postgreSQL) furnish(dir string, n lab.Node) error {
	const script = `install -d -o "$1" -g "$1" "$0/run" && chown -R "$1:$1" "$0/data" && chmod -R go= "$0/data"`
	err := errors.Join(
		os.WriteFile(filepath.Join(dir, "data/postgresql.conf"), fmt.Appendf(nil, postgreSQLSettings, n.Name, p.more), 0o600),
		os.WriteFile(filepath.Join(dir, "data/pg_hba.conf"), []byte("local all,replication all trust\nhost all all all trust\nhost replication reader all trust\n"), 0o600),
		os.WriteFile(filepath.Join(dir, "server"), fmt.Appendf(nil, postgreSQLControl, postgres.Owner(), p.programs()), 0o755))
	out, failed := exec.Command("sh", "-c", script, dir, postgres.Owner()).CombinedOutput()
	if failed != nil {
		err = errors.Join(err, fmt.Errorf("%w: %s", failed, out))
	}
	return err
}

func (postgreSQL) promise() string {
	return "wal_log_hints = on\nrestart_after_crash = off\nwal_keep_size = 64MB\nwal_receiver_timeout = 10s\nwal_retrieve_retry_interval = 500ms"
}

// optional has the archive in a directory that a scenario links to one that the machines share.
func (postgreSQL) optional(o options) (settings string) {
	if o.fewPlaces {
		settings += "\nmax_connections = 30"
	}
	if o.names {
		settings += "\nlog_hostname = on"
	}
	if o.logical {
		settings += "\nwal_level = logical"
	}
	if o.archive {
		settings += `
archive_mode = on
archive_command = 'test -f /srv/archive/%f || { cp %p /srv/archive/%f.part && mv /srv/archive/%f.part /srv/archive/%f; }'
restore_command = 'cp /srv/archive/%f %p 2>/dev/null'`
	}
	if o.production {
		settings += connectionLimit + pgBackRestSettings
	}
	if o.size > 0 || o.measured {
		settings += "\nshared_buffers = 256MB\nmax_wal_size = 1GB"
	}
	if o.measured {
		settings += fmt.Sprintf("\nshared_buffers = %dMB\nmin_wal_size = 80MB", bufferMiB(o.size))
	}
	return settings
}

func (p postgreSQL) readLog(_ *bed, _, dir string) []string {
	return []string{p.programs() + "/pg_receivewal", "--host=" + lab.VIP.String(), "--username=reader", "--synchronous", "--no-loop", "--directory=" + dir}
}

// followAndAnswer takes the name that the primary waits for, like a replica whose settings were
// copied from the standby.
func (p postgreSQL) followAndAnswer(b *bed, primary string) []string {
	b.t.Helper()
	var name string
	b.await("the primary waits for a standby", func() bool {
		var err error
		name, err = b.do(primary, "SELECT application_name FROM pg_stat_replication WHERE sync_state IN ('sync', 'quorum')")
		return err == nil
	})
	return p.copyFrom(lab.VIP, name)
}

func (postgreSQL) copyFrom(source netip.Addr, name string) []string {
	return []string{fmt.Sprintf("ALTER SYSTEM SET primary_conninfo = 'host=%s user=reader application_name=%s'", source, name),
		"ALTER SYSTEM SET primary_slot_name = ''", "SELECT pg_reload_conf()"}
}

func (postgreSQL) mapping() string {
	return "kind: postgresql, socket: /srv/run, data: /srv/data, username: postgres"
}

func (postgreSQL) port() string    { return "5432" }
func (postgreSQL) socket() string  { return "run/.s.PGSQL.5432" }
func (postgreSQL) pidFile() string { return "data/postmaster.pid" }
func (postgreSQL) logFile() string { return "server.log" }
func (postgreSQL) aloneOptions() []string {
	return []string{"-c", "listen_addresses=", "-c", "synchronous_standby_names="}
}

func (p postgreSQL) open(user string, dial dialer) *sql.DB {
	c, err := pgx.ParseConfig("host=server sslmode=disable dbname=postgres")
	if err != nil {
		panic(err) // of a constant
	}
	if c.User = user; user == "root" {
		c.User = "postgres"
	}
	c.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol
	c.RuntimeParams["search_path"] = "shop"
	c.LookupFunc = func(context.Context, string) ([]string, error) { return []string{"server"}, nil }
	c.DialFunc = func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	return openDB(stdlib.GetConnector(*c), p.crowded)
}

func (p postgreSQL) say(what phrase) []string {
	return map[phrase][]string{
		accounts: {
			"SELECT pg_promote()", "CREATE ROLE app LOGIN", "CREATE ROLE reader LOGIN REPLICATION", "CREATE SCHEMA shop", "GRANT USAGE ON SCHEMA shop TO app",
			// Without a unique key, a row that is applied twice is there twice.
			"CREATE TABLE shop.orders (id bigint NOT NULL)", "CREATE INDEX ON shop.orders (id)", "CREATE TABLE shop.odd (id int PRIMARY KEY)",
			"GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN SCHEMA shop TO app",
		},
		whoAreYou:    {"SELECT coalesce(current_setting('lab.node', true), current_setting('cluster_name'))"}, // Patroni sets cluster_name
		waitAndOpen:  {"ALTER SYSTEM SET synchronous_standby_names = 'by_hand'", "SELECT pg_reload_conf()"},
		closed:       {"SELECT (pg_is_in_recovery() OR current_setting('listen_addresses') = '')::int"},
		holdApplier:  {"SELECT pg_wal_replay_pause()"},
		freeApplier:  {"SELECT pg_wal_replay_resume()"},
		bounceCopy:   {"SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE backend_type = 'walreceiver'"},
		spoilPrimary: {"INSERT INTO shop.odd VALUES (1)"},
		slowRead:     {"SELECT pg_sleep(60) FROM shop.orders"},
		backup:       {"SELECT pg_backup_start('test')", "SELECT pg_sleep(60)"},
		prepare:      {"BEGIN", "INSERT INTO shop.odd VALUES (5)", "PREPARE TRANSACTION 'x'"},
		settle:       {"COMMIT PREPARED 'x'"},
		waitOff:      {"ALTER SYSTEM SET synchronous_standby_names = ''", "SELECT pg_reload_conf()"},
		waitBriefly:  {"ALTER SYSTEM SET synchronous_commit = local", "SELECT pg_reload_conf()"}, // it has no time-out
		slowWrite:    {"BEGIN", "INSERT INTO shop.odd VALUES (2)", "SELECT pg_sleep(60)"},
		secretWrite:  {"INSERT INTO shop.odd VALUES (" + secretValue + ")"},
		purgeLogs: {"ALTER SYSTEM SET wal_keep_size = 0", "ALTER SYSTEM SET max_slot_wal_keep_size = 0", "SELECT pg_reload_conf()", "SELECT pg_switch_wal()", "CHECKPOINT",
			"SELECT pg_sleep(1)", "SELECT pg_switch_wal()", "CHECKPOINT", // the checkpointer reads the settings a little later
			// Otherwise any later checkpoint would remove what a new copy needs, too.
			"ALTER SYSTEM SET wal_keep_size = '64MB'", "ALTER SYSTEM SET max_slot_wal_keep_size = '1GB'", "SELECT pg_reload_conf()"},

		copyByHand:      p.copyFrom(lab.Nodes[0].Addr, "by_hand"),
		stopAnswering:   {"ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()"},
		delayApplier:    {"ALTER SYSTEM SET recovery_min_apply_delay = '1h'", "SELECT pg_reload_conf()"},
		lockHeartbeat:   {"BEGIN", "ALTER SEQUENCE solevip.heartbeat CACHE 1", "SELECT pg_sleep(120)"},
		blockApplier:    {"ALTER SYSTEM SET max_standby_streaming_delay = -1", "SELECT pg_reload_conf()", "BEGIN", "LOCK shop.odd IN ACCESS SHARE MODE", "SELECT pg_sleep(60)"},
		meetBlock:       {"BEGIN", "LOCK shop.odd", "COMMIT"},
		syncOff:         {"ALTER SYSTEM SET fsync = off", "SELECT pg_reload_conf()"},
		syncOn:          {"ALTER SYSTEM SET fsync = on", "SELECT pg_reload_conf()"},
		synced:          {"SELECT current_setting('fsync')::bool::int"},
		clientsDontWait: {"ALTER ROLE ALL SET synchronous_commit = local"},
		rotateLog:       {"SELECT pg_walfile_name(pg_switch_wal())"},
		heartbeatNumber: {"SELECT last_value FROM solevip.heartbeat"},
	}[what]
}

// refuses: the server is a standby, or starts or stops, or nobody listens.
func (postgreSQL) refuses(err error) bool {
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		return answer.Code == "25006" || answer.Code == "57P03"
	}
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, os.ErrNotExist)
}
