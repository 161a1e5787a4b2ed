package systemd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestApplyWithDnf has nodes with Debian's dnf in place of apt.
func TestApplyWithDnf(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.Updates))
	release050.Need(t)
	t.Parallel()
	const applyOld, applyNew = applyOrders + " --package /mnt/old.rpm", applyOrders + " --package /mnt/new.rpm"
	newSite(t, withoutDatabase, nspawn.Updates).playInOrder(t, []applyStep{
		{"install", func(s *site) {
			s.initBesidePackage(manual.README(s.t))
			s.sharePackage("old.rpm", release050.RPM)
			s.sharePackage("new.rpm", func() ([]byte, error) { return buildPackage("rpm") })
			s.must(s.onAll(nodes, `mv /usr/bin/apt-get /usr/bin/apt-get.away
				mkdir -p /etc/dnf/vars; echo 9 >/etc/dnf/vars/releasever`))
			s.expectFailedApply(applyPackage, "needs exactly one .rpm package")
			s.show(applyOld)
			s.must(s.onAll(nodes, "rpm --query solevip"))
		}},
		{"upgrade", withAddressUp(func(s *site) {
			old := s.statusAt("db1").Version
			s.show(applyPackage + " --package /mnt/new.rpm")
			for _, node := range nodes {
				if s.statusAt(node).Version == old {
					s.t.Errorf("%s still runs %s", node, old)
				}
			}
			s.awaitNoProblem()
		})},
		{"second run and downgrade", withAddressUp(func(s *site) {
			s.leavesAlone(nodes, func() {
				s.run(nspawn.Client, applyNew+" | grep 'The nodes match'")
				s.expectFailedApply(applyOld, "old.rpm can't be installed")
			})
		})},
	})
}

// sharePackage puts one into /mnt of every machine.
func (s *site) sharePackage(name string, build func() ([]byte, error)) {
	content, err := build()
	s.must(err)
	s.must(os.WriteFile(filepath.Join(s.lab.Shared(), name), content, 0o644))
}

// TestApplyWithPlainVRRP has two members, and neither a ledger nor a fence device.
func TestApplyWithPlainVRRP(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.None))
	t.Parallel()
	newSite(t, withoutDatabase).playInOrder(t, []applyStep{
		{"install", func(s *site) {
			s.initBesidePackage(manual.README(s.t))
			s.nodes = members
			s.run(nspawn.Client, `sed -i 's/: fence$/: vrrp/; /arb:/d; /^fencing:/,/^$/d; /^ledger:/,/^$/d' \
				orders/solevip.yaml; cp -a orders good`)
			s.show(applyPackage)
			s.run(nspawn.Client, "ping -c 1 "+address)
		}},
		{"change", withoutAddressChanges(func(s *site) {
			s.show("sed -i s/:9420/:9421/ orders/solevip.yaml; cp -a orders/. good; " + applyOrders)
			s.must(s.onAll(members, "curl -fsS -o /dev/null 127.0.0.1:9421/metrics"))
			s.expectMatch()
		})},
		{"another VRID", withoutAddressChanges(func(s *site) {
			s.run(nspawn.Client, "sed -i 's/vrid: 100/vrid: 101/' orders/solevip.yaml")
			s.leavesAlone(members, func() { s.expectFailedApply(applyOrders, "two nodes would hold its VIPs") })
			s.restoreFolders()
		})},
		{"upgrade", withoutAddressChanges(func(s *site) {
			s.offerNextVersion()
			s.show(applyPackage)
			s.must(s.onAll(members, `solevip status -o json | grep '"version": "`+nextVersion+`"'`))
		})},
	})
}

// withoutAddressChanges fails if db1 loses the VIP during a step, or db2 gets it.
func withoutAddressChanges(step func(*site)) func(*site) {
	return func(s *site) {
		const hasVIP = "ip -oneline address | grep -F " + address
		s.await("only db1 has the VIP", func() error { return s.onAll(members[:1], hasVIP+"; ! ssh db2 '"+hasVIP+"'") })
		s.must(s.onAll(members, `systemd-run --unit addresses -p StandardOutput=truncate:/run/addresses \
			ip -oneline monitor address`))
		step(s)
		for node, event := range map[string]string{"db1": "^Deleted.*" + address, "db2": address} {
			const stop = "systemctl is-active -q addresses; systemctl stop addresses\n"
			if seen := s.run(node, stop+"grep '"+event+"' /run/addresses || true"); seen != "" {
				s.t.Errorf("the VIP has changed on %s:\n%s", node, seen)
			}
		}
	}
}
