package systemd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// The standby db2 has these addresses beside its own, and the cluster needs neither.
const otherIPv4, otherIPv6 = "10.0.0.206", "fd00::206"

// A reload adds these for the readers.
const readersIPv4, readersIPv6 = "10.0.0.101", "fd00::101"

// exposedSite is a site whose servers listen only on loopback at first, as their packages have it.
type exposedSite struct {
	*site
	port    int
	ownFile string // the format of a command that writes a value into the operator's file
}

// TestListeningAddresses tries from a client at which addresses a member's server can be reached.
func TestListeningAddresses(t *testing.T) {
	tier.Long(t)
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			t.Parallel()
			dir := "/etc/mysql/" + string(e.kind) + ".conf.d"
			s := exposedSite{newSite(t, e), 3306, `printf '[mysqld]\nbind-address = %s\n' >` + dir + "/own.cnf"}
			if e.kind == nspawn.PostgreSQL {
				s.port, s.ownFile = 5432, `echo "listen_addresses = '%s'" >/etc/postgresql/15/main/conf.d/own.conf`
			}
			for _, step := range []struct {
				name string
				play func()
			}{
				{"db init", s.initKeepsClosed},
				{"a reload adds addresses", s.reloadAddsAddresses},
				{"without the daemon", s.closedWithoutDaemon},
				{"restart", s.closedDuringRestart},
				{"the operator's file", s.ownFileOpens},
				{"set up by 0.5.0", s.closeEarlierSetup},
				{"db detach", s.closedAfterDetach},
				{"attach with another VIP", s.attachAgain},
				{"another port, and removal without a quorum", s.closedAfterRemoval},
			} {
				if !t.Run(step.name, func(t *testing.T) { s.t = t; step.play() }) {
					return
				}
			}
		})
	}
}

func (s exposedSite) connect(address string, port int) string {
	return fmt.Sprintf("timeout 2 bash -c ': </dev/tcp/%s/%d' 2>/dev/null", address, port)
}

func (s exposedSite) awaitOpen(addresses ...string) {
	s.t.Helper()
	for _, a := range addresses {
		s.await(a+" is open", func() error { return s.onAll([]string{nspawn.Client}, s.connect(a, s.port)) })
	}
}

// expectClosed first proves that the server runs, and that the addresses can be reached.
func (s exposedSite) expectClosed() {
	s.t.Helper()
	s.awaitOpen(s.lab.Machine("db2").Address())
	for _, a := range []string{otherIPv4, otherIPv6} {
		s.await(a+" answers", func() error { return s.onAll([]string{nspawn.Client}, "ping -c 1 -W 2 "+a) })
		if _, err := s.try(nspawn.Client, s.connect(a, s.port)); err == nil {
			s.t.Fatalf("the server accepts connections at %s", a)
		}
	}
}

func (s exposedSite) addOtherAddresses() {
	s.run("db2", "ip address replace "+otherIPv4+"/24 dev eth0; ip address replace "+otherIPv6+"/64 dev eth0 nodad")
}

func (s exposedSite) serverPID() string {
	return s.run("db2", "systemctl show --property MainPID --value "+s.engine.unit)
}

func (s exposedSite) awaitProtected() {
	s.await("a failover is possible", func() error { return s.onAll(nodes, "solevip status --require-failover") })
}

func (s exposedSite) initKeepsClosed() {
	s.followREADME()
	s.run(nspawn.Client, "ip address add fd00::77/64 dev eth0 nodad")
	s.run("db1", "ip address add fd00::5/64 dev eth0 nodad")
	s.addOtherAddresses()
	s.makePair()
	s.client.stop()
	s.expectClosed()
	s.run("db2", "solevip db init orders --dry-run | grep 'nothing is left to do'")
}

func (s exposedSite) reloadAddsAddresses() {
	before := s.serverPID()
	s.editFiles(`/^  orders:/i\  readers: {protection: lease, reads: orders, node_port: 5001, instances: [` +
		`{interface: eth0, vrid: 61, addresses: [` + readersIPv4 + `/24]}, ` +
		`{interface: eth0, vrid: 62, addresses: ["fe80::101/64", "` + readersIPv6 + `/64"]}]}`)
	s.await("the readers are on the standby", func() error {
		return s.onAll([]string{"db2"}, "ip address | grep "+readersIPv4+"/")
	})
	s.awaitOpen(readersIPv4, readersIPv6)
	s.await("the node port", func() error {
		return s.onAll([]string{nspawn.Client}, s.connect(otherIPv4, 5001)+" && "+s.connect(otherIPv6, 5001))
	})
	s.expectClosed()
	if s.serverPID() != before {
		s.t.Fatal("the server was restarted")
	}
}

func (s exposedSite) closedWithoutDaemon() {
	s.run("db2", "systemctl stop solevip; nft flush ruleset")
	s.expectClosed()
	s.run("db2", "systemctl start solevip")
	s.awaitProtected()
}

