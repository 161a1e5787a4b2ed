package recipes_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/postgres"
	"github.com/solevip/solevip/test/kit/tier"
)

// patroniUsr is where test/setup-patroni.sh unpacks the package.
const patroniUsr = "/var/cache/solevip/patroni-4/usr"

// patroniConf leaves Patroni's timing as it is.
const patroniConf = `scope: shop
name: {node}
etcd3: {host: "{etcd}:2379"}
restapi: {listen: "0.0.0.0:8008", connect_address: "{address}:8008"}
watchdog: {mode: "off"}
bootstrap:
  initdb: [data-checksums, no-sync]
  dcs:
    postgresql:
      use_pg_rewind: true
      pg_hba: [local all all trust, host all all all trust, host replication all all trust]
postgresql:
  listen: "0.0.0.0:5432"
  connect_address: "{address}:5432"
  bin_dir: {programs}
  data_dir: /srv/pg/data
  pgpass: /srv/pg/pgpass
  basebackup: [{checkpoint: fast}, no-sync]
  parameters: {unix_socket_directories: /srv/pg, fsync: "off", recipe.node: {node}}
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
`

// patroniCommand runs patroni or patronictl, by the name of its own file.
const patroniCommand = `#!/bin/sh
cd /
exec setpriv --reuid={owner} --regid={owner} --init-groups env -i PATH=/usr/bin:/bin LC_ALL=C.UTF-8 \
	PYTHONPATH={usr}/lib/python3/dist-packages "{usr}/bin/${0##*/}" "$@"
`

// The lab's processes keep their numbers across a power cut, so a stale pid file could name a living one.
const patroniService = `install -d -o {owner} /srv/pg
rm -f /srv/pg/data/postmaster.pid /srv/pg/.s.PGSQL.*
patroni /srv/patroni.yml &
echo $! >/srv/patroni.pid
`

func TestFollowPatronisPrimary(t *testing.T) {
	tier.Long(t)
	check := shown(t, "Follow Patroni's primary", "yaml", 1)[0]
	s, psql := newPatroniSite(t)
	s.paste(func(file string) string { return file + check })
	s.must(s.Up())

	// The client writes through the VIP, and learns which server took the write.
	writesTo := func(node string) {
		t.Helper()
		s.awaitHolder(node)
		const write = ` -c 'CREATE TABLE IF NOT EXISTS orders (node text)' -c "INSERT INTO orders VALUES (current_setting('recipe.node')) RETURNING 'written on ' || node"`
		s.await("a client writes to "+node, s.prints("client", psql+lab.VIP.String()+write, "written on "+node))
	}
	streams := func(node string) {
		t.Helper()
		s.await(node+" is a standby", s.prints("client", psql+address(node)+" -c 'SELECT status FROM pg_stat_wal_receiver'", "streaming"))
	}
	first := s.awaitHolder(members...)
	second := lab.Other(first)
	writesTo(first)
	streams(second)
	s.followsManager("Patroni", first, second)

	s.do(first, "patronictl -c /srv/patroni.yml pause --wait")
	s.allReport("no failover is possible", "paused in Patroni")
	s.do(first, "patronictl -c /srv/patroni.yml resume --wait")

	s.do(second, "kill -STOP $(cat /srv/patroni.pid)")
	s.allReport("no failover is possible", second, "no response within")
	s.do(second, "kill -CONT $(cat /srv/patroni.pid)")
	s.allReport(second + " can take over")
	s.neverHeld(second, s.since)

	s.await("Patroni switches over", func() error {
		s.sh(first, "patronictl -c /srv/patroni.yml switchover --force --candidate "+second)
		return s.prints("client", psql+address(second)+" -c 'SELECT pg_is_in_recovery()::text'", "false")()
	})
	writesTo(second)
	streams(first)
	s.allReport(first + " can take over if Patroni promotes it")

	s.must(s.PowerOff(second))
	s.await("the status names the cause", s.prints("arb", command("status"), "shop is down: "+first+" is a replica, and only Patroni can promote it"))
	writesTo(first)
	back := time.Now()
	s.must(s.PowerOn(second))
	streams(second)
	writesTo(first)
	s.neverHeld(second, back)
}

// newPatroniSite has Patroni on the members and its etcd on the arbiter. It also returns psql's
// command line, up to the host.
func newPatroniSite(t *testing.T) (s *site, psql string) {
	program(t, patroniUsr+"/bin/patroni")
	etcd := program(t, "etcd")
	programs, err := postgres.Programs()
	need.Available(t, err)
	own, _ := initCommands(t)
	s = newSite(t, own, lab.Options{})
	s.write("arb", "services", fmt.Sprintf("%s --data-dir /srv/etcd --listen-client-urls %s --advertise-client-urls %[2]s &\n", etcd, lab.EtcdURL))
	for _, node := range members {
		fill := strings.NewReplacer("{node}", node, "{address}", address(node), "{etcd}", address("arb"),
			"{programs}", programs, "{owner}", postgres.Owner(), "{usr}", patroniUsr).Replace
		s.write(node, "patroni.yml", fill(patroniConf))
		s.write(node, "bin/patroni", fill(patroniCommand))
		s.write(node, "bin/patronictl", fill(patroniCommand))
		s.write(node, "services", fill(patroniService))
	}
	return s, "PGCONNECT_TIMEOUT=5 " + programs + "/psql -XAtq -U postgres -h "
}
