package systemd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/deaddisk"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestServices follows two units of a package from their adoption to the removal of solevip. The
// store is above the addresses, and the front listens on the address.
func TestServices(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.None))
	t.Parallel()
	s := newSite(t, engine{kind: nspawn.None, unit: store})
	for _, step := range []struct {
		name string
		do   func(*site)
	}{
		{"the item alone", (*site).testUnitPackage},
		{"a database's stuck start", (*site).testStuckStart},
		{"README", (*site).followREADME},
		{"the sandboxes", (*site).checkSandboxes},
		{"the arbiter's life", (*site).tendArbiter},
		{"adoption by reload", (*site).adoptShop},
		{"start by hand and upgrade on the backup", (*site).startShopOnBackup},
		{"restart by hand and upgrade on the holder", (*site).restartShopOnHolder},
		{"maintenance", (*site).maintainShop},
		{"a stopped group stays stopped", (*site).keepShopStopped},
		{"a unit's own time-out", (*site).saveShopSlowly},
		{"crashes until the hand-over", (*site).crashShop},
		{"slow stop of the daemon, and the last member", (*site).leaveShopAlone},
		{"reboot of the holder", (*site).rebootShop},
		{"a process that hangs in the kernel", (*site).hangShop},
		{"removal of an item", (*site).removeFront},
		{"removal of the package", (*site).removeSolevipFromShop},
	} {
		if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
			return
		}
	}
}

// adoptShop begins with a store that runs on both members, as its package has started it. The
// front's time-out is beyond the test's patience, so that it can't hide a deadlock at shutdown.
func (s *site) adoptShop() {
	s.installShop()
	g, err := s.groupAt("arb")
	s.must(err)
	lifetime := s.run(g.Holder, storeLifetime)
	const services = `services:\n      - unit: shop-store\n      - addresses\n` +
		`      - {unit: shop-front, stop_timeout: 10m}`
	s.run(nspawn.Client, `sed -i '/^  orders:/a\    `+services+`' orders/solevip.yaml`)
	s.applyDirectory()
	if now := s.awaitShop(); now.epoch != g.Epoch || s.run(g.Holder, storeLifetime) != lifetime {
		s.t.Fatalf("the store was not adopted in epoch %d: %+v", g.Epoch, now)
	}
}

func (s *site) startShopOnBackup() {
	before := s.awaitShop()
	const lastStart = "systemctl show -p InactiveExitTimestampMonotonic shop-store"
	last := s.run(before.backup, lastStart)
	s.run(before.backup, "systemctl start shop-store; dpkg -i /mnt/shop.deb")
	if s.run(before.backup, lastStart) != last {
		s.t.Error("the store was started")
	}
	s.expectShop(before)
}

func (s *site) restartShopOnHolder() {
	before := s.awaitShop()
	lifetime := s.run(before.holder, storeLifetime)
	s.run(before.holder, "dpkg -i /mnt/solevip_test.deb; systemctl daemon-reexec; systemctl kill --kill-whom=main --signal=KILL solevip")
	if s.expectShop(before); s.run(before.holder, storeLifetime) != lifetime {
		s.t.Error("an upgrade or a crash of the daemon restarted the store")
	}
	s.run(before.holder, "echo 3 >/run/shop-delay; systemctl restart shop-store; rm /run/shop-delay; dpkg -i /mnt/shop.deb; systemctl is-active shop-store")
	s.expectShop(before)
	s.awaitStore(before.holder, "no restart is counted", func(m api.ServiceMember) bool { return m.Restarts == 0 })
}

func (s *site) maintainShop() {
	before := s.awaitShop()
	s.confirm(before.holder, "solevip maintenance on --reason upgrade")
	s.run(before.holder, "systemctl stop shop-store")
	s.awaitStore(before.holder, "the stop is reported", func(m api.ServiceMember) bool { return m.State == api.ServiceStopped })
	s.run(before.holder, "systemctl reload solevip; sleep 3; systemctl is-active shop-store | grep -x inactive")
	s.run(before.holder, "systemctl start shop-store; systemctl is-active shop-store")
	s.expectShop(before)
	s.confirm(before.holder, "solevip maintenance off")
}

// keepShopStopped restarts the daemon before its next regular check of the units.
func (s *site) keepShopStopped() {
	before := s.awaitShop()
	staysStopped := func() {
		s.await("every node names the cause", func() error { return s.onAll(nodes, "{ solevip status || true; } | grep 'no node starts the group'") })
		s.must(s.onAll(members, "sleep 4; systemctl is-active shop-store | grep -x inactive"))
	}
	s.confirm(before.holder, "solevip maintenance on --reason fsck")
	s.run(before.holder, "systemctl stop shop-front shop-store; systemctl restart solevip")
	staysStopped()
	s.reboot(before.holder)
	s.run(before.backup, "systemctl restart solevip")
	staysStopped()
	s.confirm(before.holder, "solevip maintenance off")
	if now := s.awaitShop(); now.epoch != before.epoch+1 {
		s.t.Errorf("got %+v after %+v", now, before)
	}
}

