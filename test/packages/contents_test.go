package packages

import (
	"debug/buildinfo"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// An error or a warning needs a repair, or a reason in packaging/deb/lintian-overrides.
func TestLintianFindsNothing(t *testing.T) {
	tier.Long(t)
	need.Programs(t, "lintian")
	shell(t, t.TempDir(), `nice lintian --no-cfg --allow-root --profile debian --fail-on error,warning "$1"`, packageFile(t, ".deb"))
}

func TestOwnersAndModes(t *testing.T) {
	tier.Long(t)
	for ending, list := range map[string]string{ // each prints the mode, the owner and the path
		".deb":    `dpkg-deb --contents "$1" | awk '{ print $1, $2, substr($6, 2) }'`,
		".tar.gz": `tar --numeric-owner -tvf "$1" | awk '{ sub("^0/0$", "root/root", $2); sub("^[^/]*", "", $6); print $1, $2, $6 }'`,
		".rpm":    `rpm --dbpath "$PWD" -qp --qf '[%{FILEMODES:perms} %{FILEUSERNAME}/%{FILEGROUPNAME} %{FILENAMES}\n]' "$1"`,
	} {
		t.Run(ending, func(t *testing.T) {
			need.Programs(t, strings.Fields(list)[0])
			listed := shell(t, t.TempDir(), list, packageFile(t, ending))
			for line := range strings.SplitSeq(listed, "\n") {
				path := strings.TrimSuffix(strings.Fields(line)[2], "/")
				if want := modeFor(path, line[0] == 'd') + " root/root "; !strings.HasPrefix(line, want) {
					t.Errorf("got %s, want %s", line, want)
				}
			}
			for _, path := range expectedPaths(t) {
				if !strings.Contains(listed, " "+path) {
					t.Errorf("it lacks %s", path)
				}
			}
		})
	}
}

func modeFor(path string, directory bool) string {
	switch {
	case path == "/etc/solevip":
		return "drwxr-x---"
	case directory:
		return "drwxr-xr-x"
	case strings.Contains(path, "/system-generators/"):
		return "-rwxr-xr-x"
	case path == "/usr/sbin/solevip", strings.HasSuffix(path, ".sh"), strings.HasSuffix(path, ".py"):
		return "-rwxr-xr-x"
	}
	return "-rw-r--r--"
}

// expectedPaths are every unit and every example of the repository, and what a node can't do without.
func expectedPaths(t *testing.T) []string {
	return strings.Fields(shell(t, "../../packaging", `echo /usr/sbin/solevip /etc/solevip /usr/lib/sysusers.d/solevip.conf
		printf '/usr/lib/systemd/system/%s\n' *.service
		echo /usr/lib/systemd/system-generators/solevip-nftables
		git -c safe.directory="$TOP" ls-files examples | sed 's,^,/usr/share/doc/solevip/,'`))
}

// On Fedora and Arch, /usr/sbin is a symbolic link, which tar would replace by a directory.
func TestTheTarballLeavesTheSystemsDirectoriesAlone(t *testing.T) {
	tier.Long(t)
	got := shell(t, t.TempDir(), `mkdir usr; mkdir -m 555 usr/bin; ln -s bin usr/sbin; ln -s usr/lib lib
		tar --strip-components=1 -xf "$1"
		stat -c '%A %n' lib usr/sbin usr/bin usr/bin/solevip`, packageFile(t, ".tar.gz"))
	if want := "lrwxrwxrwx lib\nlrwxrwxrwx usr/sbin\ndr-xr-xr-x usr/bin\n-rwxr-xr-x usr/bin/solevip"; got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestEveryLinkedModuleHasItsLicence(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	shell(t, dir, `dpkg-deb -x "$1" .`, packageFile(t, ".deb"))
	licences, err := os.ReadFile(filepath.Join(dir, "usr/share/doc/solevip/third-party-licenses.txt"))
	if err != nil {
		t.Fatal(err)
	}
	program, err := buildinfo.ReadFile(filepath.Join(dir, "usr/sbin/solevip"))
	if err != nil || len(program.Deps) == 0 {
		t.Fatalf("the program names no modules: %v", err)
	}
	for _, module := range program.Deps {
		_, after, _ := strings.Cut(strings.ToLower(string(licences)), strings.ToLower("======== "+module.Path+"@"+module.Version+": licen"))
		if text, _, _ := strings.Cut(after, "\n======== "); len(text) < 500 {
			t.Errorf("%s has the licence %q", module.Path, text)
		}
	}
}
