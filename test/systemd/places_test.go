package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

const serverRecord = "/var/lib/solevip/server-orders.json"

// secondDataDirectory leaves a copy beside the standby's data, and reboots. The record is removed,
// as on a pair that an earlier release set up.
func (w *week) secondDataDirectory() {
	data, standby := "/var/lib/mysql", w.settled().backup
	if w.engine.kind == nspawn.PostgreSQL {
		data = "/var/lib/postgresql/15/main"
	}
	w.nothingMoves(func() {
		w.run(standby, fmt.Sprintf("systemctl stop %s; cp -a %s %[2]s.old; rm %s; solevip reload", w.engine.unit, data, serverRecord))
		w.reboot(standby)
	})
	w.says(standby, "cat "+serverRecord, data)
	w.run(standby, "rm -r "+data+".old")
}

// says waits until the output of a command has a text, whatever its exit code.
func (s *site) says(node, command, text string) {
	s.t.Helper()
	s.await(command+" says "+text, func() error {
		out, err := s.try(node, command+" 2>&1 || true")
		if !strings.Contains(out, text) {
			return fmt.Errorf("%v: %s", err, out)
		}
		s.t.Logf("%s: %s\n%s", node, command, out)
		return nil
	})
}

// awaitProtected needs no client, which knows only the usual port.
func (s *site) awaitProtected() {
	s.t.Helper()
	s.await("a failover is possible", func() error {
		_, err := s.pairAt("db2")
		if err != nil {
			return err
		}
		return s.onAll(nodes, "solevip status --require-failover")
	})
}

func setDatabase(value string) string {
	return "sed -i 's|^    database:.*|    database: " + value + "|' /etc/solevip/solevip.yaml\n"
}

// placesSite has solevip installed after the commands have run on both members.
func placesSite(t *testing.T, kind nspawn.Database, commands string, steps func(*site)) {
	need.Available(t, nspawn.Available(kind))
	s := newSite(t, engines[slices.IndexFunc(engines, func(e engine) bool { return e.kind == kind })])
	s.play(t, func(s *site) {
		s.must(s.onAll(members, commands))
		s.initAndInstall(manual.FencedPair(t, databaseFlag, " --database "+string(kind)))
		steps(s)
	})
}

// losesItsData checks the daemon of db2 while the data directory is at data.moved.
func (s *site) losesItsData(unit, data string) {
	s.run("db2", fmt.Sprintf("systemctl stop %s; mv %s %[2]s.moved; systemctl restart solevip", unit, data))
	for _, command := range []string{"solevip status", "solevip db status", "solevip doctor", "solevip check --node db2"} {
		s.says("db2", command, "the data directory of "+unit)
	}
	s.says("db1", "solevip db status", "the data directory of "+unit)
	s.run("db2", "solevip reload; if solevip switchover orders --to db2; then exit 1; fi")
	s.run("arb", "systemctl stop solevip")
	s.await("db2 votes", func() error {
		return s.onAll(members[:1], "solevip node standby db2 --reason test; solevip node online db2")
	})
	s.run("arb", "systemctl start solevip")
}

func TestTwoPostgreSQLClusters(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const (
		unit, data  = "postgresql@15-shop", "/var/lib/postgresql/15/shop"
		stateOfMain = `cd /var/lib/postgresql/15/main; cat /etc/postgresql/15/main/*.conf *.conf postmaster.pid | sha256sum
			runuser -u postgres -- psql -p 5432 -Atc '\du' -c '\dn' -c 'select pg_is_in_recovery()'`
	)
	placesSite(t, nspawn.PostgreSQL, "pg_createcluster 15 shop -- --no-sync; systemctl start "+unit+"\n("+stateOfMain+") >/root/main", func(s *site) {
		s.says("db1", "solevip status", "name one in database.unit")
		s.says("db1", "solevip db init orders --yes", "name one in database.unit")
		for key, value := range map[string]string{"port": "5432", "data": "/var/lib/postgresql/15/main", "socket": "/tmp"} {
			s.says("db1", setDatabase("{kind: postgresql, unit: "+unit+", "+key+": "+value+"}")+"solevip db init orders --yes", "database."+key+" is "+value)
		}
		s.must(s.onAll(nodes, setDatabase("{kind: postgresql, unit: "+unit+"}")+"solevip reload"))
		s.run("db1", "solevip db init orders --yes; cd /; runuser -u postgres -- psql -p 5433 -c 'create table t as select 4711'")
		s.run("db2", "solevip db init orders --yes")
		s.awaitProtected()
		s.says("arb", "solevip db status -o json", ":5433")

		// The drop-in alone names the unit, and a wrong key doesn't harm the primary.
		s.says("db1", setDatabase("{kind: postgresql, port: 5432}")+"solevip reload", "was not applied")
		s.must(s.onAll(nodes, setDatabase("postgresql")+"echo damaged >"+serverRecord+"; solevip reload"))
		s.awaitProtected()

		s.losesItsData(unit, data)
		s.run("db2", "pg_conftool 15 shop set data_directory "+data+".moved; systemctl start "+unit)
		s.awaitProtected()
		s.says("db2", "solevip db status", "names another data directory")
		s.run("db2", "solevip db init orders --yes")

		newPort := "pg_conftool 15 shop set port 5440; systemctl restart " + unit
		s.run("db2", newPort)
		s.says("db2", "solevip db init orders --dry-run", "database.port must be the same")
		s.run("db1", newPort)
		s.awaitProtected()
		s.run("db1", "solevip switchover orders")
		s.awaitProtected()
		s.says("db2", "cd /; runuser -u postgres -- psql -p 5440 -c 'table t'", "4711")
		s.must(s.onAll(members, "("+stateOfMain+") | diff - /root/main"))
	})
}

