// Package ocf gives tests the distribution's resource agents, and nginx for one of them.
package ocf

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

// Root returns an OCF_ROOT that the test may change. It is a copy, also because solevip runs no agent
// from a checkout that belongs to another user.
func Root(t testing.TB) string {
	t.Helper()
	root := filepath.Join(t.TempDir(), "ocf")
	if out, err := exec.Command("cp", "-R", unpacked(t, "usr/lib/ocf"), root).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return root
}

// Nginx returns the path of the program.
func Nginx(t testing.TB) string {
	t.Helper()
	if path, err := exec.LookPath("nginx"); err == nil {
		return path
	}
	return unpacked(t, "usr/sbin/nginx")
}

// NginxConf returns an nginx.conf that serves the directory www, and writes only to the directory run.
func NginxConf(listen, www, run string) string {
	text := "user root;\npid " + run + "/nginx.pid;\nerror_log " + run + "/nginx.log;\nevents {}\nhttp {\naccess_log off;\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text += kind + "_temp_path " + run + "/nginx.tmp;\n"
	}
	return text + "server {\nlisten " + listen + ";\nroot " + www + ";\n}\n}\n"
}

// unpacked finds a file of test/setup.sh, or skips the test.
func unpacked(t testing.TB, name string) string {
	t.Helper()
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		path := filepath.Join(dir, "bin/tools", name)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	need.Missing(t, "needs bin/tools/%s: run make setup", name)
	return ""
}
