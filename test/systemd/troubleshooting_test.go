package systemd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

const (
	configFile    = "/etc/solevip/solevip.yaml"
	deleteOldData = "rm -r /var/lib/mysql-extra-*"
)

// runbook provokes the problem under a heading of the page, and follows the steps there.
type runbook struct {
	heading string
	follow  func(*reader)
}

var (
	clusterRunbooks = []runbook{
		{"A healthy cluster", func(r *reader) { r.see("Nothing needs attention") }},
		{"Nodes can't reach each other", (*reader).firewall},
		{"A certificate is refused or expires", (*reader).foreignCertificate},
		{"The configuration file is refused or differs", (*reader).otherFile},
		{"The daemon doesn't answer", (*reader).noDaemon},
		{"A node is not responding, or was fenced", (*reader).nodeDown},
		{"There is no quorum", (*reader).noQuorum},
		{"A fence device fails", (*reader).wrongBMCPassword},
		{"A maintenance was not ended", (*reader).forgottenMaintenance},
		{"A health check fails", (*reader).failingCheck},
		{"A hook fails", (*reader).failingHook},
		{"A group is blocked", (*reader).failedFence},
	}
	postgreSQLRunbooks = []runbook{
		{"The database has no standby", (*reader).stoppedStandby},
		{"The database server is set up wrongly", (*reader).unsafeSetting},
	}
	mariaDBRunbooks = []runbook{
		{"No primary has been chosen", (*reader).noPrimary},
		{"The standby lags", (*reader).blockedReplay},
		{"A replica doesn't replicate", (*reader).blockedReplication},
		{"The database's disk is full", (*reader).fullDisk},
		{"A server has errant transactions", (*reader).errantTransaction},
		{"The data differ", (*reader).differentData},
		{"The last primary is lost", (*reader).lostPrimary},
		{"solevip can't log in to the database", (*reader).changedPassword},
	}
)

// TestRunbooks checks the outputs and the commands of the manual's runbooks. -rewrite refreshes
// the outputs.
func TestRunbooks(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	t.Run("postgresql", func(t *testing.T) {
		need.Available(t, nspawn.Available(nspawn.PostgreSQL))
		t.Parallel()
		s := newSite(t, engineOf(nspawn.PostgreSQL))
		s.followREADME()
		s.backToDB1()
		s.follow(t, clusterPage, clusterRunbooks)
		s.makePair()
		s.follow(t, databasePage, postgreSQLRunbooks)
	})
	t.Run("mariadb", func(t *testing.T) {
		need.Available(t, nspawn.Available(nspawn.MariaDB))
		t.Parallel()
		w := &week{disks: mountDisks(t, nodes)}
		w.site = newSite(t, engineOf(nspawn.MariaDB))
		w.moveDisks()
		w.run("db1", w.engine.createShop)
		w.initAndInstall(manual.FencedPair(t))
		w.await("the fence devices are verified", func() error {
			return w.onAll(members, "! solevip status | grep fence-device-unverified")
		})
		w.follow(t, databasePage, mariaDBRunbooks)
	})
}

func TestEveryShownOutputIsProvoked(t *testing.T) {
	_, outage, _ := strings.Cut(manual.Text(t, databasePage), "\n## In an outage\n")
	for name, page := range map[string]struct {
		text  string
		books []runbook
	}{
		clusterPage:  {manual.Text(t, clusterPage), clusterRunbooks},
		databasePage: {outage, slices.Concat(postgreSQLRunbooks, mariaDBRunbooks)},
	} {
		followed := 0
		for _, book := range page.books {
			blocks := blocksUnder(page.text, book.heading)
			if followed += len(blocks); len(blocks) == 0 {
				t.Errorf("%s has no runbook %q", name, book.heading)
			}
		}
		if all := len(codeBlock.FindAllString(page.text, -1)); all != followed {
			t.Errorf("the runbooks of %s have %d blocks, but TestRunbooks follows %d", name, all, followed)
		}
	}
}

