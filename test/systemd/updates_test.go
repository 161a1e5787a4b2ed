package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestAutomaticUpdates goes from unattended-upgrades to the example timer, as docs/operation.md says.
func TestAutomaticUpdates(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, e := range engines {
		t.Run(string(e.kind), func(t *testing.T) {
			need.Available(t, nspawn.Available(e.kind))
			need.Available(t, nspawn.Available(nspawn.Updates))
			t.Parallel()
			s := newSite(t, e, nspawn.Updates)
			for _, step := range []struct {
				name string
				do   func(*site)
			}{
				{"set-up", func(s *site) { s.protectDatabase(); s.serveRepository() }},
				{"doctor agrees with unattended-upgrades", (*site).compareWithUnattendedUpgrades},
				{"the timer is installed", (*site).installUpdateTimer},
				{"solevip and the server are updated", (*site).updateAllNodes},
				{"nothing is pending", (*site).updateNothing},
				{"only a reboot is needed", (*site).rebootWithoutUpdates},
				{"a new major version", (*site).refuseMajorVersion},
				{"a new series of MariaDB or MySQL", (*site).refuseNewSeries},
				{"dnf", (*site).updateWithDnf},
				{"a new series with dnf", (*site).refuseNewSeriesWithDnf},
			} {
				if !t.Run(step.name, func(t *testing.T) { s.play(t, step.do) }) {
					return
				}
			}
		})
	}
}

// serverPackage is the package whose scripts restart the server.
func (e engine) serverPackage() string {
	if e.kind == nspawn.MySQL {
		return "mysql-server"
	}
	return strings.Fields(e.packages)[0]
}

// publish adds a package to the repository, with a suffix to its version. A new configuration file
// in it would make dpkg ask.
func (s *site) publish(deb, suffix string) {
	s.run(nspawn.Client, fmt.Sprintf(`rm -rf next; dpkg-deb -R %s next; sed -i '/^Version:/s/$/%s/' next/DEBIAN/control
		mkdir -p next/etc; echo '%[2]s' >next/etc/edited-$(dpkg-deb --field %[1]s Package)
		(cd next; ls -d etc/edited-*) | sed 's,^,/,' >>next/DEBIAN/conffiles
		dpkg-deb -Znone --build next repository
		cd repository; rm -f Release; apt-ftparchive packages . >Packages
		apt-ftparchive -o APT::FTPArchive::Release::Origin=Debian -o APT::FTPArchive::Release::Label=Debian release . >../Release
		mv ../Release .`, deb, suffix))
}

// serveRepository replaces the nodes' package sources by one that has a newer server.
func (s *site) serveRepository() {
	s.run(nspawn.Client, "mkdir repository; systemd-run python3 -m http.server --directory /root/repository 80")
	s.run(nspawn.Client, "cp /var/cache/apt/archives/"+s.engine.serverPackage()+"_*.deb server.deb")
	s.publish("server.deb", "+1")
	s.await("the repository answers", func() error {
		return s.onAll(s.nodes, `echo 'deb [trusted=yes] http://client/ ./' >/etc/apt/sources.list; apt-get update --error-on=any
			echo 'Unattended-Upgrade::Origins-Pattern:: "origin=Debian";' >/etc/apt/apt.conf.d/60origins`)
	})
}

// updateWarnings returns what doctor says about automatic updates.
func (s *site) updateWarnings(node string) string {
	return s.run(node, "solevip doctor --all 2>&1 | sed -n '/automatic updates/p'")
}

