package systemd

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// migration is a site that follows docs/migrating.md.
type migration struct {
	*site
	functions string // that the page has defined in the shell
}

func newMigration(t *testing.T, kind, from nspawn.Database) *migration {
	need.Available(t, errors.Join(nspawn.Available(kind), nspawn.Available(from)))
	t.Parallel()
	return &migration{site: newSite(t, engineOf(kind), from)}
}

func (m *migration) reportFailure(since time.Time) {
	if m.t.Failed() {
		m.report(since)
		for _, node := range members {
			m.t.Log(m.journal(node, "--lines=30", "--unit=patroni*", "--unit=keepalived*"))
		}
	}
}

func (m *migration) blocks(heading string, want int) []string {
	return manual.Blocks(m.t, "docs/migrating.md", heading, "sh", want)
}

// install starts the client, and then solevip with the spare address.
func (m *migration) install(flags string) {
	steps := manual.FencedPair(m.t, databaseFlag, " --database "+string(m.engine.kind),
		"--vip 10.0.0.100/24", "--vip 10.0.0.101/24")
	steps.Install += flags
	m.client = startClient(m.lab, m.engine)
	m.awaitWrites()
	m.unnoticed(func() { m.initAndInstall(steps) })
}

// follow types a step. Afterwards the client must write, and only db1 may be writable or have the VIP.
func (m *migration) follow(step string) {
	m.t.Helper()
	m.confirm(nspawn.Client, m.functions+"\n"+step)
	m.awaitWrites()
	m.expectRows("db1")
	if m.run("db2", "ip -o address show to "+address) != "" {
		m.t.Fatal("db2 has the VIP")
	}
	if m.run("db2", m.engine.sql(strings.Replace(m.engine.isReadOnly, "super_", "", 1))) != "1" {
		m.t.Fatal("db2 is writable")
	}
}

// unnoticed checks that no write of the client fails meanwhile.
func (m *migration) unnoticed(do func()) {
	m.t.Helper()
	failed := func() (int, error) {
		m.awaitWrites()
		_, rows, err := m.client.progress()
		return rows[len(rows)-1] - len(rows), err
	}
	before, _ := failed()
	do()
	if after, err := failed(); after != before {
		m.t.Errorf("%d writes failed: %v", after-before, err)
	}
}

func (m *migration) followUnnoticed(step string) {
	m.t.Helper()
	m.unnoticed(func() { m.follow(step) })
}

func (m *migration) initRefuses(node, flags, reason string) {
	m.t.Helper()
	out, err := m.try(node, "solevip db init orders --yes "+flags)
	if m.t.Log(out); err == nil || !strings.Contains(out, reason) {
		m.t.Fatalf("db init on %s ended with %v, want a refusal with %q", node, err, reason)
	}
}

// switchOverAndBack types the last step, and returns the primary to db1.
func (m *migration) switchOverAndBack(step string) {
	for range 2 {
		before := m.awaitPair()
		m.t.Log(m.run(before.primary, "solevip db status"))
		m.run(nspawn.Client, step)
		m.expectOneMove(before)
	}
	if cuts := m.powerCuts(); cuts > 0 {
		m.t.Errorf("the power was cut %d times", cuts)
	}
}

// awaitReplica waits until db2 has every row that is acknowledged by now.
func (m *migration) awaitReplica() {
	m.t.Helper()
	_, rows, _ := m.client.progress()
	query := m.engine.sql(fmt.Sprint("select n from t where n = ", rows[len(rows)-1]))
	m.await("db2 replicates", func() error { return m.onAll([]string{"db2"}, query+" | grep .") })
}

func TestMigrationFromKeepalived(t *testing.T) {
	tier.Long(t)
	const semiSync = "rpl_semi_sync_master_enabled = ON\nrpl_semi_sync_slave_enabled = ON\nrpl_semi_sync_master_timeout = 1000\n"
	for _, row := range []struct {
		name     string
		kind     nspawn.Database
		settings string
		gtids    []int // the blocks of step 2
		restarts bool
	}{
		{"mariadb-default", nspawn.MariaDB, "", []int{3, 4}, true},
		{"mariadb-semisync", nspawn.MariaDB, semiSync + "log_slave_updates", []int{3}, false},
		{"mysql", nspawn.MySQL, "gtid_mode = OFF\nenforce_gtid_consistency = OFF", []int{2}, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := newMigration(t, row.kind, nspawn.Keepalived)
			defer m.reportFailure(time.Now())
			steps := m.blocks("From a keepalived dual-master pair", 9)
			m.functions = steps[0]
			m.makeDualMaster(row.settings)
			m.install(" --force")
			m.initRefuses("db1", "", "dual-master")
			m.followUnnoticed(steps[1])
			if row.kind == nspawn.MySQL {
				m.initRefuses("db1", "", "gtid_mode is OFF")
			}
			for _, n := range row.gtids {
				m.followUnnoticed(steps[n])
			}
			if row.restarts {
				m.follow(steps[5])
			} else {
				m.followUnnoticed(steps[5])
			}
			m.awaitReplica()
			m.follow(steps[6])
			m.followUnnoticed(steps[7])
			m.switchOverAndBack(steps[8])
			m.follow(m.blocks("Back to keepalived", 1)[0])
			m.awaitReplica()
		})
	}
}