// follow plays runbooks in turn. Each must end with a healthy cluster.
func (s *site) follow(t *testing.T, page string, books []runbook) {
	for _, book := range books {
		began := time.Now()
		passed := t.Run(book.heading, func(t *testing.T) {
			r := s.open(t, page, book.heading)
			if book.follow(r); r.done != len(r.blocks) {
				t.Errorf("only %d of %d blocks were followed", r.done, len(r.blocks))
			}
			s.awaitHealth()
			for _, cured := range r.cured {
				s.await("the symptom is gone", cured)
			}
			s.backToDB1()
			for _, node := range s.nodes {
				s.awaitStatus(node, "Nothing needs attention")
			}
		})
		if s.t = t; !passed {
			s.report(began)
			t.FailNow()
		}
	}
}

func (s *site) awaitHealth() {
	s.t.Helper()
	s.await("a group that can fail over", func() error { return s.onAll(s.nodes, "solevip status --require-failover") })
	s.await("the VIP answers", func() error { return s.onAll([]string{nspawn.Client}, "ping -c 1 -W 1 "+address) })
	if s.client != nil {
		s.awaitPair()
	}
}

func (s *site) awaitStatus(node, text string) {
	s.t.Helper()
	s.await(text, func() error {
		if out, _ := s.try(node, "solevip status"); !strings.Contains(out, text) {
			return fmt.Errorf("%s says:\n%s", node, out)
		}
		return nil
	})
}

// backToDB1 restores the roles with which every runbook begins.
func (s *site) backToDB1() {
	if !strings.Contains(s.run("db1", "solevip status"), "is up on db1") {
		s.awaitHealth()
		s.run("db1", "solevip switchover orders --to db1")
		s.awaitHealth()
	}
}

// addToGroup puts a line into the group on every node.
func (r *reader) addToGroup(line string) (undo func()) {
	r.must(r.onAll(r.nodes, fmt.Sprintf("echo '    %s' >>%s; solevip reload --yes", line, configFile)))
	return func() {
		r.awaitHealth()
		r.must(r.onAll(r.nodes, "sed -i '$d' "+configFile+"; solevip reload --yes"))
	}
}

// dropInput gives a node a firewall. The runbooks add their rules to its chain.
func (r *reader) dropInput(node, rules string) {
	r.run(node, "nft 'table inet filter { chain input { type filter hook input priority 0; "+rules+"; }; }'")
}

func (r *reader) powerOn(node string) {
	r.must(r.lab.PowerOn(node))
	r.awaitBoot(node)
}

func (r *reader) firewall() {
	r.run("db2", "systemctl stop solevip")
	r.dropInput("db2", "tcp dport 7420 drop; ip protocol 112 drop")
	r.run("db2", "systemctl start solevip")
	r.symptom("[port-blocked]")
	r.step("db2")
}

func (r *reader) foreignCertificate() {
	r.run("db2", `solevip cert init --dir other --cluster orders; solevip cert issue db2 --dir other
		systemctl stop solevip; cp other/ca.crt other/db2.* /etc/solevip; systemctl start solevip`)
	r.symptom("[certificate-unusable]")
	r.step(nspawn.Client)
	r.step(nspawn.Client)
}

func (r *reader) otherFile() {
	r.run("db2", "sed -i 's/db2: 100/db2: 150/' "+configFile+"; solevip reload")
	r.symptom("[other-file]")
	r.run("db2", "sed -i 's/db2: 150/db2: 100/' "+configFile+"; solevip reload")
	r.awaitStatus("db2", "Nothing needs attention")
	r.run("db2", "sed -i 's/priority:/priorty:/' "+configFile+"; if solevip reload; then exit 1; fi")
	r.symptom("[file-refused]")
	r.step(nspawn.Client)
}

func (r *reader) noDaemon() {
	r.run("db2", "systemctl disable --now solevip")
	r.symptom("error:")
	r.symptom("[no-daemon]")
	r.step("db2")
	r.step("db2")
}

func (r *reader) nodeDown() {
	r.must(r.lab.PowerOff("db2"))
	r.symptom("[node-silent]")
	r.step("db1")
	r.powerOn("db2")
}

