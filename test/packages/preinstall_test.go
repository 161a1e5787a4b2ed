package packages

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/api"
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
