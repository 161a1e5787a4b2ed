package systemd

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/manual"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/nspawn"
	"github.com/solevip/solevip/test/kit/tier"
)

// typeREADME types all the README's commands as they are printed, and pulls the cable where it says so.
func (s *site) typeREADME() {
	s.expectNoGo()
	steps := manual.README(s.t)
	s.protectVIP(steps)
	s.failOverByFence()
	if cuts := s.powerCuts(); cuts != 1 {
		s.t.Errorf("the BMCs cut the power %d times, want once", cuts)
	}

	s.addHealthCheck()

	s.run("db1", s.engine.createShop)
	// Each command gets its own answers, as at a terminal: ssh would swallow those of the next.
	for command := range strings.Lines(steps.Pair) {
		s.confirm(nspawn.Client, command)
	}
	s.client = startClient(s.lab, s.engine)
	if p := s.awaitPair(); p.primary != "db1" {
		s.t.Fatalf("%s writes, but db1 had the data", p.primary)
	}
	s.awaitNoProblem()
}

func (s *site) protectVIP(steps manual.Steps) {
	s.initAndInstall(steps)
	s.expectSuccess(steps.Try)
	s.must(s.onAll(members, "solevip status --require-failover; ! solevip status | grep fence-device-unverified"))
	s.run(nspawn.Client, "ping -c 1 "+address)
}

// startWebServer makes a machine answer on port 80 with its name, also after a reboot.
const startWebServer = `cat >/usr/local/bin/web.pl <<'END'
use IO::Socket::INET;
$SIG{PIPE} = "IGNORE";
my $server = IO::Socket::INET->new(LocalPort => 80, Listen => 50, ReuseAddr => 1) or die $@;
while (my $client = $server->accept) { <$client>; print $client "HTTP/1.0 200 OK\r\n\r\n$ARGV[0]" }
END
printf '%s\n' '[Service]' 'ExecStart=perl /usr/local/bin/web.pl %H' '[Install]' WantedBy=multi-user.target \
	>/etc/systemd/system/web.service
systemctl enable --now web
curl -sS --retry 60 --retry-delay 1 --retry-connrefused 127.0.0.1`

// addHealthCheck stops the holder's service, which must move the VIP. It begins and ends on db1.
func (s *site) addHealthCheck() {
	s.must(s.onAll(members, startWebServer))
	withAddressUp(func(s *site) { s.show(manual.HealthCheck(s.t)) })(s)
	s.must(s.frontAnswers("db1"))
	cuts := s.powerCuts()

	s.run("db1", "systemctl stop web")
	s.await("db2 answers on the VIP", func() error { return s.frontAnswers("db2") })
	s.run("db1", "test -z \"$(ip -o address show to "+address+")\"; systemctl start web")
	s.moveBackToDB1()
	s.must(s.frontAnswers("db1"))
	if s.powerCuts() != cuts {
		s.t.Error("the failed check has cut the power")
	}
}

func (s *site) moveBackToDB1() {
	s.await("db1 can take over", func() error {
		return s.onAll(members, "solevip status | grep '^✓.*db1 can take over'")
	})
	s.run(nspawn.Client, manual.Switchover(s.t))
	s.run("db1", "ip address | grep -F "+address+"/")
}

var duration = regexp.MustCompile(`[\d.]+ m?s\b`)

// failOverByFence is step 4. The output must have the README's lines, except for their times.
func (s *site) failOverByFence() {
	shown := strings.Split(manual.Blocks(s.t, "README.md", "Protect a VIP", "console", 1)[0], "\n")
	s.mayFence = true
	s.must(s.lab.Unplug("db1"))
	s.await("the status that the README shows", func() error {
		out, err := s.try(nspawn.Client, strings.TrimPrefix(shown[0], "$ "))
		lines := strings.Split(duration.ReplaceAllString(out, "TIME"), "\n")
		for _, line := range shown[1:] {
			if line != "..." && !slices.Contains(lines, duration.ReplaceAllString(line, "TIME")) {
				return fmt.Errorf("%q is missing (%v):\n%s", line, err, out)
			}
		}
		return err
	})
	s.run("db2", "solevip history -o json | grep power-off-verified; ip address | grep -F "+address+"/")
	s.run(nspawn.Client, "ping -c 1 "+address)

	s.must(s.lab.Plug("db1"))
	s.moveBackToDB1()
}

// TestREADMEVariations uses each of the lines that the README offers in place of IPMI and the arbiter.
func TestREADMEVariations(t *testing.T) {
	tier.Long(t)
	need.Available(t, nspawn.Available(nspawn.MariaDB))
	t.Parallel()
	for name, prepare := range map[string]func(*site) manual.Steps{
		"webhook": func(s *site) manual.Steps {
			return manual.README(s.t).FencedBy(manual.Quoted(s.t, "README.md", "--webhook "))
		},
		"script": func(s *site) manual.Steps {
			s.run(nspawn.Client, "cat >fence.sh <<'END'\n"+outletScript+"\nEND")
			return manual.README(s.t).FencedBy(manual.Quoted(s.t, "README.md", "--script "))
		},
		"etcd": (*site).startEtcd,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newSite(t, engineOf(nspawn.MariaDB)).play(t, func(s *site) {
				hook := s.startOpenWebhook()
				s.protectVIP(prepare(s))
				s.failOverByFence()
				if cuts := len(hook.switchedOff()) + s.powerCuts(); cuts != 1 {
					t.Errorf("the power was cut %d times, want once", cuts)
				}
			})
		})
	}
}

// outletScript takes the number of an outlet, and an action.
const outletScript = `#!/bin/sh
url=https://` + webhookAddress + `/db$1
[ "$2" = status ] || { curl -fsS --cacert ` + trustedCA + ` -X POST "$url/$2" || exit 1; exit 0; }
case $(curl -fsS --cacert ` + trustedCA + ` "$url") in *'"on"'*) exit 0 ;; *'"off"'*) exit 2 ;; *) exit 1 ;; esac`

// followREADME sets up the README's VIP, and moves it to db2.
func (s *site) followREADME() { s.followREADMEWith() }

// followREADMEWith replaces texts in the commands; changes are pairs of an old and a new one.
func (s *site) followREADMEWith(changes ...string) {
	steps := manual.README(s.t, changes...)
	s.initAndInstall(steps)
	s.await("the address is up", func() error { return s.onAll(s.nodes, "solevip status") })
	s.run(nspawn.Client, steps.Try+"\n"+manual.Switchover(s.t)+"\nping -c 1 "+address)
}

func (s *site) expectNoGo() {
	for _, machine := range append([]string{nspawn.Client}, s.nodes...) {
		s.run(machine, "if command -v go; then exit 1; fi")
	}
}

func (s *site) initAndInstall(steps manual.Steps) {
	s.initBesidePackage(steps)
	s.show(steps.Install)
}

// initBesidePackage begins in a clone, with the package under the name that "make packages" gives it.
// The playbook reads the version from that name.
func (s *site) initBesidePackage(steps manual.Steps) {
	// apt-get would swallow the passwords that a person types after it has ended.
	s.run(nspawn.Client, fmt.Sprintf(`mkdir -p clone/dist; cd clone
		cp /mnt/solevip_test.deb dist/solevip_$(dpkg-deb --field /mnt/solevip_test.deb Version | tr "~+" ..)_%s.deb
		sudo() { command sudo "$@" </dev/null; }
		yes %s | {
%s
}`, runtime.GOARCH, nspawn.BMCPassword, steps.Init))
	s.setTTL()
}
