package main

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/solevip/solevip/internal/dbkind"
	"github.com/solevip/solevip/test/kit/tier"
)

// Most tests wait most of the time, so more run side by side than there are processors, and the
// slowest packages start first. Clusters live by short leases, so only a few of those run at once.
var (
	everyPackage = []string{"raftnode", "cmd/solevip", "test/sim/...", "daemon", "arbiter/...", "vip", "..."}
	sim          = []string{"test/sim/...", "test/model", "test/kit/replay"}
	drivers      = []string{"database/mariadb", "database/mysql", "database/postgresql", "test/examples"}
	clusters     = []string{"test/netns", "test/db", "test/systemd"}
)

const guests, appArmor, majorUpgrades = "^TestGuest", "^TestGuestsWithAppArmor$", "^TestMajorUpgrade"

var quick = suite{
	name: "quick", about: "the tests that need only Go; nothing is installed", level: tier.LevelQuick,
	steps: []step{{packages: everyPackage, flags: "-p=6 -parallel=8"}},
}

// Each test program gets one processor, because the detector itself crashes when two threads run the
// timers of one synctest bubble (go.dev/issue/78156). It reports unsynchronized accesses on one
// processor, too.
var race = suite{
	name: "race", about: "quick tests under the race detector, which needs a C compiler", level: tier.LevelQuick,
	steps: []step{{
		packages: []string{"raftnode", "daemon", "database"},
		flags:    "-race -cpu=1 -p=3 -parallel=8 -timeout=70m", env: []string{"CGO_ENABLED=1"},
	}},
}

var lab = suite{
	name: "lab", about: "the Spin models, real packets, etcd, database servers and systemd", level: tier.LevelLab,
	setup: []string{"setup.sh", "setup-model.sh", "setup-mysql.sh", "setup-systemd.sh mariadb postgresql"},
	steps: []step{
		// This compiles and computes, which would starve the servers of the next step. The ledgers
		// come last, so that they find the seeded runtime compiled.
		{packages: slices.Concat([]string{"test/sim", "test/model"}, sim), flags: "-p=2"},
		{packages: slices.Concat(drivers, everyPackage), except: slices.Concat(sim, clusters), flags: "-p=4 -parallel=8"},
		{packages: []string{"test/netns"}, flags: "-parallel=6"},
		{packages: []string{"test/db"}, flags: "-parallel=3"},
		{packages: []string{"test/systemd"}, flags: "-parallel=2"},
	},
}

// outlastLab is the timeout of tests that CI runs at a low priority beside the lab.
const outlastLab = "-timeout=70m"

// halves divide quick and lab for .ci/run. The tests of a virtual half only compute, and a busy
// machine can't fail them. So they use the processor time that the real halves leave.
func halves() []suite {
	quickVirtual, quickReal := quick.split(slices.Concat(sim, []string{"daemon"}))
	labVirtual, labReal := lab.split(sim)
	labVirtual.setup = []string{"setup-model.sh"}
	return []suite{quickVirtual, quickReal, labVirtual, labReal}
}