func (r *reader) noQuorum() {
	r.run("arb", "systemctl stop solevip-arbiter")
	r.run("db2", "systemctl stop solevip")
	r.await("the VIP is down", func() error { return r.onAll([]string{"db1"}, "! ip address | grep "+address) })
	r.symptom("[no-quorum]")
	r.step(nspawn.Client)
}

func (r *reader) wrongBMCPassword() {
	// The outdated password is in the directory, too, as after a change on the BMC.
	r.run(nspawn.Client, `cp orders/db2/db1.pass right.pass; echo outdated >orders/db2/db1.pass
		scp orders/db2/db1.pass root@db2:/etc/solevip/; ssh root@db2 solevip reload`)
	r.applyDirectory()
	r.symptom("[fence-path-broken]")
	r.run(nspawn.Client, "cp right.pass orders/db2/db1.pass")
	r.step(nspawn.Client)
}

func (r *reader) forgottenMaintenance() {
	r.run("db1", "solevip maintenance on --for 4h --reason patching; solevip node standby db2 --reason patching")
	r.symptom("[maintenance]", "[node-on-standby]")
	r.step("db1")
	r.step("db1")
}

func (r *reader) failingCheck() {
	undo := r.addToGroup(`checks: [{name: app, tcp: {address: "127.0.0.1:5432"}}]`)
	r.run("db2", "systemctl stop "+r.engine.unit)
	r.symptom("[node-unfit]")
	r.run("db2", "systemctl start "+r.engine.unit)
	undo()
}

func (r *reader) failingHook() {
	r.must(r.onAll(r.members, `printf '#!/bin/sh\n[ $1 = demote ] || cat /etc/app.conf\n' >/etc/solevip/app.sh; chmod 755 /etc/solevip/app.sh`))
	r.run("db1", "touch /etc/app.conf")
	undo := r.addToGroup("hooks: {promote: {path: /etc/solevip/app.sh}, demote: {path: /etc/solevip/app.sh}}")
	r.awaitHealth()
	r.run("db1", "! solevip switchover orders --to db2")
	r.awaitStatus("db1", "is up on db1")
	r.symptom("[promote-failed]")
	r.step("db2")
	r.run("db2", "touch /etc/app.conf")
	r.step("db2")
	undo()
}

func (r *reader) failedFence() {
	bmc, err := r.lab.BMC("db1")
	r.must(err)
	r.must(bmc.Freeze())
	r.must(r.lab.PowerOff("db1"))
	r.symptom("[not-proved-off]")
	r.step("db2")
	r.awaitStatus("db2", "is up on db2")
	r.must(bmc.Thaw())
	r.powerOn("db1")
}

func (r *reader) stoppedStandby() {
	r.run("db2", "systemctl stop "+r.engine.unit)
	r.awaitWrites()
	r.symptom("[database-server-stopped]")
	r.step("db2")
}

func (r *reader) unsafeSetting() {
	r.run("db1", r.engine.sql("alter system set fsync = off"))
	r.run("db1", r.engine.sql("select pg_reload_conf()"))
	r.symptom("[database-unsafe-setting]")
	r.step("db1")
}

func (r *reader) noPrimary() {
	r.symptom("[database-not-set-up]")
	r.step("db1")
	r.step("db2")
}

func (r *reader) blockedReplay() {
	r.run("db2", "systemd-run --collect "+r.engine.sql("flush tables with read lock; select sleep(3600)"))
	r.symptom("[database-behind]")
	r.step("db2")
	session := r.run("db2", r.engine.sql(`select id from information_schema.processlist where state = "User sleep"`))
	r.run("db2", r.engine.sql("kill "+session))
}

func (r *reader) blockedReplication() {
	r.dropInput("db1", "tcp dport 3306 reject with tcp reset")
	r.symptom("[database-not-receiving]")
	r.step("db1")
	r.awaitHealth()
	r.run("db2", r.engine.sql("set session transaction read write; insert into t values (-1)"))
	r.awaitStatus("db2", "error 1950")
	r.run("db2", "solevip db rebuild orders --dry-run | grep 'errant transactions: *unknown'")
	r.step("db2")
	r.run("db2", deleteOldData)
}

