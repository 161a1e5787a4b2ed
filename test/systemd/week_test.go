package systemd

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// week is a site whose nodes each have a file system of their own, which a snapshot can freeze.
type week struct {
	*site
	disks string // has a mount point for each node
	load  workload

	mayPage bool // the present step has an outage, or ends the protection for long
}

// TestAnOrdinaryWeek plays routine events with the file that init wrote. After each one a failover
// must be possible again without an operator, and no machine's power may have been cut.
func TestAnOrdinaryWeek(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if !*underLease {
		t.Run(string(nspawn.None), func(t *testing.T) { playWeek(t, pairAndArbiter, engine{kind: nspawn.None, unit: store}) })
	}
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) { playWeek(t, pairAndArbiter, e) })
	}
}

func playWeek(t *testing.T, l layout, e engine) {
	need.Available(t, nspawn.Available(e.kind))
	t.Parallel()
	w := &week{disks: mountDisks(t, l.nodes)}
	w.site = l.newSite(t, e)
	t.Cleanup(func() {
		if w.load.reader != nil {
			w.load.reader.stop()
		}
	})
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"set-up", w.setUp},
		{"snapshot of each disk", w.snapshotEach},
		{"snapshot of all disks", func() { w.snapshot(8*time.Second, w.nodes...) }},
		{"bulk load", w.withDatabase(w.bulkLoad)},
		{"work on the standby", w.withDatabase(w.workOnStandby)},
		{"the standby is out of service", w.withThreeMembers(w.takeStandbyOutOfService)},
		{"switchover to the third member", w.withThreeMembers(w.switchOverToThird)},
		{"alter a table", w.withDatabase(w.alterTable)},
		{"restart while the standby lags", w.withDatabase(w.restartWhileStandbyLags)},
		{"reboot of the switch", w.rebootSwitch},
		{"reboot of each node", w.rebootEach},
		{"a boot skips the server", w.withDatabase(w.rebootWithSkippedStart)},
		{"a server starts slowly", w.withDatabase(w.rebootWithSlowStart)},
		{"maintenance", w.withDatabase(w.maintain)},
		{"load a dump", w.withDatabase(w.loadDump)},
		{"a second data directory", w.withDatabase(w.secondDataDirectory)},
		{"upgrade", w.upgrade},
		{"tuning and hardening", w.withDatabase(w.tuneAndHarden)},
		{"off and on, the holder last", w.offAndOnInTurn},
		{"off and on, the backup last", w.offAndOnBackupLast},
		{"off and on, all at once", w.offAndOnAtOnce},
		{"keep the database down", w.withThreeMembers(w.keepDown)},
		{"point-in-time recovery", w.withDatabase(w.recoverToPointInTime)},
		{"power test of each member", w.withThreeMembers(withPowerDevice(w.shootEach))},
		{"leaving", w.withThreeMembers(w.leave)},
	} {
		began := time.Now()
		if step.do != nil && !t.Run(step.name, func(t *testing.T) { w.play(t, func(*site) { w.do(step.do) }) }) {
			return
		}
		if pages := w.takePages(); pages != "" && !w.mayPage { // the week can go on
			t.Errorf("%s paged an operator:\n%s", step.name, pages)
			w.t = t
			w.report(began)
		}
	}
}

// do plays a step, and checks what must hold after each.
func (w *week) do(step func()) {
	w.mayPage = false
	step()
	if w.last == (pair{}) { // detached servers don't fail over
		w.settled()
	}
	if w.engine.kind != nspawn.None {
		w.checkWorkload()
	}
}

// withDatabase leaves a step out of the week of a group that has only services.
func (w *week) withDatabase(step func()) func() {
	if w.engine.kind == nspawn.None {
		return nil
	}
	return step
}

// withPowerDevice leaves a step out of a week under a lease.
func withPowerDevice(step func()) func() {
	if *underLease {
		return nil
	}
	return step
}

