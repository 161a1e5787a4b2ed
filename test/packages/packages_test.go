// Package packages holds the packages to what an administrator expects of them: they install what the manual
// names, an upgrade keeps the daemon at work, a removal keeps what is theirs, and a purge leaves nothing.
package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// inside runs in a copy of this machine's root, which it may change: only there is the package installed. No systemd runs, so
// its command only notes what it was asked, and which unit was started. It knows no aliases.
const inside = `set -eu
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay overlay -o lowerdir=/,upperdir="$1/upper",workdir="$1/work" "$1/root"
mount -t proc proc "$1/root/proc"
mount -t tmpfs tmpfs "$1/root/run"
cp "$2" "$1/root/solevip.deb"
exec chroot "$1/root" /bin/sh -euc '
export DEBIAN_FRONTEND=noninteractive PATH=/stub:$PATH
mkdir -p /stub /run/systemd/system
cat >/stub/systemctl <<"STUB"
#!/bin/sh
echo "systemctl $*" >>/asked
case "$*" in
*is-active*) echo "$*" | grep -qsFf /started ;;
"enable --now "* | "start "*) echo "$*.service" | sed "s/.* //" >/started ;;
stop*) rm -f /started ;;
esac
STUB
chmod +x /stub/systemctl
rm -rf /etc/solevip /var/lib/solevip /usr/sbin/policy-rc.d
install_it() { dpkg -i /solevip.deb >/log 2>&1 || { cat /log; exit 1; }; }
say() { echo "== $*"; cat /asked 2>/dev/null || true; rm -f /asked; }

install_it
say installed
/usr/sbin/solevip version >/dev/null
grep -q ^solevip: /etc/group
id -gn solevip-arbiter
stat -c "%a %n" /etc/solevip
grep -q ExecStart=/usr/sbin/solevip /usr/lib/systemd/system/solevip.service
ls /usr/share/doc/solevip/prometheus.rules.yaml /usr/share/doc/solevip/grafana.dashboard.json >/dev/null
zcat /usr/share/man/man8/solevip-switchover.8.gz | grep -q "move a group"
ls /usr/share/doc/solevip/docs/databases.md /usr/share/doc/solevip/examples/sentinel.sh /usr/share/bash-completion/completions/solevip

systemctl enable --now solevip
echo mine >/etc/solevip/solevip.yaml
mkdir -p /var/lib/solevip && echo ledger >/var/lib/solevip/raft.db
mkdir -p /etc/systemd/system/report.timer.d && : >/etc/systemd/system/report.timer.d/solevip-gate.conf
install_it
say upgraded
mkdir -p /etc/systemd/system/mariadb.service.d && : >/etc/systemd/system/mariadb.service.d/solevip.conf
if dpkg -P solevip >/log 2>&1; then echo "removed, and a database depends on it"; fi
say refused
grep -o "solevip db detach GROUP" /log
install_it
say upgraded with a database
rm /etc/systemd/system/mariadb.service.d/solevip.conf
ls /etc/systemd/system/report.timer.d
dpkg -r solevip >/dev/null 2>&1
say removed
cat /etc/solevip/solevip.yaml /var/lib/solevip/raft.db
test ! -e /usr/sbin/solevip
test ! -e /etc/systemd/system/report.timer.d
dpkg -P solevip >/dev/null 2>&1
say purged
ls -d /etc/solevip /var/lib/solevip 2>/dev/null || true

install_it
rm /asked
systemctl start solevip-arbiter
install_it
say upgraded an arbiter that is not enabled
printf "#!/bin/sh\nexit 101\n" >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
install_it
if dpkg -r solevip >/log 2>&1; then echo "removed, and the daemon runs"; fi
say forbidden by the policy
grep -o "the daemon still runs" /log
'`

const want = `== installed
systemctl daemon-reload
systemctl --quiet is-active solevip.service
systemctl --quiet is-active solevip-arbiter.service
solevip-arbiter
750 /etc/solevip
/usr/share/bash-completion/completions/solevip
/usr/share/doc/solevip/docs/databases.md
/usr/share/doc/solevip/examples/sentinel.sh
== upgraded
systemctl enable --now solevip
systemctl daemon-reload
systemctl --quiet is-active solevip.service
systemctl reload solevip.service
== refused
solevip db detach GROUP
== upgraded with a database
systemctl daemon-reload
systemctl --quiet is-active solevip.service
systemctl reload solevip.service
solevip-gate.conf
== removed
systemctl stop solevip-arbiter.service solevip.service
systemctl --quiet is-active solevip-arbiter.service solevip.service
systemctl --quiet disable solevip-arbiter.service
systemctl --quiet disable solevip.service
systemctl is-enabled report.timer
systemctl daemon-reload
mine
ledger
== purged
systemctl daemon-reload
== upgraded an arbiter that is not enabled
systemctl start solevip-arbiter
systemctl daemon-reload
systemctl --quiet is-active solevip.service
systemctl --quiet is-active solevip-arbiter.service
systemctl reload solevip-arbiter.service
== forbidden by the policy
systemctl daemon-reload
systemctl --quiet is-active solevip.service
systemctl --quiet is-active solevip-arbiter.service
systemctl --quiet is-active solevip-arbiter.service solevip.service
the daemon still runs
`

// built is the directory with the packages, once a test has asked for them.
var built string

func TestMain(m *testing.M) {
	m.Run()
	os.RemoveAll(built)
	os.RemoveAll(released)
}

var build = sync.OnceValues(func() (out []byte, err error) {
	if built, err = os.MkdirTemp("", "solevip-packages"); err != nil {
		return nil, err
	}
	c := exec.Command("sh", "-c", "umask 002 && ../../packaging/packages.sh") // as many users have it
	c.Env = append(os.Environ(), "DIST="+built)
	return c.CombinedOutput()
})

// packages builds them once for all tests, and returns their directory.
func packages(t *testing.T) string {
	t.Helper()
	need.Programs(t, "dpkg")
	need.Mounts(t)
	if out, err := build(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return built
}

func TestInstallUpgradeRemovePurge(t *testing.T) {
	tier.Long(t)
	dist := packages(t)
	for _, kind := range []string{"*.deb", "*.rpm", "*.tar.gz"} {
		if found, _ := filepath.Glob(filepath.Join(dist, kind)); len(found) != 1 {
			t.Errorf("%s: %v", kind, found)
		}
	}
	deb, _ := filepath.Glob(filepath.Join(dist, "*.deb"))
	if len(deb) != 1 {
		t.Fatal("no .deb was built")
	}
	// apt also installs what is recommended, and the README's steps need no other package.
	if with, err := exec.Command("dpkg-deb", "--field", deb[0], "Pre-Depends", "Depends", "Recommends").Output(); err != nil || len(with) > 0 {
		t.Errorf("every node gets more packages: %v\n%s", err, with)
	}
	out, err := exec.Command("unshare", "--mount", "sh", "-c", inside, "sh", t.TempDir(), deb[0]).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if got := string(out); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