func (r *reader) fullDisk() {
	r.run("db2", "fallocate -l $(($(df --output=avail -k /var/lib/mysql | tail -n 1) - 8000))K /var/backups/dump")
	r.symptom("[database-disk-full]")
	r.step("db2")
	r.run("db2", "rm /var/backups/dump")
}

// loseAlone powers a primary off after a write that its standby lacks. No rewind can undo DDL.
func (r *reader) loseAlone(primary, standby string) {
	r.run(standby, "systemctl stop "+r.engine.unit)
	position := r.engine.sql("select @@gtid_binlog_pos")
	before := r.run(primary, position)
	r.await("a heartbeat that the standby lacks", func() error { return r.onAll([]string{primary}, position+" | grep -vx "+before) })
	r.run(primary, r.engine.sql("create table invoices (n int primary key)"))
	r.must(r.lab.PowerOff(primary))
	r.run(standby, "systemctl start "+r.engine.unit)
	r.awaitStatus(standby, "database-writer-gone")
}

func (r *reader) errantTransaction() {
	r.run("db1", "solevip switchover orders --to db2")
	r.awaitHealth()
	r.loseAlone("db2", "db1")
	r.run("db1", "solevip db accept-loss orders --to db1 --reason outage")
	r.awaitStatus("db1", "is up on db1")
	r.powerOn("db2")
	r.symptom("[database-extra-transactions]")
	r.step("db2")
	r.step("db2")
	r.step("db2")
	r.run("db2", deleteOldData)
}

// differ gives db2 another row than db1, past the log. No cause on the primary explains that.
func (r *reader) differ() {
	r.awaitHealth()
	r.run("db2", r.engine.sql("set session transaction read write; set sql_log_bin = 0; update invoices set n = n + 1"))
	r.awaitStatus("db1", "[database-data-differ]")
}

// differentData takes each of the runbook's three ways in turn.
func (r *reader) differentData() {
	r.run("db1", r.engine.sql("create or replace table invoices (n int primary key) select 1 as n"))
	read := r.engine.sql("select * from invoices")
	r.await("db2 has the table", func() error { return r.onAll([]string{"db2"}, read) })
	r.differ()
	if out, err := r.try("db1", r.next("sh")); err == nil || !strings.Contains(out, "shop.invoices") {
		r.t.Fatalf("db verify names no difference (%v):\n%s", err, out)
	}
	r.step("db2")
	r.run("db2", deleteOldData)

	r.differ()
	r.step("db2")
	r.run("db2", "scp invoices.sql root@db1:")
	r.step("db1")
	r.run("db1", r.engine.sql("select n from invoices")+" | grep -x 2")

	r.differ()
	r.run("db1", "systemctl stop "+r.engine.unit+"; systemctl stop solevip")
	r.step("db2")
	r.awaitStatus("db2", "is up on db2")
	r.run("db1", "systemctl start solevip "+r.engine.unit)
	r.await("db1 is rebuilt", func() error { return r.onAll([]string{"db1"}, "solevip db rebuild orders") })
	r.run("db1", r.engine.sql("select n from invoices")+" | grep -x 3; "+deleteOldData)
	r.run("db2", r.engine.sql("drop table invoices"))
}

func (r *reader) lostPrimary() {
	r.loseAlone("db1", "db2")
	r.symptom("[database-writer-gone]", "that node is powered off")
	r.step("db2")
	r.step("db2")
	r.awaitStatus("db2", "is up on db2")
	r.powerOn("db1")
	r.awaitStatus("db1", "database-extra-transactions")
	r.step("db1")
	r.run("db1", "grep invoices lost-transactions.txt; "+deleteOldData)
}

func (r *reader) changedPassword() {
	r.run("db1", r.engine.sql(`alter user root@localhost identified by "changed"`))
	r.await("both daemons are refused", func() error { return r.onAll(r.members, "solevip db status | grep database-logins-refused") })
	r.symptom("[database-logins-refused]")
	r.run(nspawn.Client, `echo changed | tee orders/db1/database.password orders/db2/database.password
		value='{kind: mariadb, password_file: /etc/solevip/database.password}'
		sed -i "s|^    database:.*|    database: $value|" orders/solevip.yaml`)
	r.step(nspawn.Client)
}