// onHost runs a shell script outside of the machines. Its arguments begin at $0.
func onHost(script string, args ...string) error {
	if out, err := exec.Command("sh", append([]string{"-ec", script}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return nil
}

func mountDisks(t *testing.T, nodes []string) string {
	dir, err := os.MkdirTemp("/var/tmp", "solevip-disks")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	for _, node := range nodes {
		disk := filepath.Join(dir, node)
		need.Available(t, onHost(`truncate -s 4G "$0.img"; mkfs.ext4 -q "$0.img"; mkdir "$0"; mount -o loop "$0.img" "$0"`, disk))
		t.Cleanup(func() {
			if err := onHost(`umount "$0"`, disk); err != nil {
				t.Error(err)
			}
		})
	}
	return dir
}

// moveDisks gives each node its own file system.
func (w *week) moveDisks() {
	w.shutDown(w.nodes...)
	for _, node := range w.nodes {
		w.must(w.lab.MoveDisk(node, filepath.Join(w.disks, node)))
	}
	w.switchOn(w.nodes...)
}

func (w *week) setUp() {
	w.moveDisks()
	if w.engine.kind == nspawn.None {
		w.followREADME()
		w.adoptShop()
	} else {
		w.protectDatabase()
		w.installPager()
		w.startWorkload()
	}
}

// settled waits until the group works and can fail over.
func (w *week) settled() (now shop) {
	w.t.Helper()
	if w.engine.kind == nspawn.None {
		now = w.awaitShop()
	} else {
		p := w.awaitPair()
		now = shop{p.primary, p.standby, p.epoch}
	}
	w.await("a failover is possible", func() error { return w.onAll(w.nodes, "solevip status --require-failover") })
	return now
}

// nothingMoves checks that the group stays with its holder. A third member may replace the standby.
func (w *week) nothingMoves(during func()) {
	w.t.Helper()
	before := w.settled()
	during()
	if after := w.settled(); after.holder != before.holder || after.epoch != before.epoch {
		w.t.Fatalf("the group went from %+v to %+v", before, after)
	} else if after != before {
		w.t.Logf("%s has replaced %s as the standby", after.backup, before.backup)
	}
}

func (w *week) snapshotEach() {
	for _, node := range w.nodes {
		w.snapshot(2*time.Second, node)
	}
}

// snapshot freezes the whole root file systems of machines, as a hypervisor's guest agent does.
func (w *week) snapshot(long time.Duration, machines ...string) {
	w.mayPage = len(machines) == len(w.nodes) // the ledger is away for longer than a lease
	fsfreeze := func(flag string) (err error) {
		for _, m := range machines {
			err = errors.Join(err, onHost(`fsfreeze "$0" "$1"`, flag, filepath.Join(w.disks, m)))
		}
		return err
	}
	w.nothingMoves(func() {
		err := fsfreeze("--freeze")
		time.Sleep(long)
		w.must(errors.Join(err, fsfreeze("--unfreeze")))
		time.Sleep(5 * time.Second) // a lease, in which a failover would begin
	})
}

// rebootSwitch brings the holder's port up late, as spanning tree may.
func (w *week) rebootSwitch() {
	w.mayPage = true
	before := w.settled()
	third := w.third(before.holder, before.backup)
	for _, node := range []string{third, before.backup, before.holder} {
		w.must(w.lab.Unplug(node))
	}
	time.Sleep(10 * time.Second)
	w.must(errors.Join(w.lab.Plug(third), w.lab.Plug(before.backup)))
	time.Sleep(15 * time.Second)
	w.must(w.lab.Plug(before.holder))
}

func (w *week) rebootEach() {
	before := w.settled()
	third := w.third(before.holder, before.backup)
	for _, node := range []string{third, before.backup} {
		w.nothingMoves(func() { w.reboot(node) })
	}
	w.reboot(before.holder)
}

// rebootWithSkippedStart has systemd skip the standby's first start, as it does if the daemon has no
// quorum yet. The condition takes a second, so that the daemon's own start joins the skipped one.
func (w *week) rebootWithSkippedStart() {
	standby := w.settled().backup
	dropIn := "/etc/systemd/system/" + strings.TrimSuffix(w.engine.unit, ".service") + ".service.d/skip.conf"
	w.run(standby, `printf '%s\n' '[Service]' 'ExecCondition=+/bin/sh -c "test -e /run/skipped || { touch /run/skipped; sleep 1; exit 1; }"' >`+dropIn)
	w.nothingMoves(func() { w.reboot(standby) })
	if log := w.run(standby, "journalctl --boot --unit=solevip"); strings.Contains(log, "without truncating") {
		w.t.Errorf("the skipped start was taken for a failed recovery:\n%s", log)
	}
	w.run(standby, "rm /run/skipped "+dropIn+"; systemctl daemon-reload")
}

// slowStartUnit holds a starting server up for 45 s, as a large buffer pool or a recovery may. It
// stops PostgreSQL's startup process, or another server once it has its first threads. If PostgreSQL
// has started by then, that would stop a running standby's replay, which rightly pages.
const slowStartUnit = `[Service]
ExecStart=/bin/sh -ec 'until pid=$(pgrep -f "^postgres: .*startup" || ls /proc/$(systemctl show -P MainPID %s)/task 2>&- | sed -n 3p | grep .); \
	do sleep 0.01; done; kill -STOP $$pid; sleep 1; \
	if pg_isready -q 2>&-; then result=late; else result=slow; sleep 44; fi; kill -CONT $$pid; echo $$result >/run/slowed'
[Install]
WantedBy=basic.target`

// rebootWithSlowStart reboots the standby, whose server then answers late. That must page nobody.
func (w *week) rebootWithSlowStart() {
	standby := w.settled().backup
	w.run(standby, "cat >/etc/systemd/system/slow.service <<'END'\n"+fmt.Sprintf(slowStartUnit, w.engine.unit)+"\nEND\nsystemctl enable slow")
	for attempt := 1; ; attempt++ {
		w.nothingMoves(func() {
			w.reboot(standby)
			w.await("the server goes on", func() error { return w.onAll([]string{standby}, "test -s /run/slowed") })
		})
		if strings.Contains(w.run(standby, "cat /run/slowed"), "slow") {
			break
		}
		if attempt == 5 {
			w.t.Fatal("the server always started before the test could hold it up")
		}
	}
	w.run(standby, "systemctl disable slow; rm /etc/systemd/system/slow.service")
}

// maintain restarts the standby's daemon and reboots the primary while failovers are suspended.
func (w *week) maintain() {
	before := w.awaitPair()
	w.t.Log(w.run(before.primary, "solevip maintenance on --for 30m --reason patching; solevip status"))
	w.run(before.standby, "systemctl restart solevip")
	after := w.awaitPair()
	if after.epoch != before.epoch {
		w.t.Fatalf("the pair went from %+v to %+v", before, after)
	}
	w.reboot(after.primary)
	w.awaitWrites()
	w.run(after.standby, "solevip maintenance off") // only then does the rebooted server rejoin
	w.expectOneMove(after)
}

// upgrade installs solevip's package with a higher version, and then the service's packages.
func (w *week) upgrade() {
	w.run(nspawn.Client, `dpkg-deb -R /mnt/solevip_test.deb next; sed -i '/^Version:/s/$/+1/' next/DEBIAN/control
		dpkg-deb -Znone --build next /mnt/next.deb`)
	before := w.settled()
	third := w.third(before.holder, before.backup)
	for _, node := range []string{third, before.backup, before.holder} {
		w.nothingMoves(func() { w.run(node, "apt-get install -y /mnt/next.deb") })
	}
	for _, node := range append(w.replicas(before.holder), before.holder) {
		if w.engine.kind == nspawn.None {
			w.run(node, "dpkg -i /mnt/shop.deb")
		} else {
			w.reinstall(node)
		}
		w.settled()
	}
}

func (w *week) offAndOnInTurn() {
	before := w.settled()
	third := w.third(before.holder, before.backup)
	for _, node := range []string{before.backup, third, before.holder} {
		w.shutDown(node)
	}
	w.switchOn(third, before.backup)
	time.Sleep(5 * time.Second)
	w.switchOn(before.holder)
}

func (w *week) offAndOnBackupLast() {
	before := w.settled()
	third := w.third(before.holder, before.backup)
	for _, node := range []string{third, before.holder, before.backup} {
		w.shutDown(node)
	}
	w.switchOn(third, before.backup)
	time.Sleep(5 * time.Second)
	w.switchOn(before.holder)
}

func (w *week) offAndOnAtOnce() {
	w.shutDown(w.nodes...)
	w.switchOn(w.nodes...)
}

// shutDown does what a UPS's agent does on each machine.
func (w *week) shutDown(machines ...string) {
	w.t.Helper()
	w.mayPage = true
	began := time.Now()
	w.must(w.onAll(machines, "systemd-run --no-block --on-active=1 --timer-property=AccuracySec=1ms systemctl poweroff"))
	w.await("the machines are off", func() error {
		if i := slices.IndexFunc(machines, w.lab.Powered); i >= 0 {
			return fmt.Errorf("%s still runs", machines[i])
		}
		return nil
	})
	took := time.Since(began)
	if w.t.Logf("the shutdown of %v took %v", machines, took); took > tier.Limit(25*time.Second) {
		w.t.Error("that is too long")
	}
}

func (w *week) switchOn(machines ...string) {
	for _, m := range machines {
		w.must(w.lab.PowerOn(m))
	}
	for _, m := range machines {
		w.awaitBoot(m)
	}
}
