package db_test

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/mysqld"
	"github.com/solevip/solevip/test/kit/tier"
)

// shortMySQL are the scenarios that make test-lab plays with MySQL, which is slow to start: a power
// cut, and those in which it differs most.
var shortMySQL = []string{"01", "04", "13", "21", "25"}

// TestMySQL plays the scenarios with it.
func TestMySQL(t *testing.T) {
	tier.Lab(t)
	t.Parallel()
	for _, s := range scenarios {
		if !*all && !slices.Contains(shortMySQL, s.name[:2]) {
			continue
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			s.name, s.o.mysql = s.name+" (MySQL)", true
			newBed(t, builtIn{}, s.o).mustKeep(s)
		})
	}
}

// TestMySQLUnit runs the commands that the server's unit runs before a start and a stop.
func TestMySQLUnit(t *testing.T) {
	tier.Long(t)
	if !*all {
		tier.Skip(t, tier.Elsewhere, "make test-db plays it")
	}
	t.Parallel()
	b := newBed(t, builtIn{}, options{mysql: true, alone: "20s"})
	b.mustKeep(scenario{name: "started and stopped by its unit (MySQL)", befall: func(b *bed, primary, standby string) {
		b.must(b.Cut(lab.Between(primary, standby)...))
		time.Sleep(2 * time.Second)
		b.must(b.PowerOff(primary))
		b.must(b.Heal())
		b.takenBy(standby)
		b.mustAsk(standby, "maintenance", "on", "--reason", "the daemon is not to start the server")
		b.must(b.PowerOn(primary))
		b.await("db role cuts the binary log", func() bool {
			_, err := b.ask(primary, "db", "role", group)
			saved, _ := filepath.Glob(b.file(primary, "data-extra-*.binlog"))
			return err == nil && len(saved) == 1
		})
		b.mustAsk(standby, "maintenance", "off")
		b.whole()
		b.catchesUp(standby, primary) // a switchover to a replica with a backlog is refused

		if out := b.mustAsk(standby, "db", "leave", group, "--stopping"); !strings.Contains(out, standby+" -> "+primary) {
			t.Errorf("the group was not handed over: %s", out)
		}
		b.takenBy(primary)
		s, err := b.Status(t.Context(), standby)
		b.must(err)
		b.must(b.SignalDaemon(standby, syscall.SIGKILL))
		b.must(b.command(standby, "db", "leave", group, "--stopping", "--config", s.Configuration.File, "--node", standby))
		b.stopServer(standby)
	}})
}

// mySQL has MariaDB's protocol, and most of its statements.
type mySQL struct{ mariaDB }

func (mySQL) missing() error {
	_, err := mysqld.Root()
	return err
}

func (mySQL) programs() string { return filepath.Join(workshop, "mysql") }

func (m mySQL) install(dir string) error {
	if err := mysqld.Install(m.programs()); err != nil {
		return err
	}
	return mysqld.Initialize(dir)
}

// mySQLSettings leave all that the promise rests on to db init.
const mySQLSettings = `[mysqld]
datadir = /srv/data
tmpdir = /srv
socket = /srv/mysqld.sock
pid_file = /srv/mysqld.pid
port = %s
skip_name_resolve
read_only = ON
general_log_file = %s
server_id = %d
%s`

// mySQLControl does what a unit of systemd does, with solevip's drop-in.
const mySQLControl = `#!/bin/sh
# start [OPTIONS] | stop [COMMAND THAT RUNS FIRST]
set -eu
pid=$(cat /srv/mysqld.pid 2>/dev/null || true)
runs() { [ "/proc/$pid/cwd" -ef /srv/data ]; }
stage=$1
shift
case $stage in
start)
	! runs || exit 0
	rm -f /srv/mysqld.sock.lock
	[ ! -e /srv/hosts ] || mount --bind /srv/hosts /etc/hosts
	setsid %s/mysqld --defaults-file=/srv/my.cnf "$@" </dev/null >>/srv/mysqld.log 2>&1 &
	;;
stop)
	! runs || "$@" || kill -9 "$pid" || true
	! runs || kill "$pid" || true
	while runs; do sleep 0.05; done
	;;
esac
`

func (m mySQL) furnish(dir string, n lab.Node) error {
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "my.cnf"), fmt.Appendf(nil, mySQLSettings, m.port(), n.Name, n.Priority, mysqld.Small+m.more), 0o644),
		os.WriteFile(filepath.Join(dir, "server"), fmt.Appendf(nil, mySQLControl, m.programs()), 0o755))
}

func (mySQL) promise() string        { return "" }
func (mySQL) port() string           { return "3307" }
func (mySQL) aloneOptions() []string { return []string{"--skip-networking"} }

func (m mySQL) mapping() string {
	return "kind: mysql, socket: /srv/mysqld.sock, data: /srv/data, port: " + m.port()
}

func (m mySQL) readLog(b *bed, primary, dir string) []string {
	return []string{m.programs() + "/mysqlbinlog", "--no-defaults", "--read-from-remote-server", "--host=" + lab.VIP.String(), "--port=" + m.port(), "--user=reader",
		"--raw", "--stop-never", "--connection-server-id=" + b.newServerID(), "--result-file=" + dir + "/", b.newestBinaryLog(primary)}
}

func (m mySQL) followAndAnswer(b *bed, _ string) []string {
	return slices.Concat([]string{"STOP REPLICA", "SET GLOBAL server_id = " + b.newServerID(), "SET GLOBAL rpl_semi_sync_replica_enabled = ON"}, m.copyFrom(lab.VIP))
}

func (m mySQL) copyFrom(source netip.Addr) []string {
	return []string{fmt.Sprintf("CHANGE REPLICATION SOURCE TO source_host = '%s', source_port = %s, source_user = 'reader', source_password = '', source_auto_position = 1",
		source, m.port()), "START REPLICA"}
}

func (m mySQL) say(what phrase) []string {
	filter := func(tables string) []string {
		return []string{"STOP REPLICA SQL_THREAD", "CHANGE REPLICATION FILTER REPLICATE_WILD_IGNORE_TABLE = (" + tables + ")", "START REPLICA SQL_THREAD"}
	}
	switch what {
	case accounts:
		return m.mariaDB.say(what)
	case copyByHand:
		return m.copyFrom(lab.Nodes[0].Addr)
	case delayApplier:
		return []string{"STOP REPLICA SQL_THREAD", "CHANGE REPLICATION SOURCE TO source_delay = 3600", "START REPLICA SQL_THREAD"}
	case filterOn:
		return filter("'shop.ord%'")
	case filterOff:
		return filter("")
	case tolerateLogErrors:
		return []string{"SET GLOBAL binlog_error_action = IGNORE_ERROR"}
	}
	words := strings.NewReplacer("SLAVE", "REPLICA", "master", "source", "slave", "replica")
	said := m.mariaDB.say(what)
	for i := range said {
		said[i] = words.Replace(said[i])
	}
	if what == spoilReplica || what == fixReplica || what == secretWrite {
		return slices.Insert(said, 0, "SET GLOBAL super_read_only = OFF")
	}
	return said
}
