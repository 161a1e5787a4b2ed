package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/internal/problem"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// likeOraclesRPM gives Debian's MySQL the layout of Oracle's and Percona's .rpm: one option file that
// includes no directory, the socket among the data, and a unit that fills an empty data directory.
const likeOraclesRPM = `systemctl disable --now mysql
rm -r /etc/mysql /usr/lib/systemd/system/mysql.service
mkdir /etc/my.cnf.d
printf '%s\n' '#!/bin/sh' \
	'[ -d /var/lib/mysql/mysql ] || mysqld --initialize --user=mysql --innodb-flush-method=nosync' >/usr/bin/prepare
chmod +x /usr/bin/prepare
install -o mysql -g mysql -m 640 /dev/null /var/log/mysqld.log
printf '%s\n' [client] socket=/var/lib/mysql/mysql.sock [mysqld] datadir=/var/lib/mysql loose_mysqlx=OFF \
	socket=/var/lib/mysql/mysql.sock log-error=/var/log/mysqld.log pid-file=/run/mysqld/mysqld.pid >/etc/my.cnf
printf '%s\n' [Unit] After=network.target [Service] Type=notify User=mysql Group=mysql TimeoutSec=0 \
	ExecStartPre=+/usr/bin/prepare ExecStart=/usr/sbin/mysqld Restart=on-failure RestartPreventExitStatus=1 \
	RuntimeDirectory=mysqld Environment=MYSQLD_PARENT_PID=1 LimitNOFILE=10000 \
	[Install] WantedBy=multi-user.target >/usr/lib/systemd/system/mysqld.service
systemctl daemon-reload
systemctl enable --now mysqld`

func TestOraclesLayout(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MySQL))
	t.Parallel()
	e := engineOf(nspawn.MySQL)
	e.unit = "mysqld.service"
	e.createShop += `
		mysql shop -e 'create table ticks (n int auto_increment primary key);
			create event tick on schedule every 1 second do insert into ticks values ()'`
	playInOrder(t, newSite(t, e), []namedStep{
		{"set-up", func(s *site) {
			s.must(s.onAll(s.members, likeOraclesRPM))
			s.protectDatabase()
			s.expectLateScheduler()
		}},
		{"a tool restores my.cnf", (*site).restoreMainOptionFile},
		{"the standby gets an empty disk", (*site).emptyStandbysDisk},
		{"events run on the new primary", func(s *site) {
			s.switchOver()
			s.awaitEvent()
		}},
		{"events run after a restart of that server", func(s *site) {
			rebuilt := s.awaitPair().primary
			s.switchOver()
			s.run(rebuilt, "systemctl restart mysqld")
			s.switchOver()
			s.awaitEvent()
		}},
	})
}

func (s *site) awaitEvent() {
	primary, count := s.awaitPair().primary, s.engine.sql("select count(*) from ticks")
	before := s.run(primary, count)
	s.await("an event", func() error { return s.onAll([]string{primary}, "test $("+count+") -gt "+before) })
}

// expectLateScheduler wants each server to start without the scheduler, and to turn it on afterwards.
func (s *site) expectLateScheduler() {
	s.must(s.onAll(s.members, `my_print_defaults mysqld | grep -x -e --event_scheduler=OFF
		mysql -NB -e 'select * from performance_schema.persisted_variables' | grep -P '^event_scheduler\tON'`))
}

// awaitProblem waits until a node reports a problem about a member that names a command.
func (s *site) awaitProblem(at, member string, code problem.Code, command string) {
	s.t.Helper()
	s.await(fmt.Sprintf("%s reports %s", at, code), func() error {
		all := s.statusAt(at).Problems
		if !slices.ContainsFunc(all, func(p problem.Problem) bool {
			return p.Code == code && p.Node == member && strings.Contains(p.String(), command)
		}) {
			return fmt.Errorf("%+v", all)
		}
		return nil
	})
}

func (s *site) restoreMainOptionFile() {
	s.mayInit = true
	primary := s.awaitPair().primary
	// The line outlasts db detach, which removes the file.
	s.run(primary, "mv /etc/my.cnf.d /etc/away; mysqld --user=mysql --validate-config; mv /etc/away /etc/my.cnf.d")
	s.run(primary, "sed -i /include/d /etc/my.cnf")
	s.awaitProblem(primary, primary, problem.WritableReplica, "solevip db init orders")
	s.confirm(primary, "solevip db init orders")
	s.expectLateScheduler()
	s.awaitNoProblem()
}

func (s *site) emptyStandbysDisk() {
	const rebuild = "solevip db rebuild orders"
	standby := s.awaitPair().standby
	s.run(standby, "systemctl stop mysqld; find /var/lib/mysql -mindepth 1 -delete; systemctl start mysqld")
	for _, node := range []string{standby, "arb"} {
		s.awaitProblem(node, standby, problem.LoginsRefused, rebuild)
		s.t.Log(s.run(node, "solevip status || true"))
	}
	s.confirm(standby, rebuild)
	s.awaitPair()
	// The operator's persisted choice went with the disk. A promotion takes over the previous primary's.
	s.run(standby, "mysql -NB -e 'select @@event_scheduler' | grep -x OFF")
}

// TestDBProbeLogsInByPAM has MariaDB ask for a system user's password, in its own way and in MySQL's.
func TestDBProbeLogsInByPAM(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MariaDB))
	t.Parallel()
	newSite(t, engineOf(nspawn.MariaDB)).play(t, func(s *site) {
		s.run("db1", `dpkg-deb --extract /mnt/solevip_test.deb .; useradd ann; echo ann:right | chpasswd
			mariadb -e "install soname 'auth_pam'; create database shop;
				grant all on shop.* to ann@localhost identified via pam"`)
		const allow = "?enable-cleartext-plugin=1"
		for _, cleartext := range []string{"OFF", "ON"} {
			s.run("db1", `printf '%s\n' [mariadbd] pam_use_cleartext_plugin=`+cleartext+` >/etc/mysql/conf.d/pam.cnf
				systemctl restart mariadb`)
			for _, row := range []struct {
				password, params string
				works            bool
				says             string
			}{
				{"right", allow, true, "missing:"},
				{"wrong", allow, false, "Access denied"},
				{"right", "", false, allow[1:]},
			} {
				out, err := s.try("db1", fmt.Sprintf("MYSQL_PWD=%s usr/sbin/solevip db probe --duration 1s "+
					"--timeout 30s 'mysql://ann@127.0.0.1/shop%s'", row.password, row.params))
				if (err == nil) != row.works || !strings.Contains(out, row.says) {
					s.t.Errorf("with cleartext %s and %+v: %v\n%s", cleartext, row, err, out)
				}
			}
		}
	})
}