func TestMariaDBWithItsPlaceOnTheCommandLine(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const own, data = "/etc/systemd/system/mariadb.service.d/own.conf", "/var/lib/shop"
	placesSite(t, nspawn.MariaDB, `systemctl disable --now mariadb.socket; systemctl stop mariadb; mv /var/lib/mysql `+data+`; mkdir -p $(dirname `+own+`)
		printf '[Service]\nExecStartPost=\nEnvironment="MYSQLD_OPTS=--datadir=`+data+` --socket=/run/mysqld/shop.sock --port=3310"\n' >`+own+`
		systemctl daemon-reload; systemctl start mariadb`, func(s *site) {
		s.says("db1", setDatabase("{kind: mariadb, data: /tmp}")+"solevip db init orders --yes", "database.data is /tmp")
		s.run("db1", setDatabase("mariadb")+"solevip db init orders --yes")
		s.run("db2", "solevip db init orders --yes")
		s.awaitProtected()

		s.losesItsData("mariadb", data)
		s.run("db2", "sed -i 's|"+data+"|&.moved|' "+own+"; systemctl daemon-reload")
		s.await("the server starts", func() error { return s.onAll(members[1:], "systemctl start mariadb") })
		s.awaitProtected()

		s.run("db2", setDatabase("{kind: mariadb, password_file: /etc/solevip/db.pass}")+"systemctl restart solevip")
		s.says("db1", "solevip db status", "database.password_file")
		s.run("db2", "umask 077; echo unused >/etc/solevip/new; mv /etc/solevip/new /etc/solevip/db.pass")
		s.awaitProtected()

		s.run("db2", "sed -i s/shop.sock/new.sock/ "+own+"; systemctl daemon-reload; systemctl restart mariadb")
		s.says("db2", "cat "+serverRecord, "new.sock")
		s.awaitProtected()
		s.run("db1", "solevip switchover orders")
		s.awaitProtected()
	})
}

// TestAPairMovesToAnotherUnit has a second cluster of the same version on each member.
func TestAPairMovesToAnotherUnit(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	placesSite(t, nspawn.PostgreSQL, "true", func(s *site) {
		setUp := func() {
			s.run("db1", "solevip db init orders --yes")
			s.run("db2", "solevip db init orders --yes")
			s.awaitProtected()
		}
		setUp()
		s.must(s.onAll(members, "pg_createcluster 15 next -- --no-sync; rm "+serverRecord+"; solevip reload"))

		// A daemon that restarts with a wrong key goes on managing a healthy primary.
		const probe = "systemctl show -p MainPID postgresql@15-main; cd /; " +
			"runuser -u postgres -- psql -p 5432 -c 'create table t (); drop table t'"
		before := s.run("db1", probe)
		s.run("db1", setDatabase("{kind: postgresql, port: 5433}")+"systemctl kill --kill-who=main -s KILL solevip")
		s.says("db1", "solevip status", "recorded database server of orders")
		s.awaitProtected()
		s.run("db1", setDatabase("postgresql")+"solevip reload")
		s.awaitProtected()
		if after := s.run("db1", probe); after != before {
			t.Fatalf("the primary went from %s to %s", before, after)
		}

		s.run("db1", "solevip db detach orders --yes")
		s.run("db2", "solevip db detach orders --yes; systemctl stop postgresql@15-main")
		s.run("db1", "systemctl stop postgresql@15-main; cd /var/lib/postgresql/15; rm -r next; cp -a main next")
		s.must(s.onAll(members, "pg_conftool 15 next set port 5432; systemctl start postgresql@15-next"))
		s.must(s.onAll(nodes, setDatabase("{kind: postgresql, unit: postgresql@15-next}")+"solevip reload"))
		setUp()
	})
}