func (s *site) compareWithUnattendedUpgrades() {
	node, pkg := s.awaitPair().standby, s.engine.serverPackage()
	option := func(text string) string { return "echo '" + text + "' >/etc/apt/apt.conf.d/70test;" }
	const undo = "rm -f /etc/apt/apt.conf.d/70test /etc/needrestart/conf.d/test.conf /var/lib/apt/periodic/*; apt-mark unhold "
	for _, row := range []struct {
		name, change string
		upgrades     bool
	}{
		{"as installed", "", true},
		{"switched off", option(`APT::Periodic::Unattended-Upgrade "0";`), false},
		{"all periodic work is off", option(`apt::periodic::enable "0";`), false},
		{"blacklisted", option(`Unattended-Upgrade::Package-Blacklist {"` + pkg[:5] + `";};`), false},
		{"the blacklist matches only the middle", option(`Unattended-Upgrade::Package-Blacklist {"` + pkg[1:] + `";};`), true},
		{"not on a lax whitelist", option(`Unattended-Upgrade::Package-Whitelist {"bash";};`), true},
		{"on hold", "apt-mark hold " + pkg, false},
	} {
		// apt's own script decides whether to call the program, which here only says what it would do.
		out := s.run(node, row.change+`
			printf '#!/bin/sh\n/usr/bin/unattended-upgrade --dry-run --verbose >/run/dry-run 2>&1\n' >/usr/local/bin/unattended-upgrade
			chmod +x /usr/local/bin/unattended-upgrade; : >/run/dry-run; /usr/lib/apt/apt.systemd.daily install; cat /run/dry-run`)
		warnings := s.updateWarnings(node)
		if does := strings.Contains(out, "will be upgraded: "+pkg); does != row.upgrades || does != (warnings != "") {
			s.t.Errorf("%s: unattended-upgrades says:\n%s\ndoctor says:\n%s", row.name, out, warnings)
		}
		s.run(node, undo+pkg)
	}
	needrestart := func(text string) string { return "echo '" + text + "' >>/etc/needrestart/conf.d/test.conf;" }
	automatic, ubuntu := needrestart(`$nrconf{restart} = "a";`), option(`DPkg::Post-Invoke {"/usr/lib/needrestart/apt-pinvoke -m u";};`)
	for _, row := range []struct{ change, want string }{
		{option(`Unattended-Upgrade::Automatic-Reboot "true";`), "reboot this machine"},
		{automatic, "needrestart"},
		{automatic + needrestart(`$nrconf{override_rc}{qr(^`+pkg[:5]+`)} = 0;`), ""},
		{ubuntu, "needrestart"},
		{ubuntu + needrestart(`$nrconf{restart} = "l";`), ""},
	} {
		s.run(node, row.change+"apt-mark hold "+pkg)
		if got := s.updateWarnings(node); !strings.Contains(got, row.want) || row.want == "" && got != "" {
			s.t.Errorf("after %s doctor says %q, want %q", row.change, got, row.want)
		}
		s.run(node, undo+pkg)
	}
	s.t.Log(s.updateWarnings(node))
	if got := s.updateWarnings("arb"); got != "" {
		s.t.Errorf("the arbiter has no server, but doctor says:\n%s", got)
	}
}

func (s *site) installUpdateTimer() {
	s.must(s.onAll(s.nodes, s.runbook("Automatic updates", 1)[0]+"\nsystemctl list-timers solevip-update.timer | grep ' 03:00:00 UTC'"))
	if got := s.updateWarnings("db1"); got != "" {
		s.t.Errorf("doctor still says:\n%s", got)
	}
}

// updateAllNodes publishes yet newer packages while the primary waits. No node may install those.
func (s *site) updateAllNodes() {
	before, pkg := s.awaitPair(), s.engine.serverPackage()
	s.publish("/mnt/solevip_test.deb", "+1")
	s.must(s.onAll(s.nodes, `echo edited >/etc/edited-solevip; echo '$nrconf{restart} = "a";' >/etc/needrestart/conf.d/test.conf`))
	boots := s.bootIDs()
	s.atOnce(s.nodes, `cd /etc/systemd/system; mkdir solevip-update.timer.d
		printf '%s\n' [Timer] OnCalendar= 'OnCalendar=`+time.Now().Add(20*time.Second).UTC().Format(time.DateTime)+` UTC' >solevip-update.timer.d/now.conf
		systemctl daemon-reload; systemctl restart solevip-update.timer`)
	s.await("the downloads", func() error { return s.onAll(s.nodes, "journalctl -u solevip-update | grep 'Download complete'") })
	s.run(nspawn.Client, "rm repository/*.deb")
	s.publish("server.deb", "+2")
	s.run(before.primary, "apt-get update; apt-get clean")
	for _, node := range []string{before.standby, "arb", before.primary} {
		s.awaitWithin(5*time.Minute+patience, "the update's end", func() error {
			return s.onAll([]string{node}, "systemctl is-active solevip-update | grep -vx activating")
		})
		s.t.Log(s.journal(node, "--unit=solevip-update.service", "--output=cat"))
	}
	s.awaitNoDrain()
	s.expectOneMove(before)
	s.must(s.onAll(s.nodes, `solevip status; dpkg-query --show solevip | grep '+1$'; grep -x edited /etc/edited-solevip`))
	s.must(s.onAll(s.members, "dpkg-query --show "+pkg+" | grep '+1$'"))
	if now := s.bootIDs(); fmt.Sprint(now) != fmt.Sprint(boots) {
		s.t.Errorf("a node has rebooted without need: %v, then %v", boots, now)
	}
}