// saveShopSlowly edits the holder's unit under a running daemon. Its stop outlasts the default.
func (s *site) saveShopSlowly() {
	const dropIn = "/etc/systemd/system/shop-store.service.d/slow.conf"
	before := s.awaitShop()
	s.run(before.holder, `printf '[Service]\nTimeoutStopSec=600\nExecStop=sh -c "sleep 85 && touch /run/saved"\n' >`+dropIn+`
		systemctl daemon-reload; systemctl restart solevip; rm /run/saved `+dropIn+`; systemctl daemon-reload`)
	s.expectShop(before.moved())
}

func (s *site) crashShop() {
	before := s.awaitShop()
	for restarts := 1; restarts <= 2; restarts++ {
		s.crashStore(before.holder, restarts)
		s.expectShop(before)
	}
	s.run(before.holder, killStore)
	s.await("the hand-over", func() error { return s.frontAnswers(before.backup) })
	s.expectShop(before.moved())
}

// leaveShopAlone stops the holder's daemon, which takes longer than its unit allows.
func (s *site) leaveShopAlone() {
	before := s.awaitShop()
	s.run(before.holder, `mkdir /run/systemd/system/solevip.service.d; cd /run/systemd/system/solevip.service.d
		printf '[Service]\nTimeoutStopSec=3\n' >short.conf; systemctl daemon-reload; echo 4 >/run/shop-delay
		systemctl stop solevip; systemctl show -p Result solevip | grep success
		rm short.conf /run/shop-delay; systemctl daemon-reload`)
	s.await("the front answers", func() error { return s.frontAnswers(before.backup) })
	g, err := s.groupAt(before.backup)
	s.must(err)
	for restarts := g.Service(store).On(before.backup).Restarts + 1; restarts <= 4; restarts++ {
		s.crashStore(before.backup, restarts)
	}
	s.run(before.holder, "systemctl start solevip")
	s.expectShop(before.moved())
}

// rebootShop also boots a backup on which the store is enabled.
func (s *site) rebootShop() {
	before := s.awaitShop()
	s.run(before.holder, "systemd-run --unit iscsid sleep infinity; echo 1 >/run/shop-delay")
	oldBoot := s.reboot(before.holder)
	s.expectShop(before.moved())
	all := s.journal(before.holder, "_PID=1", "_BOOT_ID="+strings.ReplaceAll(oldBoot, "-", ""))
	shutdown := all[max(0, strings.LastIndex(all, "Started iscsid")):]
	for _, order := range [][]string{
		{"Stopping solevip.service", "Stopped shop-front", "Stopping shop-store", "shop-store.service: Deactivated successfully",
			"solevip.service: Deactivated successfully", "Stopping iscsid"},
		{"Stopped solevip.service", "Stopping networking"},
	} {
		rest, found := shutdown, false
		for _, event := range order {
			if _, rest, found = strings.Cut(rest, event); !found {
				s.t.Fatalf("%q is out of order:\n%s", event, shutdown)
			}
		}
	}
	if boot := s.journal(before.holder, "UNIT="+store, "-b"); !strings.Contains(boot, "skipped") || strings.Contains(boot, "Started") {
		s.t.Errorf("the boot did not skip the store:\n%s", boot)
	}
}

// hangShop makes a stop that systemd calls finished. The group moves only when the process is gone.
func (s *site) hangShop() {
	before := s.awaitShop()
	disk, thaw := deaddisk.New(s.t)
	s.runWithDirectory(before.holder, disk, fmt.Sprintf("exec >/dev/null 2>&1; %s; echo $! >/sys/fs/cgroup/system.slice/%s/cgroup.procs", deaddisk.Mkdir("/proc/self/fd/3"), store))
	s.run(before.holder, "systemctl restart --no-block solevip")
	s.await("systemd calls it stopped", func() error {
		return s.onAll([]string{before.holder}, "systemctl is-active shop-store | grep -x inactive")
	})
	s.run(before.backup, "sleep 3; systemctl is-active shop-store | grep -x inactive")
	thaw()
	s.expectShop(before.moved())
}

func (s *site) removeFront() {
	const gone = "test ! -e /etc/systemd/system/shop-front.service.d"
	before := s.awaitShop()
	s.editFiles("/unit: shop-front/d")
	s.await("the backup's drop-in is gone", func() error { return s.onAll([]string{before.backup}, gone) })
	s.must(s.frontAnswers(before.holder))
	s.run(before.holder, "! "+gone)
	s.await("a switchover", func() error { return s.onAll([]string{before.holder}, "solevip switchover orders") })
	s.must(s.onAll(members, gone+"; ! systemctl is-active shop-front"))
}

func (s *site) removeSolevipFromShop() {
	for _, node := range members {
		if out := s.run(node, "dpkg -r solevip"); !strings.Contains(out, "systemctl disable "+store) {
			s.t.Errorf("no warning of the enabled unit:\n%s", out)
		}
		s.run(node, `test ! -e /etc/systemd/system/shop-store.service.d; systemctl is-active shop-store | grep -x inactive
			systemctl start shop-store; systemctl is-active shop-store`)
	}
}
