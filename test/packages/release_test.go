package packages

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/tier"
)

// released is a repository with the work tree as its only commit, and the release of that in dist.
var released string

// makeRelease uses the installed Go, whose cache the other tests have filled. It leaves the
// processors to the clusters that run beside it.
const makeRelease = "env -u MAKEFLAGS -u DIST RELEASE_GO=local nice make release"

var buildRelease = sync.OnceValues(func() (out string, err error) {
	if released, err = os.MkdirTemp("", "solevip-release"); err != nil {
		return "", err
	}
	return tryShell(released, `umask 022
		git -c safe.directory="$TOP" -C "$TOP" ls-files -z --cached --others --exclude-standard |
			tar -C "$TOP" --null -T - --ignore-failed-read -cf - | tar --no-same-owner -xf -
		git init -q; git add .; GIT_COMMITTER_DATE=2026-01-31T23:00:00Z git commit -qm release
		`+makeRelease)
})

// release builds it once for all tests, and returns its directory.
func release(t *testing.T) string {
	t.Helper()
	need.Programs(t, "git", "make", "dpkg-deb")
	if out, err := buildRelease(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return filepath.Join(released, "dist")
}

func TestAReleaseHasSixFilesAndTheirChecksums(t *testing.T) {
	tier.Long(t)
	const want = `solevip-V-1.aarch64.rpm: OK
solevip-V-1.x86_64.rpm: OK
solevip-V-linux-amd64.tar.gz: OK
solevip-V-linux-arm64.tar.gz: OK
solevip_V_amd64.deb: OK
solevip_V_arm64.deb: OK
7`
	version := regexp.MustCompile(`\d+\.\d+\.\d+\.dev\.20260131230000\.[0-9a-f]{12}`) // GitHub would rename a ~
	if got := shell(t, release(t), "sha256sum --check --strict SHA256SUMS; ls -A | wc -l"); version.ReplaceAllString(got, "V") != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// elsewhere builds the repository $1 again, as another user of another machine might.
const elsewhere = `umask 077
git clone -q "$1" 'another place'
cd 'another place'
git config core.abbrev 20; git config tar.umask 077; git config core.autocrlf true; git config status.showUntrackedFiles no
find . -name .git -prune -o -exec touch -d 2001-02-03 {} +
echo 'package main; func init() { println("untracked") }' >cmd/solevip/untracked.go
touch docs/untracked.md packaging/examples/ignored.out packaging/untracked.service
mkdir dist; touch dist/solevip_0.1.0_amd64.deb

mkdir -m 2700 '../t m p'
{ cat "$(go env GOENV)" 2>/dev/null || true; echo GOARM64=v8.5; } >../go.env
export TMPDIR="$PWD/../t m p" GOENV="$PWD/../go.env" TZ=EAST-14 LC_ALL=C.UTF-8 USER=other LOGNAME=other \
	GOFLAGS='-buildvcs=true -tags=other' GOAMD64=v3 CGO_ENABLED=1 SOURCE_DATE_EPOCH=1 GZIP=-1 TAR_OPTIONS=--blocking-factor=3
unshare --user --map-root-user --uts sh -ec 'hostname other; unshare --map-user=1234 --map-group=1234 ` + makeRelease + `'
rmdir "$TMPDIR"
diff -r "$1/dist" dist`

func TestTheSameCommitGivesTheSameBytes(t *testing.T) {
	tier.Long(t)
	if out, err := tryShell(".", "unshare --user --map-root-user --uts unshare --map-user=1234 true"); err != nil {
		need.Missing(t, "needs user namespaces: %s", out)
	}
	shell(t, t.TempDir(), elsewhere, filepath.Dir(release(t)))
}

func TestTheOtherArchitectureRunsUnderEmulation(t *testing.T) {
	tier.Long(t)
	arch, emulator := "arm64", "qemu-aarch64"
	if runtime.GOARCH == arch {
		arch, emulator = "amd64", "qemu-x86_64"
	}
	need.Programs(t, emulator)
	dir := t.TempDir()
	version := shell(t, dir, `dpkg-deb -x "$1"/*_"$2".deb .; dpkg-deb --field "$1"/*_"$2".deb Version`, release(t), arch)
	solevip := emulator + " usr/sbin/solevip "
	if got := shell(t, dir, solevip+"version"); !strings.HasPrefix(got, "solevip "+version+" ") || !strings.HasSuffix(got, " linux/"+arch) {
		t.Errorf("the package of %s for %s says: %s", version, arch, got)
	}
	shell(t, dir, solevip+`init --cluster orders --members db1=10.0.0.5,db2=10.0.0.6 --arbiters arb=10.0.0.7 \
		--group orders --vip 10.0.0.100/24 --interface eth0 --protection lease`)
	t.Log(shell(t, dir, `sed -i "s,/etc/solevip,$PWD/orders/arb," orders/solevip.yaml
		`+solevip+`check -c orders/arb/solevip.yaml --node arb --state-dir "$PWD/state"`))
}
