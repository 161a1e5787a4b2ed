package systemd

import (
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

func TestMajorUpgradeOfPostgreSQLOnDebian(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.NewPostgreSQL))
	t.Parallel()
	steps := manual.Blocks(t, "docs/postgresql.md", majorUpgrade, "sh", 5)
	u := linkUpgrade{
		to: "17", oldUnit: "postgresql@15-main", newUnit: "postgresql@17-main",
		install: installDebian13, check: steps[0], onReplica: steps[2], onPrimary: steps[3],
		enableOld: "systemctl unmask postgresql@15-main",
	}
	s := threeMembers.newSite(t, engineOf(nspawn.PostgreSQL), nspawn.NewPostgreSQL)
	s.playUpgrade(t, u.to, func(*site) {}, func(s *site) {
		u.play(s)
		// The third member keeps its way back through the reboots.
		s.must(s.onAll(members, manual.Quoted(s.t, "docs/postgresql.md", "pg_dropcluster 15")))
	})
}

// redHatLayout gives Debian's version 15 and conda-forge's 18 the paths and units that the RPMs of
// postgresql.org have. Version 18 gets its data directory during the upgrade.
//
// ExecStartPost stands in for Type=notify, which conda-forge's build lacks. It runs as root, because after a
// power cut the server would take a process of its own user with the ID in postmaster.pid for a rival.
const redHatLayout = `pg_dropcluster --stop 15 main; systemctl disable --now postgresql
mkdir -p /var/cache/solevip; ln -s /mnt/postgresql-18 /var/cache/solevip/postgresql # built into its programs
ln -s /usr/lib/postgresql/15 /usr/pgsql-15; ln -s /mnt/postgresql-18 /usr/pgsql-18
install -d -o postgres -g postgres -m 700 /var/lib/pgsql /var/lib/pgsql/15 /var/lib/pgsql/18
echo 'export PGHOST=/run/postgresql' >/etc/profile.d/postgresql.sh # built into the RPMs' programs, as is the next line
sed "\$a unix_socket_directories = '/run/postgresql'" /usr/pgsql-18/share/postgresql.conf.sample >sample
cp --remove-destination sample /usr/pgsql-18/share/postgresql.conf.sample
for version in 15 18; do
	printf '%s\n' [Unit] After=network.target [Service] Type=exec User=postgres Group=postgres \
		Environment=PGDATA=/var/lib/pgsql/$version/data/ "ExecStart=/usr/pgsql-$version/bin/postgres -D \${PGDATA}" \
		"ExecStartPost=+/bin/sh -ec 'until /usr/pgsql-$version/bin/pg_isready -q -h /run/postgresql -U postgres; do kill -0 \$MAINPID; sleep 0.1; done'" \
		'ExecReload=/bin/kill -HUP $MAINPID' KillMode=mixed KillSignal=SIGINT TimeoutSec=infinity [Install] WantedBy=multi-user.target \
		>/lib/systemd/system/postgresql-$version.service
done
runuser -l postgres -c '/usr/pgsql-15/bin/initdb --no-sync -A peer --auth-host scram-sha-256 -D /var/lib/pgsql/15/data'
systemctl enable --now postgresql-15`

func TestMajorUpgradeOfPostgreSQLWithRedHatsLayout(t *testing.T) {
	tier.Long(t)
	const prefix = "/var/cache/solevip/postgresql"
	need.Available(t, nspawn.Available(nspawn.PostgreSQL))
	needPrefix(t, prefix, "setup-postgresql.sh")
	t.Parallel()
	steps := manual.Blocks(t, "docs/postgresql.md", "On Red Hat", "sh", 4)
	u := linkUpgrade{
		to: "18", oldUnit: "postgresql-15", newUnit: "postgresql-18",
		install: steps[0], check: steps[1], onReplica: steps[2], onPrimary: steps[3],
		enableOld: "systemctl enable postgresql-15",
	}
	e := engineOf(nspawn.PostgreSQL)
	e.unit = u.oldUnit + ".service"
	e.createShop = strings.NewReplacer("/etc/postgresql/15/main", "/var/lib/pgsql/15/data", "@15-main", "-15").
		Replace(e.createShop)
	pairAndArbiter.newSite(t, e).playUpgrade(t, u.to, func(s *site) {
		s.shareDirectory(prefix, "postgresql-18")
		s.must(s.onAll(s.members, redHatLayout))
	}, u.play)
}

