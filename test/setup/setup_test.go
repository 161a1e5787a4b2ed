// Package setup tests what the set-up scripts share, with the real apt and dpkg in a root of their own.
package setup

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// shell is a script that has the shared functions. Its apt and dpkg know only the directory $ROOT.
func shell(t *testing.T, root, script string) *exec.Cmd {
	t.Helper()
	need.Programs(t, "apt-get")
	need.Mounts(t)
	scripts, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), "unshare", "--mount", "sh", "-euc", `. "$SCRIPTS/setup-common.sh"
mkdir -p etc/apt/apt.conf.d var/lib/apt/lists/partial var/cache/apt var/lib/dpkg/updates var/log
touch var/lib/dpkg/status etc/apt/sources.list
echo "Dir \"$ROOT\";" >apt.conf
`+script)
	c.Dir = root
	c.Env = append(os.Environ(), "SCRIPTS="+scripts, "ROOT="+root, "APT_CONFIG="+root+"/apt.conf", "DPKG_ROOT="+root,
		"DPKG_ADMINDIR="+root+"/var/lib/dpkg", "XDG_CACHE_HOME="+root+"/cache", "SOLEVIP_MYSQL=", "SOLEVIP_SETUP_WAIT=60")
	return c
}

func run(t *testing.T, root, script string) {
	t.Helper()
	if out, err := shell(t, root, script).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

func TestALockIsWaitedFor(t *testing.T) {
	tier.Lab(t)
	posix := func(fd uintptr) error {
		return syscall.FcntlFlock(fd, syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
	}
	for _, row := range []struct {
		name, file, script string
		take               func(fd uintptr) error
	}{
		{"apt's lists", "var/lib/apt/lists/lock", "apt_update", posix},
		{"dpkg's", "var/lib/dpkg/lock-frontend", "patiently dpkg --log=log --configure -a", posix},
		{"another run's", "folder.lock", "lock folder", func(fd uintptr) error { return syscall.Flock(int(fd), syscall.LOCK_EX) }},
	} {
		t.Run(row.name, func(t *testing.T) {
			root := t.TempDir()
			run(t, root, "")
			held, err := os.Create(filepath.Join(root, row.file))
			if err != nil {
				t.Fatal(err)
			}
			if err := row.take(held.Fd()); err != nil {
				t.Fatal(err)
			}
			c := shell(t, root, row.script)
			pipe, err := c.StderrPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := c.Start(); err != nil {
				t.Fatal(err)
			}
			said := bufio.NewReader(pipe)
			first, _ := said.ReadString('\n')
			held.Close()
			rest, _ := io.ReadAll(said)
			if err := c.Wait(); err != nil || !strings.Contains(first, "waiting for another") {
				t.Errorf("%v:\n%s%s", err, first, rest)
			}
		})
	}
}

func TestAnInterruptedInstallationIsFinished(t *testing.T) {
	tier.Lab(t)
	run(t, t.TempDir(), `mkdir -p -m 755 half half/DEBIAN
printf 'Package: half\nVersion: 1\nArchitecture: all\nMaintainer: nobody\nDescription: a test\n' >half/DEBIAN/control
dpkg-deb -b half
dpkg --log=log --unpack half.deb
finish_dpkg
dpkg-query -s half | grep -x 'Status: install ok installed'`)
}

func TestWhatIsMountedInAHalfMadeFolderSurvives(t *testing.T) {
	tier.Lab(t)
	run(t, t.TempDir(), `mkdir -p precious 'half made/dev'
touch precious/file
mount --bind precious 'half made/dev'
discard 'half made'
test ! -e 'half made'
ls precious/file`)
}

func TestASetUpThatFailsOnDebianSaysSo(t *testing.T) {
	tier.Lab(t)
	if release, _ := os.ReadFile("/etc/os-release"); !strings.Contains(string(release), "\nID=debian\n") {
		need.Missing(t, "needs Debian")
	}
	for _, script := range []string{"setup-mysql.sh unstable", "setup-root.sh"} { // apt has no sources
		out, err := shell(t, t.TempDir(), `"$SCRIPTS"/`+script).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "setup: error: ") {
			t.Errorf("%s: %v:\n%s", script, err, out)
		}
	}
}