// parts make up "make test-all".
func parts() []suite {
	cache, _ := os.UserCacheDir() // without one, the set-up fails first
	newest := []string{"SOLEVIP_POSTGRESQL=/var/cache/solevip/postgresql/bin", "SOLEVIP_MYSQL=" + filepath.Join(cache, "solevip/mysql")}
	db, mysql := []string{"test/db"}, []string{"setup-mysql.sh", "setup-percona.sh"}
	ownPart := slices.Concat(sim, drivers, clusters, []string{"test/packages", "test/recipes", "test/clouds"})

	all := []suite{
		part("packages", "every package that has no part of its own", []string{"setup-clouds.sh"},
			step{packages: everyPackage, except: ownPart, without: guests, flags: "-p=4 -parallel=4"}),
		part("sim", "the simulation and the Spin models, with their planted mistakes", []string{"setup-model.sh"},
			step{packages: sim}),
		part("netns", "clusters on real packets", nil,
			step{packages: []string{"test/netns"}, flags: "-parallel=4"}),
		part("drivers", "the database drivers and the PgBouncer script, with real servers", []string{"setup-mysql.sh"},
			step{packages: drivers}),
		part("newest", "the drivers with PostgreSQL 18 and 19, MariaDB 11.8, and the MySQL of Debian unstable",
			[]string{"setup-postgresql.sh", "setup-postgresql.sh 19", "setup-mariadb.sh", "setup-mysql.sh unstable"},
			step{packages: []string{"database/postgresql", "database/mysql"}, env: newest}, postgreSQLDriver("19"),
			step{packages: []string{"database/mariadb"}, env: []string{"SOLEVIP_MARIADB=/var/cache/solevip/mariadb"}}),
		part("older-postgresql", "the driver with PostgreSQL 14, 16 and 17",
			[]string{"setup-postgresql.sh 14", "setup-postgresql.sh 16", "setup-postgresql.sh 17"},
			postgreSQLDriver("14"), postgreSQLDriver("16"), postgreSQLDriver("17")),
		part("systemd", "the manual's steps under systemd", []string{"setup-systemd.sh"},
			step{packages: []string{"test/systemd"}, without: majorUpgrades, flags: "-parallel=2"}),
		part("upgrades", "the manual's major upgrades of all three databases, across real versions",
			[]string{"setup-systemd.sh upgrades", "setup-mysql.sh 8.0", "setup-mysql.sh 8.4", "setup-postgresql.sh"},
			step{packages: []string{"test/systemd"}, only: majorUpgrades, flags: "-parallel=2"}),
		part("lease-week", "the databases' ordinary weeks under protection lease", []string{"setup-systemd.sh"},
			step{packages: []string{"test/systemd"}, only: "Week", flags: "-parallel=2 -systemd.lease"}),
		part("ansible-2.19", "the playbook with the ansible-core of Debian 13", []string{"setup-systemd.sh"},
			step{packages: []string{"test/systemd"}, only: "^TestAnsible", flags: "-parallel=2 -systemd.ansible=2.19"}),
		part("release", "the .deb, the .rpm and the tarball", []string{"setup-root.sh", "setup-release.sh"},
			step{packages: []string{"test/packages"}, flags: "-parallel=2"}),
		part("recipes", "Patroni, Redis Sentinel, BGP and the cloud script", []string{"setup-recipes.sh", "setup-clouds.sh"},
			step{packages: []string{"test/recipes", "test/clouds"}, flags: "-parallel=2"}),
		part("clients", "real drivers, PgBouncer and HAProxy through a switchover, a power cut and a pulled cable",
			[]string{"setup-mysql.sh", "setup-clients.sh"},
			step{packages: db, only: "^TestApplications$", flags: "-db.clients"}),
		part("db", "a selection of the failure scenarios, with all three databases", mysql,
			step{packages: db, flags: "-parallel=3"}),
	}
	for _, kernel := range []string{"bookworm", "trixie"} {
		all = append(all, part("kernel-"+kernel, "virtual machines with the kernel of Debian "+kernel, []string{"setup-machines.sh " + kernel, "setup-mysql.sh"},
			step{packages: everyPackage, only: guests, without: appArmor, flags: "-p=1",
				env: []string{"SOLEVIP_KERNEL=" + kernel}}))
	}
	all = append(all, part("apparmor", "a MySQL pair under its package's AppArmor profile, in virtual machines",
		[]string{"setup-machines.sh --apparmor"}, step{packages: []string{"test/machines"}, only: appArmor}))
	for _, kind := range dbkind.Names() {
		all = append(all, part("db-"+kind, "all failure scenarios with "+kind, mysql,
			step{packages: db, flags: "-parallel=3 -db.all -db.kind=" + kind}))
		all = append(all, part("lease-"+kind, "db-"+kind+" under protection lease, without a fence device", mysql,
			step{packages: db, flags: "-parallel=3 -db.all -db.protection=lease -db.kind=" + kind}))
		all = append(all, part("sweep-"+kind, "a killed server and daemon at each step of the procedures with "+kind, mysql,
			step{packages: db, only: "^TestSweep$", flags: "-parallel=3 -db.sweep -db.kind=" + kind}))
	}
	oldest := []string{"SOLEVIP_MYSQL=" + filepath.Join(cache, "solevip/mysql-8.0")}
	const everyMySQLScenario = "-parallel=3 -db.all -db.kind=mysql"
	all = append(all,
		part("db-mysql-8.0", "the driver and all failure scenarios with MySQL 8.0",
			[]string{"setup-mysql.sh 8.0", "setup-percona.sh"},
			step{packages: []string{"database/mysql"}, env: oldest},
			step{packages: db, flags: everyMySQLScenario, env: oldest}),
		part("db-mysql-9", "all failure scenarios with the MySQL of Debian unstable",
			[]string{"setup-mysql.sh unstable", "setup-percona.sh"},
			step{packages: db, flags: everyMySQLScenario, env: newest}))
	for _, kind := range dbkind.Names() {
		all = append(all, part("production-"+kind, "db-"+kind+" beside backups, an archive, a full pool and a replica", mysql,
			step{packages: db, flags: "-parallel=2 -db.all -db.production -db.kind=" + kind}))
	}
	return append(all, race,
		part("soak", "half an hour of faults and routine work on each database, from a new seed", mysql,
			step{packages: db, only: "^TestSoak$", flags: "-parallel=3 -db.soak=30m"}),
		part("db-large", "a switchover, a crash and a rebuild with 5 GB", mysql,
			step{packages: db, only: "^TestLarge$", flags: "-db.megabytes=5000"}))
}

// postgreSQLDriver tests the driver with a major version that setup-postgresql.sh has fetched.
func postgreSQLDriver(major string) step {
	programs := "SOLEVIP_POSTGRESQL=/var/cache/solevip/postgresql-" + major + "/bin"
	return step{packages: []string{"database/postgresql"}, env: []string{programs}}
}

func part(name, about string, setup []string, steps ...step) suite {
	return suite{name: name, about: about, level: tier.LevelAll, setup: append([]string{"setup.sh"}, setup...), steps: steps}
}