// linkUpgrade follows docs/postgresql.md. Its commands are those that depend on the layout.
type linkUpgrade struct {
	to, oldUnit, newUnit                 string
	install, check, onReplica, onPrimary string
	enableOld                            string // undoes what keeps a replica's old server from starting at boot
}

func (u linkUpgrade) play(s *site) {
	s.mayInit = true
	steps := manual.Blocks(s.t, "docs/postgresql.md", majorUpgrade, "sh", 5)
	key := strings.TrimPrefix(manual.Blocks(s.t, "docs/postgresql.md", majorUpgrade, "yaml", 1)[0], "database: ")
	nameUnit := setDatabase(strings.Replace(key, "postgresql@17-main", u.newUnit, 1)) + "solevip reload"

	for _, member := range append(s.replicas("db1"), "db1") {
		s.run(member, u.install)
		s.awaitPair()
	}
	primary := s.awaitPair().primary
	replicas := s.replicas(primary)
	members := slices.Concat([]string{primary}, replicas)
	s.t.Log(s.run(primary, u.check))
	for _, member := range members {
		s.confirm(member, steps[1])
	}
	s.says(primary, "solevip db status", "major upgrade")
	for _, member := range replicas[1:] {
		s.run(member, u.onReplica)
	}

	// This administrator forgets one replica at first.
	forgotten := replicas[0]
	s.t.Log(s.run(primary, u.onPrimary))
	s.awaitWrites()
	for _, node := range s.nodes {
		s.says(node, "solevip status | head -1 | grep -v 'is down'", u.newUnit)
	}
	s.run(primary, nameUnit)
	s.says(forgotten, "solevip status", "orders is up on "+primary)
	s.confirm(primary, steps[4])
	s.run(forgotten, strings.Replace(nameUnit, u.newUnit, u.oldUnit, 1))
	s.refuses(forgotten, steps[4]+" --yes", "version 15", "version "+u.to, "nothing was changed")
	s.says(forgotten, "solevip db status", "database-versions-differ")
	s.refuses(forgotten, "solevip db rebuild orders --dry-run", "version 15", "version "+u.to)

	// Then its old server is stopped, but left enabled.
	s.run(forgotten, u.onReplica+"\n"+u.enableOld)
	s.says(forgotten, "solevip db status", "database.unit")
	s.engine.unit = u.newUnit + ".service"
	for _, member := range replicas {
		s.run(member, nameUnit)
	}
	s.says(forgotten, steps[4]+" --dry-run", u.oldUnit)
	for _, member := range replicas {
		s.confirm(member, steps[4])
	}
	s.awaitPair()
	s.says(forgotten, "solevip doctor", u.oldUnit)
	u.letOldServerWin(s, forgotten)
}

// letOldServerWin does what a boot would, and then types the command that the status prints.
func (u linkUpgrade) letOldServerWin(s *site, node string) {
	s.run(node, "systemctl stop solevip "+u.newUnit+"; rm /run/solevip-units/*; systemctl start "+u.oldUnit+" solevip")
	s.says(s.replicas(node)[0], "solevip status", u.oldUnit)
	var command string
	s.await("a command that ends the old server", func() (err error) {
		command, err = s.try(node, `solevip db status | grep -Eom1 'systemctl (disable --now|stop [^ ]* && systemctl mask) [^ ]*'`)
		return err
	})
	s.t.Log(s.run(node, "solevip db status || true"))
	s.run(node, command)
	s.awaitPair()
}