// makeDualMaster makes two writable servers that replicate from each other by position. Both have
// written, as after an earlier failover.
func (m *migration) makeDualMaster(settings string) {
	dir, reset := "mariadb", "RESET MASTER"
	change := "CHANGE MASTER TO MASTER_HOST = '%s', MASTER_USER = 'repl', MASTER_PASSWORD = 'repl', MASTER_USE_GTID = no"
	if m.engine.kind == nspawn.MySQL {
		dir, reset = "mysql", "RESET BINARY LOGS AND GTIDS"
		change = "CHANGE REPLICATION SOURCE TO SOURCE_HOST = '%s', SOURCE_USER = 'repl', SOURCE_PASSWORD = 'repl', SOURCE_SSL = 1, SOURCE_AUTO_POSITION = 0"
	}
	for n, node := range members {
		m.run(node, fmt.Sprintf(`echo '[mysqld]
server_id = %d
auto_increment_offset = %[1]d
auto_increment_increment = 2
log_bin = mysql-bin
bind_address = 0.0.0.0
%s' >/etc/mysql/%s.conf.d/pair.cnf
			systemctl restart %s
			mysql -e "create user repl identified by 'repl'; grant replication slave on *.* to repl; %s"`, n+1, settings, dir, m.engine.unit, reset))
	}
	for node, source := range map[string]string{"db1": "10.0.0.6", "db2": "10.0.0.5"} {
		m.run(node, `mysql -e "`+fmt.Sprintf(change, source)+`; START REPLICA"`)
	}
	m.run("db2", m.engine.createShop)
	for n, node := range members {
		m.run(node, fmt.Sprintf(`echo 'vrrp_instance orders {
				interface eth0
				virtual_router_id 51
				priority %d
				virtual_ipaddress {
					%s/24
				}
			}' >/etc/keepalived/keepalived.conf
			systemctl enable --now keepalived`, 150-50*n, address))
		m.await("db1 has the VIP", func() error { return m.onAll(members[:1], "ip address | grep "+address) })
	}
}

func TestMigrationFromPatroni(t *testing.T) {
	tier.Long(t)
	m := newMigration(t, nspawn.PostgreSQL, nspawn.Patroni)
	defer m.reportFailure(time.Now())
	steps := m.blocks("From Patroni", 7)
	m.makePatroni()
	m.install("")
	m.initRefuses("db1", "", "managed by Patroni")
	m.followUnnoticed(steps[0])
	m.initRefuses("db1", "", "started by Patroni")
	m.follow(steps[1])
	m.followUnnoticed(steps[2])
	m.awaitReplica()
	m.follow(steps[3])
	m.followUnnoticed(steps[4])
	m.awaitPair()
	m.await("Patroni's slot is reported", func() error { return m.onAll(members[:1], "solevip db status | grep 'slot db2 retains WAL'") })
	m.followUnnoticed(steps[5])
	m.await("the slots and their copies are gone", func() error {
		const count = "select count(*) from pg_replication_slots where slot_name !~ $$^solevip$$"
		return m.onAll(members, m.engine.sql(count)+" | grep -x 0")
	})
	m.switchOverAndBack(steps[6])
	m.reboot("db2") // Patroni's clusters don't start at boot
	m.awaitPair()

	// Patroni's lines in postgresql.conf name a standby and a slot that no longer exist.
	detach, rest, _ := strings.Cut(m.blocks("Back to Patroni", 1)[0], "\n")
	m.followUnnoticed(detach)
	m.awaitReplica()
	m.follow(rest)
	m.awaitPatroniStandby()
	m.awaitReplica()
}

// makePatroni makes a cluster in synchronous mode with Debian's tools. etcd runs on the arbiter.
func (m *migration) makePatroni() {
	m.run("arb", `dpkg-deb -x /var/cache/apt/archives/etcd-server_*.deb etcd
		systemd-run /root/etcd/usr/bin/etcd --data-dir /root/etcd/data --enable-v2 --listen-client-urls http://10.0.0.7:2379 --advertise-client-urls http://10.0.0.7:2379`)
	for _, node := range members {
		m.run(node, `pg_dropcluster --stop 15 main
			printf 'etcd:\n  host: 10.0.0.7:2379\n' >/etc/patroni/dcs.yml
			pg_createconfig_patroni --vip=`+address+` 15 main
			sed -i 's/^#\(    synchronous_mode:\) false/\1 true/; s/loop_wait: 10/loop_wait: 2/; s/^#\(      - host \)/\1/' /etc/patroni/15-main.yml
			systemctl enable --now patroni@15-main vip-manager@15-main`)
		m.await("db1 leads", func() error { return m.onAll(members[:1], "curl -fsS http://10.0.0.5:8008/primary") })
	}
	create, _, _ := strings.Cut(m.engine.createShop, "echo 'host") // Patroni writes pg_hba.conf
	m.run("db1", create)
	m.awaitPatroniStandby()
}

func (m *migration) awaitPatroniStandby() {
	m.t.Helper()
	// A base backup would wait minutes for a spread checkpoint.
	query := m.engine.sql("checkpoint; select application_name from pg_stat_replication where sync_state = $$sync$$")
	m.await("db2 is Patroni's synchronous standby", func() error { return m.onAll(members[:1], query+" | grep -x db2") })
}
