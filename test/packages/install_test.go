package packages

import (
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// TestMakeInstallWithoutGo installs as sudo does, which leaves Go off the PATH or finds an older one.
func TestMakeInstallWithoutGo(t *testing.T) {
	need.Programs(t, "make")
	dir := t.TempDir()
	shell(t, dir, `cp -R "$TOP/Makefile" "$TOP/go.mod" "$TOP/packaging" .; mkdir cmd; touch cmd/main.go`)
	const install = `unset MAKEFLAGS; make install DESTDIR="$PWD/bin/root" `
	const withoutGo, withOldGo = install + "GO=no-such-go", install + "GO=false SUDO_USER=admin"
	refused(t, dir, withoutGo, `run "make build" without sudo`)

	shell(t, dir, `mkdir -p bin; echo program >bin/solevip`)
	for _, command := range []string{withoutGo, withOldGo} {
		shell(t, dir, "rm -rf bin/root; "+command+`
			cmp bin/solevip bin/root/usr/sbin/solevip; test -f bin/root/lib/systemd/system/solevip-arbiter.service`)
	}

	// A program that is older than its source is not installed.
	shell(t, dir, `touch -d yesterday bin/solevip`)
	refused(t, dir, withoutGo, `run "make build" without sudo`)
}