func (s *site) updateNothing() {
	before := s.awaitPair()
	s.must(s.onAll(s.members, "apt-mark hold "+s.engine.serverPackage())) // its newer version doesn't count
	s.atOnce(s.nodes, "systemctl start solevip-update; journalctl -u solevip-update -n 5 | grep 'no updates are pending'")
	s.expectPair(before)
}

// rebootWithoutUpdates expects a reboot for each cause. The lab's machines have the host's boot time,
// so the kernel must be removed again.
func (s *site) rebootWithoutUpdates() {
	before := s.awaitPair()
	for _, cause := range []string{
		"cd /usr/lib/*-linux-gnu; cp -p libc.so.6 new; mv new libc.so.6", "touch /boot/vmlinuz-99", "touch /run/reboot-required",
		"cd /usr/sbin; cp -p sshd new; mv new sshd",
	} {
		boots := s.bootIDs()
		s.run(before.standby, cause+"; systemctl start --no-block solevip-update")
		s.await("a reboot", func() error { return s.rebooted(before.standby, boots) })
		s.awaitNoDrain()
		s.run(before.standby, "rm -f /boot/vmlinuz-99; solevip-update | grep 'no reboot is needed'")
	}
	if log := s.journal(before.standby, "--unit=solevip-update.service"); strings.Contains(log, "Failed") {
		s.t.Errorf("a reboot counts as a failure:\n%s", log)
	}
	s.expectPair(before)
}

// emptyDeb returns the commands that build a package without files in /mnt.
func emptyDeb(name, version, more string) string {
	return fmt.Sprintf(`mkdir -p fake/DEBIAN fake/etc
		printf '%%s\n' 'Package: %s' 'Version: %s' 'Architecture: all' 'Maintainer: a' 'Description: a' '%s' \
			>fake/DEBIAN/control; dpkg-deb --build fake /mnt/%[1]s%[2]s.deb;`, name, version, more)
}

// refuseMajorVersion publishes what PostgreSQL's own repository does once a year.
func (s *site) refuseMajorVersion() {
	s.run(nspawn.Client, emptyDeb("postgresql", "1", "")+emptyDeb("postgresql", "99", "Depends: postgresql-99")+
		emptyDeb("postgresql-99", "1", "")+"cp /mnt/postgresql99.deb repository")
	s.publish("/mnt/postgresql-991.deb", "+1")
	out, err := s.try("arb", "dpkg -i /mnt/postgresql1.deb; solevip-update")
	if err == nil || !strings.Contains(out, "apt-mark hold postgresql") {
		s.t.Errorf("the script says:\n%s", out)
	}
	s.run("arb", "apt-mark hold postgresql; solevip-update | grep 'no updates are pending'")
}

// serverVersions are a vendor's package, with a minor update and the next series.
type serverVersions struct{ name, installed, minor, major string }