// closedDuringRestart sends several SYNs a second, from before the stop until after the start.
func (s exposedSite) closedDuringRestart() {
	knock := strings.Replace(s.connect(otherIPv4, s.port), "timeout 2", "timeout 0.05", 1)
	knocked := make(chan error, 1)
	go func() {
		_, err := s.try(nspawn.Client, "until [ -e /mnt/restarted ]; do "+knock+" && exit 1; sleep 0.02; done")
		knocked <- err
	}()
	s.run("db2", "systemctl restart "+s.engine.unit+"; sleep 3; touch /mnt/restarted")
	if err := <-knocked; err != nil {
		s.t.Fatalf("the server was open at %s while it restarted: %v", otherIPv4, err)
	}
	s.await("no table is left", func() error {
		return s.onAll([]string{"db2"}, "if nft list tables | grep listen_solevip; then exit 1; fi")
	})
	s.expectClosed()
}

func (s exposedSite) ownFileOpens() {
	s.run("db2", fmt.Sprintf(s.ownFile, "*"))
	s.awaitOpen(otherIPv4, otherIPv6)
	s.run("db2", fmt.Sprintf(s.ownFile, "127.0.0.1")+"; solevip db init orders --yes")
	s.expectClosed()
}

// closeEarlierSetup leaves the wildcard without a filter, as release 0.5.0 did.
func (s exposedSite) closeEarlierSetup() {
	s.run("db2", "rm /var/lib/solevip/listen-*.json /etc/systemd/system/*/solevip-listen.conf; "+
		"systemctl daemon-reload; systemctl restart "+s.engine.unit)
	s.awaitOpen(otherIPv4, otherIPv6)
	s.awaitStatus("db2", "is reachable at every address of db2")
	s.awaitProtected()
	before := s.serverPID()
	s.t.Log(s.run("db2", "solevip status"))
	const whileConnected = "bash -c 'solevip db init orders --yes 3<>/dev/tcp/%s/%d' | grep 'connected at %[1]s'"
	s.t.Log(s.run("db2", fmt.Sprintf(whileConnected, otherIPv4, s.port)))
	s.awaitOpen(otherIPv4)
	s.await("the connections have ended", func() error {
		return s.onAll([]string{"db2"}, "solevip db init orders --yes | grep 'reachable only at'")
	})
	s.expectClosed()
	s.await("the advice ends", func() error {
		return s.onAll([]string{"db2"}, "if solevip status | grep 'every address'; then exit 1; fi")
	})
	if s.serverPID() != before {
		s.t.Fatal("the server was restarted")
	}
}

// closedAfterDetach boots a node that has none of the VIPs, and gives it some later.
func (s exposedSite) closedAfterDetach() {
	s.awaitProtected()
	for _, member := range members {
		s.confirm(member, "solevip db detach orders")
	}
	s.expectClosed()
	s.run("db2", "systemctl disable solevip; if ls /etc/systemd/system/*/solevip*.conf; then exit 1; fi")
	s.reboot("db2")
	s.addOtherAddresses()
	s.expectClosed()
	for _, a := range []string{address, readersIPv4, readersIPv6} {
		s.run("db2", fmt.Sprintf("ip address add %s dev lo; %s; ip address del %[1]s dev lo", a, s.connect(a, s.port)))
	}
}

// attachAgain has db2 listen on the list from db detach, and db1 still on the wildcard.
func (s exposedSite) attachAgain() {
	s.run("db2", "systemctl enable --now solevip")
	for _, member := range members {
		s.confirm(member, "solevip db init orders")
	}
	s.awaitProtected()
	const added = "10.0.0.102"
	s.editFiles("s/" + readersIPv4 + "/" + added + "/")
	s.awaitStatus("db1", "on db2 doesn't listen on "+added)
	s.t.Log(s.run("db1", "solevip status || true; if solevip status --require-failover >/dev/null; then exit 1; fi"))
	s.confirm("db2", "solevip db init orders")
	s.awaitProtected()
	s.awaitOpen(added)
	s.expectClosed()
}

// closedAfterRemoval detaches by hand, as the manual says for a cluster without a quorum.
func (s exposedSite) closedAfterRemoval() {
	s.port++
	s.run("db2", "systemctl stop "+s.engine.unit+"; systemctl disable --now solevip; nft flush ruleset")
	own := strings.NewReplacer("bind-address", "port", "listen_addresses", "port").Replace(s.ownFile)
	s.run("db2", fmt.Sprintf(own, fmt.Sprint(s.port))+"; rm /etc/systemd/system/*/solevip.conf; "+
		"systemctl daemon-reload; systemctl start "+s.engine.unit)
	s.expectClosed()
	s.t.Log(s.run("db2", "dpkg --purge solevip; systemctl restart "+s.engine.unit))
	s.run("db2", "if nft list tables | grep listen_solevip; then exit 1; fi")
	s.expectClosed()
}
