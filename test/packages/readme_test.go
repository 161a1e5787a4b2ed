package packages

import (
	"encoding/json"
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/bmc"
	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestFromNothingToAProtectedAddress types the README's commands on three new machines. Then it
// upgrades the holder, pulls its cable, and removes the package.
func TestFromNothingToAProtectedAddress(t *testing.T) {
	tier.Long(t)
	need.Available(t, bmc.Available())
	dist := packages(t)
	s := newSite(t)
	s.boot("db1", "10.0.0.5", "10.1.0.5")
	s.boot("db2", "10.0.0.6", "10.1.0.6")
	s.boot("arb", "10.0.0.7", "")
	s.followREADME(dist)
	s.eventually(`ssh root@arb solevip status | grep -A 1 '^✓ orders is up on db.; db. can take over' | grep 'Nothing needs attention'`)
	s.eventually(`ssh root@arb solevip history | grep 'switchover to db'`)

	// On a terminal, status has colours, and switchover asks.
	s.eventually(`script -qec 'ssh root@db1 solevip status' /dev/null | grep -F '[32m✓ orders is up on db'`)
	s.eventually(`echo orders | script -qec 'ssh root@db1 solevip switchover' /dev/null | grep 'orders: db. -> db.'`)

	holder := s.status("db1").Groups[0].Holder
	other := map[string]string{"db1": "db2", "db2": "db1"}[holder]
	s.eventually(fmt.Sprintf(`ssh root@%s solevip node standby %s --dry-run | grep '^orders .* %[1]s$'`, other, holder))
	s.eventually(fmt.Sprintf(`ssh root@%s solevip fence off %s --force --dry-run | grep 'groups affected: orders'`, other, holder))
	s.upgrade(holder)

	s.run("test ! -e " + holder + ".off; ip link set " + holder + " nomaster")
	s.eventually("ssh root@arb solevip history | grep '" + holder + " stopped responding (confirmed powered off)'")
	s.eventually("test -e " + holder + ".off; ping -c 1 10.0.0.100")
	s.eventually("ssh root@arb solevip status | grep '^warning: " + holder + " was fenced'")

	on := "ssh root@" + other + " "
	s.run(on + "apt-get remove -y solevip")
	if left := s.run("nsenter -n -t $(cat " + other + ".pid) ip address"); strings.Contains(left, "10.0.0.100") {
		t.Errorf("the address outlives the package:\n%s", left)
	}
	s.run(on + "ls /etc/solevip/solevip.yaml '/var/lib/solevip/*'")
	s.run(on + "apt-get purge -y solevip; " + on + "test ! -e /etc/solevip -a ! -e /var/lib/solevip")
}

// followREADME runs the commands of its example. The administrator's machine is the host, so the
// package is only unpacked there.
func (s *site) followREADME(dist string) {
	steps := manual.README(s.t)
	_, write, found := strings.Cut(steps.Init, "\n/usr/sbin/")
	if !found {
		s.t.Fatalf("the first step runs no installed program:\n%s", steps.Init)
	}
	s.run(fmt.Sprintf(`cp '%s'/solevip_*_%s.deb .; dpkg-deb -x *.deb built`, dist, runtime.GOARCH))
	s.t.Log(s.run(`printf 'secret-db1\nsecret-db2\n' | built/usr/sbin/` + write))
	s.t.Log(s.run(strings.Replace(steps.Install, "/usr/sbin/", "built/usr/sbin/", 1)))
	for command := range strings.SplitSeq(steps.Try+"\n"+manual.Switchover(s.t), "\n") {
		s.eventually(command)
	}
}

// upgrade installs the package again on the holder. The daemon must change to the new file of the
// program, and the kernel must not report that the address was removed.
func (s *site) upgrade(node string) {
	s.eventually("ssh root@" + node + " solevip status >/dev/null")
	s.run("scp solevip_*.deb root@" + node + ":/tmp/solevip.deb")
	before := s.status(node)
	events := s.run(fmt.Sprintf(`nsenter -n -t $(cat %[1]s.pid) ip -o monitor address >events 2>&1 &
		trap "kill $!" EXIT
		mark() { # returns when the monitor has reported all that happened before
			until grep -q $1 events; do nsenter -n -t $(cat %[1]s.pid) ip address replace $1/8 dev lo; sleep 0.1; done
		}
		mark 127.0.0.2
		ssh root@%[1]s dpkg -i /tmp/solevip.deb
		mark 127.0.0.3
		cat events`, node))
	s.eventually("ssh root@" + node + " solevip status >/dev/null")
	if after := s.status(node); after.Groups[0].Epoch != before.Groups[0].Epoch || regexp.MustCompile(`Deleted.* 10\.0\.0\.100`).MatchString(events) {
		s.t.Errorf("the upgrade interrupted the address: %+v\n%s", after.Groups[0], events)
	}
	if program := s.run("ssh root@" + node + " 'readlink /proc/$(cat /run/solevip.pid)/exe'"); program != "/usr/sbin/solevip" {
		s.t.Errorf("the daemon runs %s\n%s", program, events)
	}
}

func (s *site) status(node string) (status api.Status) {
	s.t.Helper()
	out, _ := s.try("ssh root@" + node + " solevip status -o json") // the exit code is about the groups
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		s.t.Fatalf("%v:\n%s", err, out)
	}
	return status
}