// refuseNewSeries publishes what the vendors' rolling repositories do.
func (s *site) refuseNewSeries() {
	for _, v := range []serverVersions{
		{"mariadb-server-core", "1:11.1.2", "1:11.1.3", "1:11.10.1"},
		{"mysql-community-server", "8.4.5-1debian12", "8.4.6-1debian12", "9.4.0-1debian12"},
	} {
		offer := func(version string) {
			s.run(nspawn.Client, "rm -f repository/*.deb;"+emptyDeb(v.name, version, ""))
			s.publish("/mnt/"+v.name+version+".deb", "+1")
		}
		s.run(nspawn.Client, emptyDeb(v.name, v.installed, ""))
		s.run("arb", "dpkg -i /mnt/"+v.name+v.installed+".deb")
		s.expectOnlyMinorUpdate(v, offer, "dpkg-query --show "+v.name, "apt-mark hold "+v.name)
	}
}

func (s *site) refuseNewSeriesWithDnf() {
	for _, v := range []serverVersions{
		{"MariaDB-server", "11.4.5", "11.4.6", "11.8.2"},
		{"percona-server-server", "8.0.41", "8.0.42", "8.4.4"},
	} {
		offer := func(version string) { s.publishRPM(v.name, version) }
		offer(v.installed)
		s.run("arb", "dnf -y --refresh install "+v.name)
		s.expectOnlyMinorUpdate(v, offer, "rpm --query "+v.name,
			`printf '%s\n' [main] excludepkgs=MariaDB-server,`+v.name+" >/etc/dnf/dnf.conf")
	}
}

// expectOnlyMinorUpdate runs the script on the arbiter. The command hold must end the refusal.
func (s *site) expectOnlyMinorUpdate(v serverVersions, offer func(version string), query, hold string) {
	offer(v.minor)
	s.run("arb", "solevip-update")
	s.awaitNoDrain()
	offer(v.major)
	if out, err := s.try("arb", "solevip-update"); err == nil || !strings.Contains(out, "new major version") {
		s.t.Errorf("with %s %s the script says:\n%s", v.name, v.major, out)
	}
	s.run("arb", hold+"; solevip-update | grep 'no updates are pending'; "+query+" | grep -F "+v.minor)
}

// publishRPM adds a package without files to dnf's repository.
func (s *site) publishRPM(name, version string) {
	s.run(nspawn.Client, fmt.Sprintf(`printf '%%s\n' 'Name: %s' 'Version: %s' 'Release: 1' 'Summary: a tool' \
			'License: MIT' 'BuildArch: noarch' %%description %%files >tool.spec
		rpmbuild -bb --define '_rpmdir /root/repository/rpm' tool.spec; createrepo_c repository/rpm`, name, version))
}

// updateWithDnf makes the arbiter a machine that has dnf in place of apt.
func (s *site) updateWithDnf() {
	publish := func(version int) { s.publishRPM("tool", fmt.Sprint(version)) }
	publish(1)
	s.run("arb", `mv /usr/bin/apt-get /usr/bin/apt-get.away; mkdir -p /etc/dnf/vars /etc/yum.repos.d; echo 9 >/etc/dnf/vars/releasever
		printf '%s\n' [lab] name=lab baseurl=http://client/rpm gpgcheck=0 metadata_expire=1 >/etc/yum.repos.d/lab.repo
		dnf -y install tool; solevip-update | grep 'no updates are pending'`)
	publish(2)
	standby := s.awaitPair().standby
	s.run(standby, "systemd-run solevip node drain -- sh -c 'touch /run/busy; while test -e /run/busy; do sleep 1; done'")
	s.await("the standby has the lock", func() error { return s.onAll([]string{standby}, "test -e /run/busy") })
	s.run("arb", "systemd-run --unit dnf-update --remain-after-exit solevip-update")
	s.await("the download", func() error { return s.onAll([]string{"arb"}, "pgrep -f '^solevip node drain'") })
	s.run(nspawn.Client, "rm -r repository/rpm")
	publish(3)
	s.run(standby, "rm /run/busy")
	s.await("the update", func() error {
		return s.onAll([]string{"arb"}, "journalctl -u dnf-update; systemctl show -P SubState dnf-update | grep -x exited")
	})
	s.run("arb", "rpm --query tool | grep tool-2-1")
	s.awaitNoDrain()
}
