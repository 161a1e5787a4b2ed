package packages

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/test/kit/need"
	"github.com/solevip/solevip/test/kit/published"
	"github.com/solevip/solevip/test/kit/tier"
)

// installed stands in for the program that a package would replace.
const installed = `#!/bin/sh
[ "$1" = version ] && exec echo solevip 0.5.0 go1.27 linux/amd64
cat status.json
exit 2
`

func TestThePackageRefusesBesideAnOldDaemon(t *testing.T) {
	const daemon, peer = "the running daemon", "another node of the cluster"
	for _, row := range []struct {
		version string
		upgrade *api.Upgrade
		refusal string
	}{
		{"0~20261225210327.f0a0e30f", nil, daemon},
		{"0.3.0~dev.20270102.c69005cf", nil, daemon},
		{"0.4.0", &api.Upgrade{Version: 4, To: 5}, daemon},
		{"0.5.0", &api.Upgrade{Version: 5, To: 6}, peer},
		{"0.5.0", nil, ""},
		{"0.5.0", &api.Upgrade{Version: 0, To: 6}, peer},
		{"v0.0.0-20270107101500-fcca8e2f0000", nil, ""},
		{"0.6.0", &api.Upgrade{Version: 5, To: 7}, ""},
		{"0.10.0", nil, ""},
	} {
		dir := t.TempDir()
		status, _ := json.MarshalIndent(api.Status{Version: row.version, Upgrade: row.upgrade}, "", "  ")
		for name, text := range map[string][]byte{"solevip": []byte(installed), "status.json": status} {
			if err := os.WriteFile(filepath.Join(dir, name), text, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		const script = `PATH=$PWD:$PATH sh "$TOP/packaging/scripts/preinstall.sh" `
		for _, upgrade := range []string{"upgrade", "2"} { // as dpkg and rpm call it
			if row.refusal == "" {
				shell(t, dir, script+upgrade)
			} else {
				refused(t, dir, script+upgrade, "not installed, because "+row.refusal)
			}
		}
		shell(t, dir, script+"abort-upgrade")
	}
}

// ownRoot runs testdata/upgrade in a copy of this machine's root, which also has its own /dev.
const ownRoot = `set -eu
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work" "$1/root"
mount -t overlay overlay -o lowerdir=/,upperdir="$1/upper",workdir="$1/work" "$1/root"
mount -t proc proc "$1/root/proc"
mount -t sysfs -o ro sysfs "$1/root/sys"
for dir in run dev; do mount -t tmpfs tmpfs "$1/root/$dir"; done
for device in null urandom; do
	touch "$1/root/dev/$device"
	mount --bind "/dev/$device" "$1/root/dev/$device"
done
cp "$2"/*.deb testdata/upgrade "$1/root/"
cp "$3"/*.deb "$1/root/new.deb"
exec chroot "$1/root" /bin/sh /upgrade`

func TestThePackageBesideDaemonsOfPublishedReleases(t *testing.T) {
	tier.Long(t)
	published.V040.Need(t)
	need.Programs(t, "ip")
	dist, debs := packages(t), t.TempDir()
	for _, r := range []published.Release{published.V040, published.V050} {
		deb, err := r.Deb()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(debs, r.Version+".deb"), deb, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, err := exec.Command("unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
		"sh", "-c", ownRoot, "sh", t.TempDir(), debs, dist).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	t.Logf("%s", out)
}
