package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestMajorUpgradeOfMariaDB(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.NewMariaDB))
	t.Parallel()
	u := rollingUpgrade{from: "10.11", to: "11.8", install: func(s *site, node string) { s.run(node, installDebian13) }}
	threeMembers.newSite(t, engineOf(nspawn.MariaDB), nspawn.NewMariaDB).playUpgrade(t, u.to, func(*site) {}, u.play)
}

// installMySQL gives conda-forge's MySQL 8.0 the paths, user and kind of unit that packages give it.
// No Debian release has packages of 8.0 or 8.4.
const installMySQL = `ln -s /mnt/mysql-8.0 /opt/mysql
for program in mysql mysqlbinlog my_print_defaults; do ln -s /opt/mysql/bin/$program /usr/bin; done
ln -s /opt/mysql/bin/mysqld /usr/sbin
useradd --system --user-group mysql
install -d -o mysql -g mysql -m 750 /var/lib/mysql /var/lib/mysql-files /var/log/mysql
mkdir -p /etc/mysql/mysql.conf.d
echo '!includedir /etc/mysql/mysql.conf.d/' >/etc/mysql/my.cnf
printf '%s\n' [client] socket=/run/mysqld/mysqld.sock [mysqld] user=mysql basedir=/opt/mysql datadir=/var/lib/mysql \
	socket=/run/mysqld/mysqld.sock log_error=/var/log/mysql/error.log secure_file_priv=/var/lib/mysql-files \
	loose_mysqlx=OFF >/etc/mysql/mysql.conf.d/mysqld.cnf
printf '%s\n' [Unit] After=network.target [Service] Type=notify User=mysql Group=mysql ExecStart=/usr/sbin/mysqld \
	TimeoutSec=infinity Restart=on-failure RestartPreventExitStatus=1 RuntimeDirectory=mysqld LimitNOFILE=10000 \
	Environment=MYSQLD_PARENT_PID=1 [Install] WantedBy=multi-user.target >/lib/systemd/system/mysql.service
mysqld --initialize-insecure --innodb-flush-method=nosync
systemctl enable --now mysql`

func TestMajorUpgradeOfMySQL(t *testing.T) {
	tier.Long(t)
	cache, _ := os.UserCacheDir()
	prefix := filepath.Join(cache, "solevip/mysql-")
	u := rollingUpgrade{from: "8.0", to: "8.4", install: (*site).installMySQL84}
	need.Available(t, nspawn.Available(nspawn.None))
	needPrefix(t, prefix+u.from, "setup-mysql.sh "+u.from)
	needPrefix(t, prefix+u.to, "setup-mysql.sh "+u.to)
	t.Parallel()
	pairAndArbiter.newBareSite(t, engineOf(nspawn.MySQL)).playUpgrade(t, u.to, func(s *site) {
		s.shareDirectory(prefix+u.from, "mysql-"+u.from)
		s.shareDirectory(prefix+u.to, "mysql-"+u.to)
		s.must(s.onAll(s.members, installMySQL))
	}, u.play)
}

// installMySQL84 suspends the server while it upgrades its data, to stand in for a large database.
func (s *site) installMySQL84(node string) {
	s.run(node, `systemctl stop mysql; ln -sfn /mnt/mysql-8.4 /opt/mysql; : >/var/log/mysql/error.log
		systemctl start --no-block mysql
		until grep -q 'Server upgrade from' /var/log/mysql/error.log; do sleep 0.1; done
		systemctl kill --kill-whom=main --signal=STOP mysql`)
	s.says(node, "solevip db status", "database-server-silent")
	for _, other := range s.nodes {
		if out, _ := s.try(other, "solevip status || true; solevip db status"); strings.Contains(out, "kill -9") {
			s.t.Errorf("%s advises to kill a server that upgrades its data:\n%s", other, out)
		}
	}
	s.run(node, "systemctl kill --kill-whom=main --signal=CONT mysql; systemctl start mysql")
	s.await("the upgraded server streams", func() error {
		out, _ := s.try(s.third(s.members[0], s.members[1]), "solevip status")
		if strings.Contains(out, "can take over") && strings.Contains(out, "database-server-silent") {
			s.t.Errorf("the status contradicts itself:\n%s", out)
		}
		return s.onAll([]string{node}, "solevip db status | grep streaming")
	})
}

// rollingUpgrade follows docs/mysql.md.
type rollingUpgrade struct {
	from, to string
	install  func(s *site, node string) // replaces the server's programs, and restarts it
}

// play has the group prefer db1, so a failback would return it to the old version.
func (u rollingUpgrade) play(s *site) {
	steps := manual.Blocks(s.t, "docs/mysql.md", majorUpgrade, "sh", 4)
	upgrade := func(node string) {
		u.install(s, node)
		if s.engine.kind == nspawn.MariaDB {
			s.run(node, steps[0])
		}
		s.says(node, steps[1], "version "+u.to)
	}
	s.must(s.onAll(s.nodes, `sed -i '/^  orders:/a\    preempt: true\n    preempt_delay: 2s' /etc/solevip/solevip.yaml
		solevip reload`))
	first := s.awaitPair()
	for _, node := range s.replicas("db1") {
		upgrade(node)
		s.says(node, steps[1], "can take over")
		if p := s.awaitPair(); p.epoch != first.epoch {
			s.t.Fatalf("the upgrade of %s moved the group from %+v to %+v", node, first, p)
		}
		s.says("db1", steps[1], "database-versions-differ")
		if out := s.run(node, steps[1]); strings.Contains(out, "db init") {
			s.t.Errorf("the manual has no db init here:\n%s", out)
		}
	}
	s.t.Log(s.run("db2", "solevip db rebuild orders --yes")) // a server upgrades the copy of an older primary
	moves := 1
	if s.awaitPair().standby != "db2" { // a failback follows, to the better of the upgraded members
		moves++
	}
	s.run("db1", s.engine.sql("create table mixed (name varchar(9) primary key); insert into mixed values (1)"))

	s.run("db1", steps[2])
	s.await("the switchover", func() error {
		return s.onAll([]string{"db1"}, s.engine.sql(s.engine.isReadOnly)+" | grep -x 1")
	})
	s.awaitWrites()
	for _, command := range []string{"solevip db rebuild orders --dry-run", "solevip db rebuild orders"} {
		s.refuses("db1", command, u.from, u.to)
	}
	s.run("db1", "systemctl stop "+s.engine.unit) // now only the base backup tells the primary's version
	s.refuses("db1", "solevip db rebuild orders", u.from, u.to)
	s.run("db1", "systemctl start "+s.engine.unit)
	upgrade("db1")
	s.awaitWrites()
	if g := s.statusAt("db1").Groups[0]; g.Holder != "db2" || g.Epoch != first.epoch+uint64(moves) {
		s.t.Fatalf("%s holds the group in epoch %d, want db2 after %d moves since %+v", g.Holder, g.Epoch, moves, first)
	}

	s.run("db1", steps[3])
	s.says("db1", steps[1], "orders is up on db1")
	s.must(s.onAll(s.nodes, "sed -i /preempt/d /etc/solevip/solevip.yaml; solevip reload"))
}
